/** Reads the arguments of `call`. */

import { callback, duration, fail, optional, readOptions } from '@sendonce/foundation/option-reader';
import { type LimitedCall, readRateLimit } from './rate-limits.ts';
import type { Request } from './request.ts';

/** How far its run had got when a call was made. */
export interface RunPosition {
  /** How long the handler had been running. */
  readonly reachedAfterMs: number;
  /** Of how many calls it had received an error. */
  readonly failedBefore: number;
  /** The call whose function it was in. */
  readonly partOf: string | undefined;
}

export interface OneCall extends Request, RunPosition, LimitedCall {
  readonly maxWaitMs: number | undefined;
  readonly recover: Request['work'] | undefined;
  /** Whether the call's outcome was replayed, without a request. */
  wasRecorded: boolean;
  isSending: boolean;
  hasFailed: boolean;
}

const validName = /^[^\p{Cc}\p{Cs}]{1,128}$/u;
const optionReaders = {
  rateLimit: readRateLimit,
  timeoutMs: optional(duration(1, { minMs: 1, maxMs: 2 ** 31 - 1 })),
  maxWaitMs: optional(duration(0, { maxMs: Number.POSITIVE_INFINITY })),
  recover: optional(callback<Request['work']>('() => result')),
};

export function readCall(name: unknown, work: unknown, options: unknown, position: RunPosition): OneCall {
  if (typeof name !== 'string' || !validName.test(name))
    return fail('name', 'the name of the call: 1 to 128 characters, without control characters', name);
  return {
    name,
    work: callback<OneCall['work']>('({ idempotencyKey, signal }) => …')(work, 'work'),
    ...readOptions<Pick<OneCall, 'timeoutMs' | 'maxWaitMs' | 'recover' | 'rateLimit'>>(
      'call',
      options as object,
      optionReaders,
    ),
    description: `The call "${name}" has not returned`,
    ...position,
    wasRecorded: false,
    isSending: false,
    hasFailed: false,
  };
}
