import type { BatchAttempt, BatchNumbers, SystemEventEmitter } from '../system/events.ts';
import { batchesShown, brokerLetter, type ClusterObserver } from './cluster-observer.ts';
import type { LogBatchView, PartitionView } from './snapshot.ts';
import { sequenceOf } from './words.ts';

interface ObservedPartition {
  leader: number | null;
  records: number;
  nextOffset: bigint;
  batches: LogBatchView[];
}

export interface KafkaObserverOptions {
  readonly events: SystemEventEmitter;
  readonly partitions: number;
}

/** What a client can know of a real Kafka: which broker got each request, and what was acknowledged. No request is sent for the page’s sake. */
export class KafkaObserver implements ClusterObserver {
  readonly #observed: readonly ObservedPartition[];

  constructor(options: KafkaObserverOptions) {
    this.#observed = Array.from({ length: options.partitions }, () => ({
      leader: null,
      records: 0,
      nextOffset: -1n,
      batches: [],
    }));
    options.events.on('attempt-started', (attempt) => this.#attemptStarted(attempt));
    options.events.on('batch-settled', (batch) => {
      if (batch.deliveryStatus === 'stored') this.#stored(batch, batch.baseOffset);
    });
    options.events.on('message-outcome', ({ partition, offset }) => this.#reaches(partition, offset + 1n));
  }

  get records(): number {
    return this.#observed.reduce((sum, { records }) => sum + records, 0);
  }

  partitions(): PartitionView[] {
    return this.#observed.map(({ leader, nextOffset, batches }) => ({
      leader: leader === null ? null : brokerLetter(leader),
      behind: [],
      nextOffset: nextOffset < 0n ? null : Number(nextOffset),
      batches: [...batches],
      producerState: null,
    }));
  }

  #attemptStarted({ partition, brokerId }: BatchAttempt): void {
    const observed = this.#observed[partition];
    if (observed !== undefined) observed.leader = brokerId;
  }

  #stored(batch: BatchNumbers, baseOffset: bigint): void {
    const observed = this.#observed[batch.partition];
    if (observed === undefined) return;
    observed.records += batch.recordCount;
    // Stored, and no response said where.
    if (baseOffset < 0n) return;
    const nextOffset = baseOffset + BigInt(batch.recordCount);
    const { producerId, epoch } = batch;
    const numbers = { producerId, epoch, sequence: sequenceOf(batch) };
    const offsets = { first: Number(baseOffset), last: Number(nextOffset) - 1 };
    observed.batches = [...observed.batches, { offsets, numbers }].slice(-batchesShown);
    this.#reaches(batch.partition, nextOffset);
  }

  #reaches(partition: number, nextOffset: bigint): void {
    const observed = this.#observed[partition];
    if (observed !== undefined && nextOffset > observed.nextOffset) observed.nextOffset = nextOffset;
  }
}
