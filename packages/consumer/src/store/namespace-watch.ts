import { within } from '@sendonce/kafka-protocol/common';
import type { DedupGroupWatch } from '../model/deduplicator.ts';
import type { Parts } from '../partition/parts.ts';
import { Condition } from '../time/condition.ts';

const checkEveryMs = 5_000;
/** The application may close its database right after the consumer, so a running check gets this long to end. */
const closeWaitMs = 1_000;
/** Public, as `place` in events. */
const namespaceSource = 'the deduplication namespace';

/** Reports it as an ongoing error while another group uses the deduplicator's namespace. */
export class NamespaceWatch {
  readonly #parts: Parts;
  readonly #wakeUp: Condition;
  /** Includes every match of a pattern that has been assigned, since its partitions move between the members. */
  readonly #topics: Set<string>;
  /** `null` once closed, and for a deduplicator that does not check. */
  #watch: DedupGroupWatch | null;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#wakeUp = new Condition(parts.runtime);
    this.#topics = new Set(parts.topics);
    this.#watch = parts.dedup?.watchGroup?.(parts.groupId, this.#mainTopics()) ?? null;
  }

  async run(): Promise<void> {
    let checking: Promise<void> | null = null;
    while (this.#watch !== null) {
      await this.#wakeUp.wait(checkEveryMs);
      checking ??= this.#check().finally(() => {
        checking = null;
      });
    }
    if (checking !== null) await within(closeWaitMs, checking, this.#parts.runtime);
  }

  /** To be called for a message that was skipped as a duplicate. */
  skipped(): void {
    const error = this.#watch?.checkProcess() ?? null;
    if (error !== null) this.#parts.errors.failed(namespaceSource, error);
  }

  close(): void {
    this.#watch?.close();
    this.#watch = null;
    this.#parts.errors.forget(namespaceSource);
    this.#wakeUp.notify();
  }

  async #check(): Promise<void> {
    const error = await this.#watch?.check(this.#mainTopics()).catch(() => undefined);
    if (this.#watch === null || error === undefined) return;
    if (error === null) this.#parts.errors.ended(namespaceSource);
    else this.#parts.errors.failed(namespaceSource, error);
  }

  #mainTopics(): string[] {
    for (const { topic } of this.#parts.partitions.values()) this.#topics.add(topic);
    return [...this.#topics].filter((topic) => !this.#parts.delays.some((delay) => delay.topic === topic));
  }
}
