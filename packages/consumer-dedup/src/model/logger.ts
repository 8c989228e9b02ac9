import { type AnyLogger, type LoggedError, log, loggedError } from '@sendonce/kafka-protocol/common';
import type { MessageSource } from './message.ts';

/**
 * Receives warnings. pino, winston, `console` and Nest's `Logger` also receive their fields, in their own calling convention. Any other object
 * receives only the line, because its second parameter could mean anything.
 */
export interface DedupLogger {
  warn(message: string): void;
}

/** What a function that is given as `logger` receives. Optional fields are present where they apply. */
export interface DedupLogEntry {
  readonly level: 'warn';
  readonly message: string;
  readonly code: string;
  readonly namespace?: string | undefined;
  readonly topic?: string | undefined;
  readonly partition?: number | undefined;
  /** A string, since JSON has no 64-bit integers. */
  readonly offset?: string | undefined;
  readonly err?: LoggedError | undefined;
}

export interface LogSettings {
  readonly logger?: DedupLogger | ((entry: DedupLogEntry) => void) | undefined;
  readonly namespace?: string;
}

/**
 * Without a logger, warnings go to `process.emitWarning`. A failing logger never fails processing.
 */
export function warn(
  { logger, namespace }: LogSettings,
  code: string,
  message: string,
  { topic, partition, offset, err }: Partial<MessageSource> & { readonly err?: unknown } = {},
): void {
  const source = { topic: topic ?? undefined, partition: partition ?? undefined, offset: offset ?? undefined };
  // Only warnings are logged, so the logger needs no `info`.
  log(logger as AnyLogger | undefined, 'warn', message, { code, namespace, ...source, err });
}

const maxReasonCharacters = 300;

/**
 * An error's message, shortened to one line, so that untrusted text can neither forge log lines nor
 * flood the log. Of its causes only the codes are added, since their text may contain secrets.
 */
export function reasonOf(error: unknown): string {
  const line = textOf(error)
    .replace(/[\p{Cc}\p{Zl}\p{Zp}]+/gu, ' ')
    .trim();
  const short = line.length <= maxReasonCharacters ? line : `${line.slice(0, maxReasonCharacters)}…`;
  const codes = new Set<string>();
  for (let { cause } = loggedError(error, ''); cause !== undefined; cause = cause.cause) {
    if (cause.code !== undefined && !short.includes(cause.code)) codes.add(cause.code);
  }
  return codes.size === 0 ? short : `${short} (caused by ${[...codes].join(', ')})`;
}

/** A handler can throw anything, including values that `String` rejects. */
function textOf(error: unknown): string {
  try {
    const reason: unknown = error instanceof Error ? error.message || error.name : error;
    return typeof reason === 'object' ? String(JSON.stringify(reason)) : String(reason);
  } catch {
    return 'an object that cannot be printed';
  }
}
