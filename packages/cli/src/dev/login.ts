import { devLoginOf, isLoopback } from '@sendonce/foundation';
import type { Addresses } from './messages.ts';

/** Returns the variables with which a client logs in to the development broker. */
export function loginVariablesOf({ password }: Pick<Addresses, 'password'>): Record<string, string> {
  const { mechanism, username } = devLoginOf(password);
  return { KAFKA_SASL_MECHANISM: mechanism, KAFKA_SASL_USERNAME: username, KAFKA_SASL_PASSWORD: password };
}

/** Whether `given`, as a flag, an option or a variable has it, is the development broker and no other. */
export function namesDevBroker(given: unknown, { brokers }: Pick<Addresses, 'brokers'>): boolean {
  const [, host = '', port] = /^([^,]+):(\d+)$/.exec(String(given).trim()) ?? [];
  return isLoopback(host) && brokers.endsWith(`:${port}`);
}
