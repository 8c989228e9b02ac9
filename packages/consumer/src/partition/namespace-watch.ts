import type { Runtime } from '@sendonce/producer-core/transport';
import type { DedupGroupWatch, MessageDeduplicator } from '../model/deduplicator.ts';
import type { RetryTopic } from '../model/retry-topic.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import { Condition } from '../time/condition.ts';
import { within } from '../time/within.ts';
import type { Partition } from './partition.ts';

const checkEveryMs = 5_000;
/** The application may close its database right after the consumer, so a running check gets this long to end. */
const closeWaitMs = 1_000;
/** Public, as `place` in events. */
const namespacePlace = 'the deduplication namespace';

export interface NamespaceWatchOptions {
  readonly groupId: string;
  readonly topics: readonly string[];
  readonly delays: readonly RetryTopic[];
  readonly dedup: MessageDeduplicator<object, object> | undefined;
  readonly runtime: Runtime;
}

/** Reports it as an ongoing error while another group uses the deduplicator's namespace. */
export class NamespaceWatch {
  readonly #options: NamespaceWatchOptions;
  readonly #partitions: ReadonlyMap<string, Partition>;
  readonly #errors: OngoingErrors;
  readonly #wakeUp: Condition;
  /** Includes every match of a pattern that has been assigned, since its partitions move between the members. */
  readonly #topics: Set<string>;
  /** `null` once closed, and for a deduplicator that does not check. */
  #watch: DedupGroupWatch | null;

  constructor(options: NamespaceWatchOptions, partitions: ReadonlyMap<string, Partition>, errors: OngoingErrors) {
    this.#options = options;
    this.#partitions = partitions;
    this.#errors = errors;
    this.#wakeUp = new Condition(options.runtime);
    this.#topics = new Set(options.topics);
    this.#watch = options.dedup?.watchGroup?.(options.groupId, this.#mainTopics()) ?? null;
  }

  async run(): Promise<void> {
    let checking: Promise<void> | null = null;
    while (this.#watch !== null) {
      await this.#wakeUp.wait(checkEveryMs);
      checking ??= this.#check().finally(() => {
        checking = null;
      });
    }
    if (checking !== null) await within(closeWaitMs, checking, this.#options.runtime);
  }

  /** To be called for a message that was skipped as a duplicate. */
  skipped(): void {
    const error = this.#watch?.checkProcess() ?? null;
    if (error !== null) this.#errors.failed(namespacePlace, error);
  }

  close(): void {
    this.#watch?.close();
    this.#watch = null;
    this.#errors.forget(namespacePlace);
    this.#wakeUp.notify();
  }

  async #check(): Promise<void> {
    const error = await this.#watch?.check(this.#mainTopics()).catch(() => undefined);
    if (this.#watch === null || error === undefined) return;
    if (error === null) this.#errors.ended(namespacePlace);
    else this.#errors.failed(namespacePlace, error);
  }

  #mainTopics(): string[] {
    for (const { topic } of this.#partitions.values()) this.#topics.add(topic);
    return [...this.#topics].filter((topic) => !this.#options.delays.some((delay) => delay.topic === topic));
  }
}
