import type { BatchInfo, ProducerInfo } from '@sendonce/producer-core';
import { isSequenceAfter } from '@sendonce/producer-core/transport';

interface Position {
  readonly producerId: bigint;
  readonly epoch: number;
  readonly baseSequence: number;
  readonly baseOffset: bigint;
}

/** Where the newest acknowledged batch of each partition lies: one entry for each partition that a producer writes to. */
export class AcknowledgedPositions {
  readonly #producers = new WeakMap<ProducerInfo, Map<string, Position>>();

  note(batch: BatchInfo, baseOffset: bigint): void {
    if (batch.baseSequence < 0) return;
    let partitions = this.#producers.get(batch.producer);
    if (partitions === undefined) {
      partitions = new Map();
      this.#producers.set(batch.producer, partitions);
    }
    const { topic, partition, producerId, epoch, baseSequence } = batch;
    const name = `${partition} ${topic}`;
    const newest = partitions.get(name);
    if (newest !== undefined && isSameSession(newest, batch) && isSequenceAfter(newest.baseSequence, baseSequence))
      return;
    partitions.set(name, { producerId, epoch, baseSequence, baseOffset });
  }

  /**
   * Whether a batch with later sequence numbers was acknowledged at a later offset, which proves that this one was written
   * earlier.
   */
  isBehind(batch: BatchInfo, baseOffset: bigint): boolean {
    const newest = this.#producers.get(batch.producer)?.get(`${batch.partition} ${batch.topic}`);
    if (newest === undefined || baseOffset < 0n || !isSameSession(newest, batch)) return false;
    return isSequenceAfter(newest.baseSequence, batch.baseSequence) && baseOffset < newest.baseOffset;
  }
}

function isSameSession(position: Position, { producerId, epoch }: BatchInfo): boolean {
  return position.producerId === producerId && position.epoch === epoch;
}
