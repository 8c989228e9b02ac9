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

interface WorkParts {
  readonly options: ResolvedOptions;
  readonly observer: Observer;
  readonly errors: OngoingErrors;
  readonly unhandled: UnhandledMessages;
  readonly committer: Committer;
  /** Called when buffer space is freed. */
  readonly onRoom: () => void;
  readonly onInternalError: (error: unknown) => void;
}

/** Builds the function that works on a partition until it is revoked and its handlers have finished. It never rejects. */
export function createWork(parts: WorkParts): (partition: Partition) => Promise<void> {
  const { options, observer, errors, unhandled, committer, onRoom, onInternalError } = parts;
  const { codecs, delays, groupId, onFailure, runtime, handle, handleBatch, concurrency, maxBatchMessages } = options;
  const runsTransactions = options.transactions !== undefined;
  const onHandled = (): void => committer.schedule();
  const reader = new BatchReader(codecs, options.maxDecompressedBytes);
  const slicer = new TimeSlicer(runtime);
  const limit = new HandlerLimit(options.maxConcurrentHandlers);
  const strategyOf = (partition: Partition, failureHandler: FailureHandler): Handling => {
    const common = { partition, failureHandler, slicer, onHandled };
    if (handle === undefined) {
      const limited = limit.around(partition, handleBatch!);
      return new InBatches({ ...common, handle: limited, maxMessages: maxBatchMessages, marked: options.marked });
    }
    const limited = { ...common, handle: limit.around(partition, handle) };
    if (concurrency <= 1) return new InOrder(limited);
    return new ByKey({ ...limited, concurrency, maxMemoryBytes: options.maxDecompressedBytes, onInternalError });
  };
  const work = async (partition: Partition): Promise<void> => {
    if (runsTransactions) partition.commits.useTransactions();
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
    const strategy = strategyOf(partition, failureHandler);
    await new Worker({ partition, reader, strategy, failureHandler, committer, onRoom }).run();
  };
  return (partition) => work(partition).catch(onInternalError);
}
