import { type AnyLogger, inOneLine, type LogDetails, log } from '@sendonce/foundation';

/** Logs a line: as a warning if `details` has a `code`, and otherwise as information. */
export type Log = (message: string, details?: LogDetails) => void;

/** Returns a `Log` that writes to `logger`. Without a logger, warnings go to `process.emitWarning`. A logger's errors are ignored. */
export function logTo(logger: AnyLogger | undefined): Log {
  return (text, details = {}) =>
    log(logger, details.code === undefined ? 'info' : 'warn', inOneLine(text, 1_000), details);
}
