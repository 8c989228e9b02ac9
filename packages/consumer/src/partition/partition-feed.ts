import type { TopicPartition } from '../model/topic-partition.ts';
import type { FetchedBatch } from './fetched-batch.ts';
import type { Partition, PartitionState } from './partition.ts';

/** A partition as a driver sees it. Its batches stay in the buffer until the position has passed them. */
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

  /** Also while its ownership is in doubt. */
  get isPaused(): boolean {
    return this.#partition.isPaused;
  }

  /** The offset of the next message; -1 until it has started. */
  get position(): number {
    return this.#partition.handling.handledTo;
  }

  get highWatermark(): number {
    return this.#partition.fetching.ends.highWatermark;
  }

  /** Whether it started at a committed offset. */
  get hadCommit(): boolean {
    return this.#partition.commits.committedTo >= 0;
  }

  get hasRecords(): boolean {
    return this.#partition.buffer.next !== undefined;
  }

  /** Resolves at the next change, record or {@link wake}, or after `longestMs`. Fetching begins with the first call. */
  changed(longestMs?: number): Promise<void> {
    this.#partition.fetching.resume();
    this.#wakeFetcher();
    return this.#partition.wait(longestMs);
  }

  wake(): void {
    this.#partition.wake();
  }

  setPaused(isPaused: boolean): void {
    if (isPaused !== this.#partition.isPausedByUser) this.#partition.setPaused(isPaused);
  }

  /** The batches from the position on that fit in `maxBytes`, or the first alone. */
  peek(maxBytes: number): readonly FetchedBatch[] {
    return this.#partition.buffer.peek(maxBytes);
  }

  /** Moves the position. Outside the fetched range, that is a seek. */
  moveTo(offset: number): void {
    const partition = this.#partition;
    const { buffer, fetching, handling } = partition;
    const isFetched = partition.state === 'running' && offset >= handling.handledTo && offset <= fetching.offset;
    if (partition.isActive && !isFetched) {
      partition.restart();
      partition.startAt({ offset, leaderEpoch: -1 });
    }
    while (buffer.next !== undefined && buffer.next.nextOffset <= offset) fetching.dropNext(0);
    handling.read(offset);
    handling.handled(offset);
    this.#wakeFetcher();
  }

  /** For a batch that may have been corrupted in transit. */
  refetch(): void {
    this.#partition.fetching.refetch(this.position);
  }
}
