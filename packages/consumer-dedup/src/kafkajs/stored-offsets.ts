import type { StoreBehindError } from '../model/errors.ts';
import type { ConsumedMessage, TopicPartition } from '../model/message.ts';
import { isCommittable, type Outcome } from '../model/outcome.ts';

interface Progress {
  /** The first offset whose transaction this adapter saw commit. */
  readonly first: bigint;
  readonly next: bigint;
  /**
   * The offset of the message that failed with `StoreBehindError`. Receiving a lower offset afterwards shows that the partition was
   * rewound.
   */
  gapAt?: bigint;
}

/**
 * With `commitOffsets`, remembers the offset that one adapter's transactions have stored for each partition. The partition's next
 * transaction checks that the database still has that offset. A lower one means that a failover has lost commits.
 */
export class StoredOffsets {
  readonly #partitions = new Map<string, Progress>();

  /**
   * Returns the offset that the store must have before `message` is processed. Returns `undefined` if none is known, or if the partition
   * has just been rewound to recover lost transactions.
   */
  expectedBefore(message: ConsumedMessage, at: TopicPartition): bigint | undefined {
    const progress = this.#partitions.get(partitionName(at));
    if (progress?.gapAt === undefined || (offsetOf(message) ?? progress.gapAt) >= progress.gapAt) return progress?.next;
    this.forget(at);
    return undefined;
  }

  record(messages: readonly ConsumedMessage[], outcomes: readonly Outcome[], at: TopicPartition): void {
    const refused = outcomes.findIndex((outcome) => !isCommittable(outcome));
    const count = refused < 0 ? outcomes.length : refused;
    // If a message failed, the transaction may have rolled back without storing its offset. Only a `processed` outcome proves that it
    // committed, because `duplicate` outcomes are reported after a rollback too.
    if (count === 0 || (refused >= 0 && !outcomes.some(({ status }) => status === 'processed'))) return;
    const [first, last] = [offsetOf(messages[0]!), offsetOf(messages[count - 1]!)];
    if (first === null || last === null) return;
    this.#partitions.set(partitionName(at), {
      first: this.#partitions.get(partitionName(at))?.first ?? first,
      next: last + 1n,
    });
  }

  /**
   * Records that `message` failed because the store has lost transactions, and returns the offset from which the partition must be read
   * again.
   */
  gapBefore(message: ConsumedMessage, error: StoreBehindError): bigint {
    const progress = this.#partitions.get(partitionName(error));
    if (progress !== undefined) progress.gapAt = offsetOf(message) ?? error.expected;
    return error.stored ?? progress?.first ?? error.expected;
  }

  forget(at: TopicPartition): void {
    this.#partitions.delete(partitionName(at));
  }
}

export function partitionName({ topic, partition }: TopicPartition): string {
  return `${partition} ${topic}`;
}

function offsetOf({ offset }: ConsumedMessage): bigint | null {
  return /^\d+$/.test(String(offset)) ? BigInt(offset!) : null;
}
