import type { TopicPartition } from '../model/message.ts';

/** Short enough for a database that was away for a moment; most messages that fail are such. */
const firstPauseMs = 1_000;
/** Often enough to go on soon after somebody has mended what was wrong. */
const longestPauseMs = 60_000;

/** A delivery in vain. */
export interface Block {
  /** How often the message was delivered in vain by now. */
  readonly deliveries: number;
  /** Until it should be delivered again. */
  readonly retryInMs: number;
}

/** Which message each partition stands still at, and for how long it is left alone: longer each time. */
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
