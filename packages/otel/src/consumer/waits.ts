import type { Attributes } from '@opentelemetry/api';
import type { OutcomeEvent } from '@sendonce/consumer-dedup';
import { causesOf, fieldOf } from '@sendonce/foundation';
import { errorTypeOf } from '../error-type.ts';
import { own } from '../semconv.ts';

// The consumer marks these classes, so that they can be recognised without importing it.
const notYet = Symbol.for('@sendonce/consumer/NotYetError');
const unprocessable = Symbol.for('@sendonce/consumer/UnprocessableError');

export const isUnprocessable = (error: unknown): boolean => unprocessable in Object(error);

/** Returns the attributes of a span that has ended with `thrown`, if that makes its event wait. A wait is no failure. */
export function waitIn(thrown: unknown): Attributes | null {
  if (isUnprocessable(thrown)) return null;
  const error = [thrown, ...causesOf(thrown)].find((each) => fieldOf(each, notYet) === true);
  if (error === undefined) return null;
  return { [own.waiting]: true, [own.waitsUntil]: (fieldOf(error, 'at') as Date).toISOString() };
}

/** The `error.type` of what a handler has thrown, or `undefined` for a wait. */
export function failureTypeOf(thrown: unknown): string | undefined {
  return waitIn(thrown) === null ? errorTypeOf(thrown) : undefined;
}

/** To a deduplicator, a handler that waits has failed. */
export function shownOutcome({ status, reason, error }: OutcomeEvent): { status: string; reason: string | null } {
  return status === 'failed' && waitIn(error) !== null ? { status: 'waiting', reason: null } : { status, reason };
}
