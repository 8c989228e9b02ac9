import { DeliveryContext } from '../middleware/delivery-context.ts';
import type { Committer } from '../partition/committer.ts';
import type { Partition } from '../partition/partition.ts';
import { TimeSlicer } from '../time/time-slicer.ts';
import { BatchReader } from './batch-reader.ts';
import { ByKey } from './by-key.ts';
import { FailureHandler, type FailureHandlerParts } from './failure-handler.ts';
import type { Handling, HandlingParts } from './handling.ts';
import { InBatches } from './in-batches.ts';
import { InOrder } from './in-order.ts';
import { InSharedTransactions } from './in-shared-transactions.ts';
import { Worker } from './worker.ts';

interface WorkParts extends FailureHandlerParts {
  readonly committer: Committer;
  /** Called when buffer space is freed. */
  readonly onRoom: () => void;
  readonly onInternalError: (error: unknown) => void;
}

/** Builds the function that works on a partition until it is revoked and its handlers have finished. It never rejects. */
export function createWork(parts: WorkParts): (partition: Partition) => Promise<void> {
  const { options, committer, onRoom, onInternalError } = parts;
  const reader = new BatchReader(options.codecs, options.maxDecompressedBytes);
  const slicer = new TimeSlicer(options.runtime);
  const work = async (partition: Partition): Promise<void> => {
    if (options.transactions !== undefined) partition.commits.useTransactions();
    const context = new DeliveryContext(partition, partition.triesBefore + 1);
    const firstAttempt = {
      partition,
      messages: [],
      context,
      done: new Set<bigint>(),
      following: undefined,
      runShared: undefined,
    };
    const failureHandler = new FailureHandler(firstAttempt, parts);
    const advanceTo = (offset: number): void => {
      partition.handling.handled(offset);
      committer.schedule();
    };
    const strategy = strategyOf({ ...parts, partition, firstAttempt, failureHandler, slicer, advanceTo });
    await new Worker({ partition, reader, strategy, failureHandler, committer, onRoom }).run();
  };
  return (partition) => work(partition).catch(onInternalError);
}

function strategyOf(parts: HandlingParts): Handling {
  if (parts.options.handle === undefined) return new InBatches(parts);
  if (parts.pipeline.sharing !== undefined) return new InSharedTransactions(parts, parts.pipeline.sharing);
  return parts.options.concurrency > 1 ? new ByKey(parts) : new InOrder(parts);
}
