import type { MessageSource } from '../model/message.ts';

interface PartitionCalls {
  running: number;
  started: number;
  /** Whether a call has stored no offset since the last one that did, so that the caller's `expectedOffset` may be too high. */
  hasGap: boolean;
}

/** One call's right to store the offsets of its partitions. */
export interface OffsetTurn {
  /** Whether the store must have the caller's `expectedOffset`. */
  readonly mayCheck: boolean;
  /** Whether no other call has run in these partitions since this one began. */
  isAlone(): boolean;
  end(isCommitted: boolean): void;
}

/**
 * Keeps the default of `commitOffsets` from harming a caller that handles a partition's messages concurrently. Their transactions would
 * all update one row, so they would abort each other above READ COMMITTED, and a late one would lower the offset, which looks like a
 * failover. So calls that overlap store no offset. sendonce's consumer needs none of this, since it has concurrent checkpoints.
 */
export class OffsetTurns {
  readonly #partitions = new Map<string, PartitionCalls>();

  begin(sources: readonly MessageSource[]): OffsetTurn {
    const placed = sources.filter(({ topic, partition }) => topic !== null && partition !== null);
    const all = [...new Set(placed.map((source) => this.#callsOf(source)))];
    const isFirst = all.every(({ running }) => running === 0);
    for (const calls of all) calls.running++;
    const numbers = all.map((calls) => ++calls.started);
    const isAlone = (): boolean => isFirst && all.every(({ started }, index) => started === numbers[index]);
    return {
      mayCheck: isFirst && !all.some(({ hasGap }) => hasGap),
      isAlone,
      end(isCommitted) {
        for (const calls of all) {
          calls.running--;
          calls.hasGap = !isAlone() || (calls.hasGap && !isCommitted);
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
