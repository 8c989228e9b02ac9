import { nameOf, type TopicPartition } from './topic-partition.ts';

/** The offsets that `markDone` was called for, in the batch that each partition is handling. A partition never has two workers at once. */
export class MarkedOffsets {
  readonly #byPartition = new Map<string, Set<bigint>>();

  of(partition: TopicPartition): Set<bigint> {
    const name = nameOf(partition);
    if (!this.#byPartition.has(name)) this.#byPartition.set(name, new Set());
    return this.#byPartition.get(name)!;
  }

  forget(partition: TopicPartition): void {
    this.#byPartition.delete(nameOf(partition));
  }
}
