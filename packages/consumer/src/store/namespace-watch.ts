import { within } from '@sendonce/foundation';
import { mayHoldCopies } from '../failure/matched-copies.ts';
import type { DedupGroupWatch } from '../model/deduplicator.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Partition } from '../partition/partition.ts';
import { Condition } from '../time/condition.ts';

const checkEveryMs = 5_000;
/** How long closing waits for a running check, since the application may close its database right after the consumer. */
const closeWaitMs = 1_000;
/** The name under which a shared namespace is reported as an ongoing error. The text is public: events report it as their `place`. */
const namespaceSource = 'the deduplication namespace';

interface Dependencies extends Pick<ResolvedOptions, 'groupId' | 'runtime' | 'topics' | 'delays' | 'dedup' | 'from'> {
  readonly errors: OngoingErrors;
  readonly partitions: ReadonlyMap<string, Partition>;
  /** Takes the consumer out of its group for good. */
  readonly stayOut: (refusal: Error) => void;
}

/** Whether the group may be taking over another group's topic, as after a rename. Such a group has a `Date` as its `from`. */
export const mayTakeOver = ({ from }: Pick<ResolvedOptions, 'from'>): boolean => from instanceof Date;

/** Whether a consumer certainly handles a topic's records. It may not if a pattern matched a topic named like a dead-letter or retry topic. */
export const isHandled = ({ topics }: Pick<ResolvedOptions, 'topics'>, topic: string): boolean =>
  topics.includes(topic) || !mayHoldCopies(topic);

/**
 * Checks periodically whether another consumer group uses the deduplicator's namespace, and reports an ongoing error while one does. It
 * stops the consumer if that would have been refused at its start.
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
  #watch: DedupGroupWatch | null;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#wakeUp = new Condition(deps.runtime);
    this.#topics = new Set(deps.topics);
    this.#watch = deps.dedup?.watchGroup?.(deps.groupId, this.#mainTopics()) ?? null;
    this.#watch?.declare?.({ mayTakeOver: mayTakeOver(deps) });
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

  /** Checks for another group in this process that uses the namespace. Call it whenever a message is skipped as a duplicate. */
  skipped(): void {
    const error = this.#watch?.checkProcess() ?? null;
    if (error !== null) this.#deps.errors.failed(namespaceSource, error);
  }

  close(): void {
    this.#watch?.close();
    this.#watch = null;
    this.#deps.errors.forget(namespaceSource);
    this.#wakeUp.notify();
  }

  async #check(): Promise<void> {
    const topics = this.#mainTopics();
    const handled = topics.filter((topic) => isHandled(this.#deps, topic));
    const error = await this.#watch?.check(topics, handled).catch(() => undefined);
    if (this.#watch === null || error === undefined) return;
    if (this.#watch.refusal) this.#deps.stayOut(this.#watch.refusal);
    if (error === null) this.#deps.errors.ended(namespaceSource);
    else this.#deps.errors.failed(namespaceSource, error);
  }

  #mainTopics(): string[] {
    for (const { topic } of this.#deps.partitions.values()) this.#topics.add(topic);
    return [...this.#topics].filter((topic) => !this.#deps.delays.some((delay) => delay.topic === topic));
  }
}
