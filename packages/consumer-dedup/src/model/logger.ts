import {
  type AnyLogger,
  type AnyWarningCode,
  type LoggedError,
  log,
  loggedError,
  reasonOf,
  shownMessageOf,
} from '@sendonce/foundation';
import type { MessageSource } from './message.ts';

/**
 * Receives warnings. pino, winston, `console` and Nest's `Logger` also receive each warning's structured fields, in the argument order that
 * the logger expects. Any other object receives only the text, because the meaning of its second parameter is unknown.
 */
export interface DedupLogger {
  warn(message: string): void;
}

/** What a function that is given as `logger` receives. Optional fields are present where they apply. */
export interface DedupLogEntry {
  readonly level: 'warn';
  readonly message: string;
  readonly code: AnyWarningCode;
  readonly namespace?: string | undefined;
  readonly topic?: string | undefined;
  readonly partition?: number | undefined;
  /** The message's offset. It is a string, since JSON has no 64-bit integers. */
  readonly offset?: string | undefined;
  readonly err?: LoggedError | undefined;
}

export interface LogSettings {
  readonly logger?: DedupLogger | ((entry: DedupLogEntry) => void) | undefined;
  readonly namespace?: string;
}

/** Logs a warning, or without a logger passes it to `process.emitWarning`. A logger that throws never fails processing. */
export function warn(
  { logger, namespace }: LogSettings,
  code: AnyWarningCode,
  message: string,
  { topic, partition, offset, err }: Partial<MessageSource> & { readonly err?: unknown } = {},
): void {
  const source = { topic: topic ?? undefined, partition: partition ?? undefined, offset: offset ?? undefined };
  // `DedupLogger` lacks the `info` method of `AnyLogger`. The cast is safe, because only warnings are logged.
  log(logger as AnyLogger | undefined, 'warn', message, { code, namespace, ...source, err });
}

const maxReasonCharacters = 300;

/** Returns an error's text with the codes of its causes. The causes' messages are left out, since they may contain personal data. */
export function reasonWithCodesOf(error: unknown): string {
  const reason = reasonOf(shownMessageOf(error) || error, maxReasonCharacters);
  const codes = new Set<string>();
  for (let { cause } = loggedError(error, ''); cause !== undefined; cause = cause.cause) {
    if (cause.code !== undefined && !reason.includes(cause.code)) codes.add(cause.code);
  }
  return codes.size === 0 ? reason : `${reason} (caused by ${[...codes].join(', ')})`;
}
