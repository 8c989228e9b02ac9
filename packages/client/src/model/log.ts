import { type AnyLogger, inOneLine, type LogDetails, writeLog } from '@sendonce/kafka-protocol/common';

/** A line with a code is a warning. */
export type Log = (message: string, details?: LogDetails) => void;

/** As in the other packages: without a logger, warnings go to `process.emitWarning`; a logger that fails affects nothing. */
export function logTo(logger: AnyLogger | undefined): Log {
  return (text, details = {}) => {
    const message = inOneLine(text, 1_000);
    const { code } = details;
    if (logger !== undefined)
      (async () => writeLog(logger, code === undefined ? 'info' : 'warn', message, details))().catch(() => {});
    else if (code !== undefined) process.emitWarning(message, { type: 'SendonceWarning', code });
  };
}

/** A failed connection to a host with several addresses has a code and no message. */
export function reasonOf(error: unknown): string {
  const { message, code } = (error ?? {}) as { readonly message?: unknown; readonly code?: unknown };
  return inOneLine(String(message || code || 'unknown error'), 500);
}
