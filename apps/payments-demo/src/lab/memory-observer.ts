import type { DumpRow, MemoryCluster } from '@sendonce/transport-memory';
import { batchesShown, brokerLetter, type ClusterObserver, producersShown } from './cluster-observer.ts';
import type { LogBatchView, PartitionView } from './snapshot.ts';

export interface MemoryObserverOptions {
  readonly cluster: MemoryCluster;
  readonly topic: string;
  readonly partitions: number;
  /** Offset of each partition's first record. */
  readonly firstOffset: number;
}

/** Looks into the memory broker: logs, producer state, replicas. */
export class MemoryObserver implements ClusterObserver {
  readonly #options: MemoryObserverOptions;

  constructor(options: MemoryObserverOptions) {
    this.#options = options;
  }

  get records(): number {
    const { cluster, topic, partitions, firstOffset } = this.#options;
    let records = 0;
    for (let partition = 0; partition < partitions; partition += 1)
      records += cluster.partition(topic, partition).logEndOffset - firstOffset;
    return records;
  }

  partitions(): PartitionView[] {
    return Array.from({ length: this.#options.partitions }, (_, partition) => this.#partition(partition));
  }

  #partition(partition: number): PartitionView {
    const { cluster, topic } = this.#options;
    const handle = cluster.partition(topic, partition);
    return {
      leader: handle.leader < 0 ? null : brokerLetter(handle.leader),
      behind: handle.replicas.filter((brokerId) => !handle.isr.includes(brokerId)).map(brokerLetter),
      nextOffset: handle.logEndOffset,
      batches: handle.log(undefined, { newest: batchesShown }).map(batchView),
      producerState: handle
        .producerState()
        .slice(-producersShown)
        .map(({ producerId, epoch, batches }) => ({
          producerId,
          epoch,
          sequences: batches.map(({ baseSequence, lastSequence }) => ({ first: baseSequence, last: lastSequence })),
        })),
    };
  }
}

function batchView(row: DumpRow): LogBatchView {
  const { baseOffset, lastOffset, producerId, producerEpoch, baseSequence, lastSequence } = row;
  const sequence = { first: baseSequence, last: lastSequence };
  return {
    offsets: { first: baseOffset, last: lastOffset },
    numbers: producerId < 0n ? null : { producerId, epoch: producerEpoch, sequence },
  };
}
