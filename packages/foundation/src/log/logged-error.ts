import { fieldOf } from '../errors/thrown.ts';
import { masked } from './masked.ts';
import { shownMessageOf } from './shown-message.ts';

/**
 * An error as it is logged. Loggers print every property of an error, and those of drivers and HTTP clients hold rows and credentials, so only
 * these are copied.
 */
export interface LoggedError {
  readonly name: string;
  /** Empty unless the log line quotes it: the fields reveal no text that the line leaves out. */
  readonly message: string;
  readonly code?: string;
  /** Set for a failed send: whether its record may have been written. */
  readonly deliveryStatus?: 'not-stored' | 'unknown';
  readonly stack: string;
  readonly cause?: LoggedError;
}

const messageMax = 300;
const framesMax = 20;
const causesMax = 4;
const identifier = /^[\w.$-]{1,80}$/;
const frame = /^ {4}at [^\p{C}\p{Zl}\p{Zp}]{1,500}$/u;

/** Never throws, whatever was thrown. */
export function loggedError(thrown: unknown, line: string, depth = 0): LoggedError {
  const name = identifier.exec(textAt(thrown, 'name'))?.[0] ?? 'Error';
  const code = identifier.exec(textAt(thrown, 'code'))?.[0];
  const deliveryStatus = fieldOf(thrown, 'deliveryStatus');
  const whole = typeof thrown === 'string' ? thrown : textAt(thrown, 'message');
  const firstLine = (whole && masked(shownMessageOf(thrown)))
    .trim()
    .slice(0, messageMax)
    .split(/[\p{C}\p{Zl}\p{Zp}]/u, 1)[0]!;
  const message = line.includes(firstLine) ? firstLine : '';
  // The stack begins with the whole message, whose lines may look like frames.
  const lines = textAt(thrown, 'stack').replace(whole, '').split('\n');
  const frames = lines.filter((each) => frame.test(each)).slice(0, framesMax);
  const cause = depth < causesMax ? fieldOf(thrown, 'cause') : undefined;
  return {
    name,
    message,
    ...(code !== undefined && { code }),
    ...((deliveryStatus === 'not-stored' || deliveryStatus === 'unknown') && { deliveryStatus }),
    stack: [message === '' ? name : `${name}: ${message}`, ...frames].join('\n'),
    ...(cause !== undefined && { cause: loggedError(cause, line, depth + 1) }),
  };
}

function textAt(thrown: unknown, field: string): string {
  const value = fieldOf(thrown, field);
  return typeof value === 'string' ? value : '';
}
