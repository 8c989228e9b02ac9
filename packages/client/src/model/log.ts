import { type AnyLogger, inOneLine, type LogDetails, log } from '@sendonce/kafka-protocol/common';

/** A line with a code is a warning. */
export type Log = (message: string, details?: LogDetails) => void;

/** As in the other packages: without a logger, warnings go to `process.emitWarning`; a logger that fails affects nothing. */
export function logTo(logger: AnyLogger | undefined): Log {
  return (text, details = {}) =>
    log(logger, details.code === undefined ? 'info' : 'warn', inOneLine(text, 1_000), details);
}
