import type { MessageSource, TopicPartition } from '../model/message.ts';

interface PartitionCalls {
  running: number;
  started: number;
  /** Whether a call has stored no offset since the last one that did, so that the caller's `expectedOffset` may be too high. */
  hasGap: boolean;
}

/** One call's right to store the offsets of its partitions. */
export interface OffsetPermit {
  /** Whether the store must have the caller's `expectedOffset`. */
  readonly mayCheck: boolean;
  /** It turns false when another call begins in one of the partitions. */
  mayStore(): boolean;
  end(isCommitted: boolean): void;
}

/**
 * Decides which calls store offsets under the default of `commitOffsets`. A lower offset looks like a failover, and rewinds a consumer. So
 * two kinds of call store none:
 *
 * - One without `expectedOffset`. Its caller checks nothing, and may be a script that handles an old message beside the consumer.
 * - One that overlaps another in its partition. They would also abort each other above READ COMMITTED, since they update one row.
 */
export class OffsetPermits {
  readonly #partitions = new Map<string, PartitionCalls>();

  begin(sources: readonly MessageSource[], at: TopicPartition | undefined): OffsetPermit {
    const placed = sources.filter(({ topic, partition }) => topic !== null && partition !== null);
    const all = [...new Set(placed.map((source) => this.#callsOf(source)))];
    const isAlone = at?.expectedOffset !== undefined && all.every(({ running }) => running === 0);
    for (const calls of all) calls.running++;
    const numbers = all.map((calls) => ++calls.started);
    const mayStore = (): boolean => isAlone && all.every(({ started }, index) => started === numbers[index]);
    return {
      mayCheck: isAlone && !all.some(({ hasGap }) => hasGap),
      mayStore,
      end(isCommitted) {
        for (const calls of all) {
          calls.running--;
          calls.hasGap = !mayStore() || (calls.hasGap && !isCommitted);
        }
      },
    };
  }

  #callsOf({ topic, partition }: MessageSource): PartitionCalls {
    const name = `${partition} ${topic}`;
    const calls = this.#partitions.get(name) ?? { running: 0, started: 0, hasGap: false };
    this.#partitions.set(name, calls);
    return calls;
  }
}
