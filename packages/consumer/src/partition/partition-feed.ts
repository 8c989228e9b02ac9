import type { TopicPartition } from '../model/topic-partition.ts';
import type { FetchedBatch } from './fetched-batch.ts';
import type { Partition, PartitionState } from './partition.ts';

/**
 * The view of a partition for a `Driver`: code that delivers messages and commits offsets itself, as the KafkaJS adapter does. Fetched
 * batches stay in the buffer until the driver moves the position past them.
 */
export class PartitionFeed implements TopicPartition {
  readonly topic: string;
  readonly partition: number;
  readonly name: string;
  readonly #partition: Partition;
  readonly #wakeFetcher: () => void;

  constructor(partition: Partition, wakeFetcher: () => void) {
    this.topic = partition.topic;
    this.partition = partition.partition;
    this.name = partition.name;
    this.#partition = partition;
    this.#wakeFetcher = wakeFetcher;
  }

  get state(): PartitionState {
    return this.#partition.state;
  }

  /** Whether the application or an operator has paused the partition, or a heartbeat has yet to confirm that it is still assigned. */
  get isPaused(): boolean {
    return this.#partition.isPaused;
  }

  /** The offset of the next message, or -1 until the start offset is known. */
  get position(): number {
    return this.#partition.handling.handledTo;
  }

  get highWatermark(): number {
    return this.#partition.fetching.ends.highWatermark;
  }

  /** Whether the partition started at an offset that the group had committed. */
  get hadCommit(): boolean {
    return this.#partition.commits.committedOffset >= 0;
  }

  get hasRecords(): boolean {
    return this.#partition.buffer.next !== undefined;
  }

  /** Resolves when the partition changes state, receives records or is woken, or after `longestMs`. The first call starts fetching. */
  changed(longestMs?: number): Promise<void> {
    this.#partition.fetching.isSuspended = false;
    this.#wakeFetcher();
    return this.#partition.wait(longestMs);
  }

  wake(): void {
    this.#partition.wake();
  }

  setPaused(isPaused: boolean): void {
    if (isPaused !== this.#partition.isPausedByUser) this.#partition.setPaused(isPaused);
  }

  /** Returns the next batches that together fit in `maxBytes`. The first batch is included even if it is larger. */
  peek(maxBytes: number): readonly FetchedBatch[] {
    return this.#partition.buffer.peek(maxBytes);
  }

  /** Moves the position to `offset`. If that is outside the fetched range, the buffer is discarded and fetching restarts there. */
  moveTo(offset: number): void {
    const partition = this.#partition;
    const { buffer, fetching, handling } = partition;
    const isFetched = partition.state === 'running' && offset >= handling.handledTo && offset <= fetching.offset;
    if (partition.isActive && !isFetched) {
      partition.restart();
      partition.startAt({ offset, leaderEpoch: -1 });
    }
    while (buffer.next !== undefined && buffer.next.nextOffset <= offset) fetching.dropNext(0);
    handling.readTo = offset;
    handling.handled(offset);
    this.#wakeFetcher();
  }

  /** Discards the buffer and fetches from the position again. Used when a batch may have been corrupted in transit. */
  refetch(): void {
    this.#partition.fetching.refetch(this.position);
  }
}
