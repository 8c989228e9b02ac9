import type { TopicPartition } from '../model/message.ts';

/** Short, since most failures are brief database outages. */
const firstPauseMs = 1_000;
/** Short enough to resume soon after the cause is fixed. */
const longestPauseMs = 60_000;

/** A failed delivery. */
export interface Block {
  /** The number of failed deliveries of this message so far. */
  readonly deliveries: number;
  /** The backoff before the next delivery. */
  readonly retryInMs: number;
}

/** Tracks the message that blocks each partition, and its exponential backoff. */
export class BlockedPartitions {
  readonly #blocks = new Map<string, { readonly offset: string; readonly deliveries: number }>();

  block(at: TopicPartition, offset: string): Block {
    const before = this.#blocks.get(nameOf(at));
    const deliveries = before?.offset === offset ? before.deliveries + 1 : 1;
    this.#blocks.set(nameOf(at), { offset, deliveries });
    return { deliveries, retryInMs: Math.min(firstPauseMs * 2 ** (deliveries - 1), longestPauseMs) };
  }

  passed(at: TopicPartition): void {
    if (this.#blocks.size > 0) this.#blocks.delete(nameOf(at));
  }
}

export function nameOf({ topic, partition }: TopicPartition): string {
  return `${partition} ${topic}`;
}
