import type { Runtime } from '@sendonce/foundation';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';

/** How long `health()` shows a loss. The consumer goes on at once, so nothing else would keep it in view. */
const shownForMs = 3_600_000;

/** A partition's losses that have followed each other within an hour. */
export interface Miss extends TopicPartition {
  readonly count: number;
  readonly from: number;
  readonly to: number;
  /** When the last of them was found. */
  readonly atMs: number;
}

// See rule H1 (no silent skip or stop).
/** Remembers the offsets that Kafka has deleted before they were handled, also after their partition has moved to another member. */
export class MissedOffsets {
  readonly #runtime: Runtime;
  readonly #byPartition = new Map<string, Miss>();

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** Records that the partition has gone on at `to` instead of `from`. */
  add({ topic, partition }: TopicPartition, from: number, to: number): void {
    const name = nameOf({ topic, partition });
    const atMs = this.#runtime.monotonicMs();
    const known = this.#byPartition.get(name);
    const before = known !== undefined && atMs - known.atMs < shownForMs ? known : { count: 0, from };
    this.#byPartition.set(name, { topic, partition, count: before.count + to - from, from: before.from, to, atMs });
  }

  get recent(): Miss[] {
    const nowMs = this.#runtime.monotonicMs();
    return [...this.#byPartition.values()].filter(({ atMs }) => nowMs - atMs < shownForMs);
  }
}
