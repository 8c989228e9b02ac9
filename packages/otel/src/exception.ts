import { causesOf, errorTextsOf, fieldOf, joinedReasons, loggedError, masked, reasonsOf } from '@sendonce/foundation';
import { exceptionTypeOf } from './error-type.ts';

/** Removes sensitive data from an error's text. */
export type Redact = (text: string, error: unknown) => string | Promise<string>;

/** An error as a span shows it. */
export interface Exception {
  readonly type: string;
  readonly message: string;
  readonly stacktrace: string;
}

/** As in a dead letter's header. */
const messageMax = 1_000;
const framesLengthMax = 8_000;
/** How a frame ends. A line of an earlier message, which the stack may still have, can begin like a frame. */
const location = /(?::\d+:\d+|<anonymous>|\(index \d+)\)?$/;

/**
 * Returns an error's texts, redacted and masked as a dead letter's reason is. Only with `redact` is the result a promise, which never
 * rejects. The error's own `stack` is not used as it is, since it repeats the message and lacks the causes.
 */
export function exceptionOf(error: unknown, redact: Redact | null): Exception | Promise<Exception> {
  const frames = framesOf(error);
  if (redact === null) {
    const reasons = errorTextsOf(error).map(({ text }) => masked(text));
    return assembled(error, reasons, masked(frames));
  }
  return Promise.all([reasonsOf(error, redact), reasonsOf(frames, (text) => redact(text, error))]).then(
    ([reasons, [redactedFrames = '']]) => assembled(error, reasons, redactedFrames),
  );
}

/** Returns the stack frames of an error and of its causes, without their messages. */
function framesOf(thrown: unknown): string {
  return [thrown, ...causesOf(thrown)]
    .flatMap((error, index) => {
      const [, ...lines] = loggedError(error, '').stack.split('\n');
      const frames = lines.filter((line) => location.test(line));
      return index === 0 || frames.length === 0 ? frames : [`Caused by ${exceptionTypeOf(error)}`, ...frames];
    })
    .join('\n');
}

function assembled(error: unknown, reasons: readonly string[], frames: string): Exception {
  const reason = joinedReasons(reasons, messageMax);
  const name = fieldOf(error, 'name');
  const prefix = typeof name === 'string' ? `${name}: ` : '';
  return {
    type: exceptionTypeOf(error),
    message: reason.startsWith(prefix) ? reason.slice(prefix.length) : reason,
    stacktrace: `${reason}\n${frames.slice(0, framesLengthMax).toWellFormed()}`.trimEnd(),
  };
}
