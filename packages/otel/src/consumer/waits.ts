import type { Attributes } from '@opentelemetry/api';
import type { OutcomeEvent } from '@sendonce/consumer-dedup';
import { type ErrorCode, fieldOf } from '@sendonce/foundation';
import { errorTypeOf } from '../error-type.ts';
import { own } from '../semconv.ts';

/** The part of the consumer's `NotYetError` that telemetry reads. */
interface NotYet {
  dueAtMs(nowMs: number): number;
}

function isNotYet(thrown: unknown): thrown is NotYet {
  return (
    fieldOf(thrown, 'code') === ('NOT_YET' satisfies ErrorCode) && typeof fieldOf(thrown, 'dueAtMs') === 'function'
  );
}

/** Returns the attributes of a span that has ended with `thrown`, if that makes its event wait. A wait is no failure. */
export function waitIn(thrown: unknown): Attributes | null {
  if (!isNotYet(thrown)) return null;
  return { [own.waiting]: true, [own.waitsUntil]: new Date(thrown.dueAtMs(Date.now())).toISOString() };
}

/** The `error.type` of what a handler has thrown, or `undefined` for a wait. */
export function failureTypeOf(thrown: unknown): string | undefined {
  return isNotYet(thrown) ? undefined : errorTypeOf(thrown);
}

/** To a deduplicator, a handler that waits has failed. */
export function shownOutcome({ status, reason, error }: OutcomeEvent): { status: string; reason: string | null } {
  return status === 'failed' && isNotYet(error) ? { status: 'waiting', reason: null } : { status, reason };
}
