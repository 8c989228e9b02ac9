import type { Observer } from '../observe/observer.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { UnhandledMessages } from '../observe/unhandled-messages.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Committer } from '../partition/committer.ts';
import type { Partition } from '../partition/partition.ts';
import { TimeSlicer } from '../time/time-slicer.ts';
import { BatchReader } from './batch-reader.ts';
import { ByKey } from './by-key.ts';
import { FailureHandler } from './failure-handler.ts';
import { HandlerLimit } from './handler-limit.ts';
import type { Handling } from './handling.ts';
import { InBatches } from './in-batches.ts';
import { InOrder } from './in-order.ts';
import { Worker } from './worker.ts';

/**
 * Builds the function that works on a partition until it is revoked and its handlers have finished.
 * It never rejects. `onRoom` is called when buffer space is freed.
 */
export function createWork(
  options: ResolvedOptions,
  observer: Observer,
  errors: OngoingErrors,
  unhandled: UnhandledMessages,
  committer: Committer,
  onRoom: () => void,
  onInternalError: (error: unknown) => void,
): (partition: Partition) => Promise<void> {
  const { codecs, delays, groupId, onFailure, runtime, handle, handleBatch, concurrency, maxBatchMessages } = options;
  const runsTransactions = options.transactions !== undefined;
  const onHandled = (): void => committer.schedule();
  const reader = new BatchReader(codecs, options.maxDecompressedBytes);
  const slicer = new TimeSlicer(runtime);
  const limit = new HandlerLimit(options.maxConcurrentHandlers);
  const handlingOf = (partition: Partition, failureHandler: FailureHandler): Handling => {
    if (handle === undefined)
      return new InBatches(
        partition,
        limit.around(partition, handleBatch!),
        failureHandler,
        slicer,
        onHandled,
        maxBatchMessages,
        options.marked,
      );
    const limited = limit.around(partition, handle);
    if (concurrency > 1)
      return new ByKey(
        partition,
        limited,
        failureHandler,
        slicer,
        onHandled,
        concurrency,
        options.maxDecompressedBytes,
        onInternalError,
      );
    return new InOrder(partition, limited, failureHandler, slicer, onHandled);
  };
  const work = async (partition: Partition): Promise<void> => {
    partition.hasWorker = true;
    if (runsTransactions) partition.isInTransactions = true;
    const delay = delays.findIndex(({ topic }) => topic === partition.topic);
    if (delay >= 0) partition.delay(delays[delay]!.afterMs, delay + 1);
    const failureHandler = new FailureHandler(partition, {
      groupId,
      delays,
      onFailure,
      redact: options.redact,
      runsTransactions,
      runtime,
      observer,
      errors,
      unhandled,
    });
    await new Worker(partition, reader, handlingOf(partition, failureHandler), failureHandler, committer, onRoom).run();
  };
  return (partition) => work(partition).catch(onInternalError);
}
