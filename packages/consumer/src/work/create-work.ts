import type { Observer } from '../observe/observer.ts';
import { PutAside } from '../observe/put-aside.ts';
import type { Troubles } from '../observe/troubles.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Committer } from '../partition/committer.ts';
import type { Partition } from '../partition/partition.ts';
import { Turns } from '../time/turns.ts';
import { BatchReader } from './batch-reader.ts';
import { ByKey } from './by-key.ts';
import { HandlerLimit } from './handler-limit.ts';
import type { Handling } from './handling.ts';
import { InBatches } from './in-batches.ts';
import { InOrder } from './in-order.ts';
import { Settler } from './settler.ts';
import { Worker } from './worker.ts';

/**
 * What is done with each partition, as the options say. It resolves when the partition is given up and no handler runs any more.
 * `onRoom`: there is room for more to be fetched.
 */
export function createWork(
  options: ResolvedOptions,
  observer: Observer,
  troubles: Troubles,
  committer: Committer,
  onRoom: () => void,
): (partition: Partition) => Promise<void> {
  const { codecs, delays, groupId, onFailure, runtime, handle, handleBatch, concurrency, maxBatchMessages } = options;
  const runsTransactions = options.transactions !== undefined;
  const onHandled = (): void => committer.schedule();
  const reader = new BatchReader(codecs, options.maxDecompressedBytes);
  const turns = new Turns(runtime);
  const putAside = new PutAside(runtime, observer);
  const limit = new HandlerLimit(options.maxConcurrentHandlers);
  const handlingOf = (partition: Partition, settler: Settler): Handling => {
    if (handle === undefined)
      return new InBatches(
        partition,
        limit.around(partition, handleBatch!),
        settler,
        turns,
        onHandled,
        maxBatchMessages,
      );
    const limited = limit.around(partition, handle);
    if (concurrency > 1)
      return new ByKey(partition, limited, settler, onHandled, concurrency, options.maxDecompressedBytes);
    return new InOrder(partition, limited, settler, turns, onHandled);
  };
  return (partition) => {
    if (runsTransactions) partition.isInTransactions = true;
    const delay = delays.findIndex(({ topic }) => topic === partition.topic);
    if (delay >= 0) partition.delay(delays[delay]!.afterMs, delay + 1);
    const settler = new Settler(partition, {
      groupId,
      delays,
      onFailure,
      runsTransactions,
      runtime,
      observer,
      troubles,
      putAside,
    });
    return new Worker(partition, reader, handlingOf(partition, settler), settler, committer, onRoom).run();
  };
}
