import { LazySignalContext } from '@sendonce/foundation';
import type { BatchMarks, LeaseBatchContext, LeaseContext } from '../model/handler.ts';
import type { LeaseKeeper } from './lease-keeper.ts';
import type { LeaseMarks } from './lease-marks.ts';
import type { LeaseClaim } from './lease-operations.ts';

/** What the handler of one message gets beside it. */
export class MessageContext extends LazySignalContext implements LeaseContext {
  readonly fence: number;
  readonly attempt: number;

  constructor({ fence, lease }: LeaseClaim, keeper: LeaseKeeper) {
    super(keeper);
    this.fence = fence;
    this.attempt = lease.attempt;
  }
}

export function batchContextOf(
  claims: readonly LeaseClaim[],
  { signal }: LeaseKeeper,
  { markDone }: LeaseMarks,
): LeaseBatchContext & BatchMarks {
  return {
    fences: claims.map(({ fence }) => fence),
    attempts: claims.map(({ lease }) => lease.attempt),
    signal,
    markDone,
  };
}
