import { LazySignalContext } from '@sendonce/foundation';
import type { BatchMarks, LeaseBatchContext, LeaseContext } from '../model/handler.ts';
import type { LeaseKeeper } from './lease-keeper.ts';
import type { LeaseMarks } from './lease-marks.ts';
import type { LeaseClaim } from './lease-operations.ts';

export type Context = LeaseContext | (LeaseBatchContext & BatchMarks);

/** Returns what the handler gets beside its messages. Only a batch has `marks`. */
export function contextOf(claims: readonly LeaseClaim[], keeper: LeaseKeeper, marks: LeaseMarks | null): Context {
  if (marks === null)
    return Object.assign(new LazySignalContext(keeper), { fence: claims[0]!.fence, attempt: claims[0]!.lease.attempt });
  const [fences, attempts] = [claims.map(({ fence }) => fence), claims.map(({ lease }) => lease.attempt)];
  return { fences, attempts, signal: keeper.signal, markDone: marks.markDone };
}
