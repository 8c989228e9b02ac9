import type { StoreBehindError } from '../model/errors.ts';
import type { ConsumedMessage, TopicPartition } from '../model/message.ts';
import { isCommittable, type Outcome } from '../model/outcome.ts';

interface Progress {
  /** The first offset whose transaction this adapter saw commit. */
  readonly first: bigint;
  readonly next: bigint;
  /** The offset of the message that found the store behind. */
  gapAt?: bigint;
}

/** The offset that `commitOffsets` has stored for each partition, as far as one adapter has seen. */
export class StoredOffsets {
  readonly #partitions = new Map<string, Progress>();

  /** What the store must have before `message`. Nothing once the partition was rewound because of a gap. */
  expectedBefore(message: ConsumedMessage, at: TopicPartition): bigint | undefined {
    const progress = this.#partitions.get(nameOf(at));
    if (progress?.gapAt === undefined || (offsetOf(message) ?? progress.gapAt) >= progress.gapAt) return progress?.next;
    this.forget(at);
    return undefined;
  }

  record(messages: readonly ConsumedMessage[], outcomes: readonly Outcome[], at: TopicPartition): void {
    const refused = outcomes.findIndex((outcome) => !isCommittable(outcome));
    const count = refused < 0 ? outcomes.length : refused;
    // Duplicates alone do not show that the transaction committed: a failed handler rolls it back.
    if (count === 0 || (refused >= 0 && !outcomes.some(({ status }) => status === 'processed'))) return;
    const [first, last] = [offsetOf(messages[0]!), offsetOf(messages[count - 1]!)];
    if (first === null || last === null) return;
    this.#partitions.set(nameOf(at), { first: this.#partitions.get(nameOf(at))?.first ?? first, next: last + 1n });
  }

  /** Notes that `message` found the store behind, and returns the offset to read again from. */
  gapBefore(message: ConsumedMessage, error: StoreBehindError): bigint {
    const progress = this.#partitions.get(nameOf(error));
    if (progress !== undefined) progress.gapAt = offsetOf(message) ?? error.expected;
    return error.stored ?? progress?.first ?? error.expected;
  }

  forget(at: TopicPartition): void {
    this.#partitions.delete(nameOf(at));
  }
}

export function nameOf({ topic, partition }: TopicPartition): string {
  return `${partition} ${topic}`;
}

function offsetOf({ offset }: ConsumedMessage): bigint | null {
  return /^\d+$/.test(String(offset)) ? BigInt(offset!) : null;
}
