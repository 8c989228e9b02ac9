import { inOneLine } from './in-one-line.ts';

/** Why a request failed, in one line. */
export function reasonOf(error: unknown): string {
  // No `instanceof`: under Jest, Node's own errors are not instances of Error.
  const { message, code, name } = (error ?? {}) as Partial<NodeJS.ErrnoException>;
  // A failed connection to a host with several addresses has a code and no message.
  return inOneLine(String(message || code || name || (typeof error === 'string' && error) || 'unknown error'), 500);
}
