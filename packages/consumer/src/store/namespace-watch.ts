import { type GroupWatch, within } from '@sendonce/foundation';
import { mayHoldCopies } from '../failure/matched-copies.ts';
import type { ResolvedOptions } from '../options.ts';
import type { OptionsAndParts } from '../shared-parts.ts';
import { Condition } from '../time/condition.ts';

const checkEveryMs = 5_000;
/** How long closing waits for a running check, since the application may close its database right after the consumer. */
const closeWaitMs = 1_000;
/** The name under which a shared namespace is reported as an ongoing error. The text is public: events report it as their `place`. */
const namespaceSource = 'the deduplication namespace';

interface Dependencies extends OptionsAndParts {
  /** Takes the consumer out of its group for good. */
  readonly stayOut: (refusal: Error) => void;
}

/** Starts to guard the deduplicator's namespace. A group with a `Date` as its `from` may take over another group's topic, as in a rename. */
export const watchOf = ({
  dedup,
  groupId,
  from,
}: Pick<Dependencies, 'dedup' | 'groupId' | 'from'>): GroupWatch | null =>
  dedup?.watchGroup?.(groupId, from instanceof Date) ?? null;

/** Whether a consumer certainly handles a topic's records. It may not if a pattern matched a topic named like a dead-letter or retry topic. */
export const isHandled = ({ topics }: Pick<ResolvedOptions, 'topics'>, topic: string): boolean =>
  topics.includes(topic) || !mayHoldCopies(topic);

/**
 * Checks periodically whether another consumer group uses the deduplicator's namespace, and reports an ongoing error while one does. It
 * stops the consumer if another group has registered a topic that the start could not check, such as a new match of a pattern.
 */
export class NamespaceWatch {
  readonly #deps: Dependencies;
  readonly #wakeUp: Condition;
  /**
   * The subscribed topics, and every topic that this consumer has ever been assigned through a pattern. None is removed, because a topic
   * that is no longer assigned here may only have moved to another member of the group.
   */
  readonly #topics: Set<string>;
  /** The deduplicator's check for other groups. It is `null` after `close`, and if the deduplicator has no such check. */
  #watch: GroupWatch | null;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#wakeUp = new Condition(deps.runtime);
    this.#topics = new Set(deps.topics);
    this.#watch = watchOf(deps);
  }

  async run(): Promise<void> {
    let checking: Promise<void> | null = null;
    while (this.#watch !== null) {
      await this.#wakeUp.wait(checkEveryMs);
      checking ??= this.#check().finally(() => {
        checking = null;
      });
    }
    if (checking !== null) await within(closeWaitMs, checking, this.#deps.runtime);
  }

  close(): void {
    this.#watch?.close();
    this.#watch = null;
    this.#deps.errors.forget(namespaceSource);
    this.#wakeUp.notify();
  }

  async #check(): Promise<void> {
    const topics = this.#mainTopics();
    const refusal = await this.#watch?.register(topics.filter((topic) => isHandled(this.#deps, topic)));
    if (this.#watch === null) return;
    if (refusal) {
      this.#deps.stayOut(refusal);
      return this.close();
    }
    const error = await this.#watch.check(topics);
    if (this.#watch === null) return;
    if (error === null) this.#deps.errors.ended(namespaceSource);
    else this.#deps.errors.failed(namespaceSource, error);
  }

  #mainTopics(): string[] {
    for (const { topic } of this.#deps.partitions.values()) this.#topics.add(topic);
    return [...this.#topics].filter((topic) => !this.#deps.delays.some((delay) => delay.topic === topic));
  }
}
