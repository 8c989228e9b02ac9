import { headerValues } from '@sendonce/consumer-dedup';
import { errorTypeOf } from '../error-type.ts';
import type { ObservedMessage } from './consumer-contract.ts';

/** Why the attempt before a retry failed. */
export interface PreviousFailure {
  readonly type: string;
  /** The error's redacted text, if it is known. */
  message: string | undefined;
}

/** A reason begins with the error's name, unless a thrown string or `redact` has put other text there. */
const leadingName = /^(\w*(?:Error|Exception)|error)(?:: |$)/;

/**
 * Returns the failure that moved a message to its retry topic, or `null` if the headers name none. They have the error's code and name, but
 * neither its class nor its cause's code. In other topics they are not trusted, since any producer could have set them.
 *
 * For a retried event, `sendonce.previous_error.type` is therefore only the error's own code or name, and the error's message is omitted if
 * `recordExceptions` is a function. The span of the failed attempt, in the same trace, has the details.
 */
export function failureInHeaders(
  { topic, sourceTopic = topic, headers }: ObservedMessage,
  withText: boolean,
): PreviousFailure | null {
  if (sourceTopic === topic) return null;
  const [code, reason] = ['delayed-error-code', 'delayed-error'].map((name) => {
    const value = headerValues(headers, name).at(-1);
    return value === null || value === undefined ? undefined : Buffer.from(value).toString();
  });
  if (code === undefined && reason === undefined) return null;
  const [prefix = '', name] = leadingName.exec(reason ?? '') ?? [];
  const text = reason?.slice(prefix.length) || reason;
  return { type: errorTypeOf({ code, name, message: '' }), message: withText ? text : undefined };
}
