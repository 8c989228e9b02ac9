import type { TopicSelection } from './arguments.ts';

/** What is paused, whether or not it is assigned. It outlasts rebalances. */
export class Pauses {
  /** The partitions that a deduplicator's adapter has paused after a failure, by name. The application's pauses are independent. */
  readonly apart = new Set<string>();
  /** By topic: the state of all its partitions, and the partitions that differ. */
  readonly #topics = new Map<string, { readonly isPaused: boolean; readonly except: Set<number> }>();

  set({ topic, partitions }: TopicSelection, isPaused: boolean): void {
    if (partitions === undefined) this.#topics.set(topic, { isPaused, except: new Set() });
    const state = this.#topics.get(topic) ?? { isPaused: false, except: new Set() };
    this.#topics.set(topic, state);
    for (const partition of partitions ?? []) {
      if (isPaused === state.isPaused) state.except.delete(Number(partition));
      else state.except.add(Number(partition));
    }
  }

  has({ topic, partition }: { readonly topic: string; readonly partition: number }): boolean {
    const state = this.#topics.get(topic);
    return (
      (state !== undefined && state.isPaused !== state.except.has(partition)) || this.apart.has(`${topic}-${partition}`)
    );
  }
}
