import type { ErrorCode } from '@sendonce/kafka-protocol/common';

const lowCardinality = /^[A-Z][A-Z0-9_]{1,63}$/;

/** For errors that carry no usable name: what the conventions ask for. */
export const otherError = '_OTHER';

/** Codes that wrap a broker error, whose Kafka name is more specific. */
const brokerErrorCodes: ReadonlySet<string> = new Set([
  'REFUSED',
  'UNKNOWN_TOPIC',
  'AUTHORIZATION',
  'RECORD_TOO_LARGE',
  'PROTOCOL',
]);

/**
 * `error.type`: the Kafka error name for a broker error, else our error's `code`, else the class name. Never the message, whose
 * cardinality is unbounded.
 */
export function errorTypeOf(error: unknown, response: string | null = null): string {
  if (typeof error !== 'object' || error === null) return otherError;
  const { code, errorName, name } = namesOf(error);
  if (typeof errorName === 'string' && lowCardinality.test(errorName)) return errorName;
  if (typeof code === 'string' && lowCardinality.test(code)) {
    return response !== null && brokerErrorCodes.has(code) ? response : code;
  }
  return typeof name === 'string' && /^[A-Za-z][A-Za-z0-9]{0,63}$/.test(name) ? name : otherError;
}

/** A handler can throw anything, including an object whose getters throw. */
function namesOf(error: object): { readonly code?: unknown; readonly errorName?: unknown; readonly name?: unknown } {
  try {
    const { code, errorName, name } = error as Record<string, unknown>;
    return { code, errorName, name };
  } catch {
    return {};
  }
}

/** Why a transaction was not committed. Where its error says no more than that, the one behind it. */
export function transactionErrorTypeOf(error: Error & { readonly code?: unknown }): string {
  const { code, cause } = error;
  return errorTypeOf(code === ('TRANSACTION_ABORTED' satisfies ErrorCode) && cause !== undefined ? cause : error);
}
