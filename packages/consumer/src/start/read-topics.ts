import type { IdentifiedTopic, StoreOwners } from '@sendonce/foundation';

/** Tells a store that cannot search its offsets which topics a group reads, so that a new group finds this one (see `new-group.ts`). */
export class ReadTopics {
  readonly #groupId: string;
  readonly #owners: StoreOwners;
  readonly #topics = new Map<string, IdentifiedTopic>();
  readonly #stored = new Set<string>();

  constructor(groupId: string, owners: StoreOwners) {
    this.#groupId = groupId;
    this.#owners = owners;
  }

  add(topics: readonly IdentifiedTopic[]): void {
    for (const each of topics) this.#topics.set(`${each.topic} ${each.topicId}`, each);
    void this.store().catch(() => {});
  }

  /** Sends the topics that the store has yet to confirm. */
  async store(): Promise<void> {
    const due = new Map([...this.#topics].filter(([key]) => !this.#stored.has(key)));
    if (due.size > 0) await this.#owners.addReader?.(this.#groupId, [...due.values()]);
    for (const key of due.keys()) this.#stored.add(key);
  }
}
