import type { AnyWarningCode } from '../codes/codes.ts';
import { guarded } from '../hooks/guarded.ts';
import { emitWarning } from '../runtime/platform-calls.ts';
import { type LoggedError, loggedError } from './logged-error.ts';
import { masked } from './masked.ts';
import { thrownAt } from './thrown-at.ts';

/** What a log line is about. Each field is present only where it applies. */
export interface LogFields {
  /** A warning's code, such as `SENDONCE_OUTAGE`. */
  readonly code?: AnyWarningCode | undefined;
  readonly clientId?: string | undefined;
  readonly groupId?: string | undefined;
  /** A deduplicator's namespace. */
  readonly namespace?: string | undefined;
  readonly topic?: string | undefined;
  readonly partition?: number | undefined;
  /** A string, since JSON has no 64-bit integers. */
  readonly offset?: string | undefined;
  readonly err?: LoggedError | undefined;
}

export interface LogEntry extends LogFields {
  readonly level: 'info' | 'warn';
  readonly message: string;
}

/**
 * pino, winston, `console` and Nest 12's logger receive each line with its fields, in their own calling convention. Any other object receives
 * only the line, because its second parameter could mean anything. A function receives a {@link LogEntry}.
 */
export type AnyLogger =
  | { info(message: string): void; warn(message: string): void }
  | { log(message: string): void; warn(message: string): void }
  | ((entry: LogEntry) => void);

/** {@link LogFields} as callers have them. */
export interface LogDetails extends Omit<LogFields, 'err' | 'offset'> {
  readonly offset?: bigint | number | undefined;
  /** Anything that was thrown. */
  readonly err?: unknown;
}

type Methods = Record<string | symbol, ((...parts: unknown[]) => unknown) | undefined>;

export function isLogger(given: unknown): given is AnyLogger {
  const { info, log, warn } = (given ?? {}) as Methods;
  if (typeof warn !== 'function') return typeof given === 'function';
  return typeof info === 'function' || typeof log === 'function';
}

/** Never fails. Without a logger, a warning goes to `process.emitWarning` and other lines are dropped. */
export function log(
  logger: AnyLogger | undefined,
  level: LogEntry['level'],
  message: string,
  details: LogDetails,
): void {
  if (logger !== undefined) guarded(() => writeLog(logger, level, message, details));
  else if (level === 'warn') {
    // A logger gets the stack in `err`. Without one, a warning about a record is the only place that shows where its handler failed.
    const trace = details.offset === undefined ? null : thrownAt(details.err);
    emitWarning(masked(message), details.code!, trace === null ? undefined : masked(trace));
  }
}

/** Returns or throws what the logger does, which may be a promise that rejects. */
export function writeLog(logger: AnyLogger, level: LogEntry['level'], line: string, details: LogDetails): unknown {
  // A line may quote one of our own errors, which in turn quotes a driver's.
  const message = masked(line);
  const { err, offset, ...rest } = details;
  const all = { ...rest, offset: offset?.toString(), err: err === undefined ? undefined : loggedError(err, message) };
  const fields: LogFields = Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
  const methods = logger as unknown as Methods;
  if (typeof logger === 'function' && methods.warn === undefined) return logger({ level, message, ...fields });
  const method = typeof methods[level] === 'function' ? level : 'log';
  return methods[method]!(...argumentsFor(logger, message, fields));
}

function argumentsFor(logger: object, message: string, fields: LogFields): unknown[] {
  const has = (...members: (string | symbol)[]): boolean => members.every((member) => member in logger);
  // pino names an error after its constructor, if it has one.
  if (has(Symbol.for('pino.serializers')))
    return [{ ...fields, err: fields.err && Object.assign(Object.create(null), fields.err) }, message];
  // winston drops a second argument if the line contains a placeholder such as %s.
  if (has('transports', 'add', 'child')) return [{ ...fields, message }];
  // console would substitute the fields for a placeholder.
  if (has('table', 'groupEnd')) return [message.replaceAll('%', '%%'), fields];
  // Behind Nest's Logger, only Nest 12's ConsoleLogger takes fields. Earlier ones print them as a second entry; others take them for the context.
  const { localInstance, staticInstanceRef } = logger as Record<string, object | undefined>;
  return 'stringifyParams' in (localInstance ?? staticInstanceRef ?? logger) ? [message, fields] : [message];
}
