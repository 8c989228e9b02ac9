import { SendonceError } from '@sendonce/kafka-protocol/common';

const maxCauses = 16;

export function misused(message: string): SendonceError {
  return new SendonceError(message, { code: 'CALL_MISUSED' });
}

export function timedOut(name: string, timeoutMs: number): SendonceError {
  return new SendonceError(`The call "${name}" took longer than its timeoutMs (${timeoutMs}).`, {
    code: 'CALL_TIMEOUT',
    retriable: true,
  });
}

/** What an attempt fails with if its message is to wait. */
export function waiting(name: string, cause: unknown): SendonceError {
  return new SendonceError(`The call "${name}" has to wait, and is tried again`, {
    code: 'CALL_WAITING',
    retriable: true,
    cause,
  });
}

export function isRetriable(error: unknown): boolean {
  return (error as { readonly retriable?: unknown } | null | undefined)?.retriable === true;
}

/** The error, then its cause, and so on. */
export function withCauses(error: unknown): unknown[] {
  const chain = [];
  for (let at = error; at && chain.length < maxCauses; at = (at as ErrorOptions).cause) chain.push(at);
  return chain;
}
