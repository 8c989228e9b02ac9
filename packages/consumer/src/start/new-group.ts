/**
 * A renamed group looks like a new job: it has no offsets and no idempotency keys, and would handle every event again. So where another
 * group has read its topic with the same store, a new group must say `from`.
 *
 * Groups that are deployed together are exempt, although one of them is first. The store counts a group as new for ten minutes, also
 * across its restarts, and its consumers announce themselves meanwhile. Another one takes it for running once it has seen the announcement renewed, so no clocks are compared.
 */
import { ConfigError } from '@sendonce/foundation';
import type { IdentifiedTopic, StoreOwners } from '../model/store-owners.ts';

export const renewEveryMs = 5_000;
const pollMs = 500;
/** The polls outlast two renewals. */
const polls = 24;

interface Dependencies {
  readonly groupId: string;
  readonly isFromGiven: boolean;
  readonly owners: StoreOwners;
  ask<T>(request: () => Promise<T>): Promise<T>;
  sleep(ms: number): Promise<void>;
}

/** The groups that run as new in this process, each with its cluster's ID. They need not be waited for. */
const inProcess = new Map<NewGroup, string | undefined>();

export class NewGroup {
  readonly #deps: Dependencies;
  /** Set while the group is new, or may be. */
  #new: { readonly clusterId: string | undefined } | null = null;
  #isClosed = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /**
   * Checks a group that has no commits.
   * @throws {ConfigError} if it must say `from`.
   */
  async check(clusterId: string | undefined, topics: readonly IdentifiedTopic[]): Promise<void> {
    const { groupId, isFromGiven, owners, ask } = this.#deps;
    const readers = await ask(() => owners.readers(groupId, topics));
    if (readers.includes(groupId)) return this.resume(clusterId);
    // Whoever finds this group's offsets must also find its announcement, so that comes first.
    const announced = await ask(() => owners.announceNew(groupId, true));
    const others = isFromGiven ? [] : readers.filter((reader) => !NewGroup.#runsHere(reader, clusterId));
    const older =
      others.find((reader) => !announced.has(reader)) ?? (await this.#findStopped(others, announced, clusterId));
    if (older !== undefined) throw mustSayFrom(groupId, older);
    this.#new = { clusterId };
    if (!this.#isClosed) inProcess.set(this, clusterId);
  }

  /** Finds out, in the background, whether a group that has offsets is still new. Its process may have ended before it had started the others. */
  resume(clusterId: string | undefined): void {
    this.#new = { clusterId };
    this.renew().catch(() => {});
  }

  /** Renews the announcement, if the group is still new. */
  async renew(): Promise<void> {
    const { groupId, owners } = this.#deps;
    if (this.#new === null) return;
    if (!(await owners.announceNew(groupId)).has(groupId)) this.#new = null;
    if (this.#new === null || this.#isClosed) inProcess.delete(this);
    else inProcess.set(this, this.#new.clusterId);
  }

  close(): void {
    this.#isClosed = true;
    inProcess.delete(this);
  }

  static #runsHere(groupId: string, clusterId: string | undefined): boolean {
    return [...inProcess].some(([other, cluster]) => cluster === clusterId && other.#deps.groupId === groupId);
  }

  /** Waits for the groups to renew the announcements in `first`, and returns one that does not. */
  async #findStopped(
    groups: readonly string[],
    first: ReadonlyMap<string, number>,
    clusterId: string | undefined,
  ): Promise<string | undefined> {
    const { groupId, owners, ask, sleep } = this.#deps;
    let silent = groups;
    for (let poll = 0; poll < polls && silent.length > 0; poll++) {
      await sleep(pollMs);
      if (this.#isClosed) break;
      const now = await ask(() => owners.announceNew(groupId));
      const hasRenewed = (group: string): boolean => now.has(group) && now.get(group) !== first.get(group);
      silent = silent.filter((group) => !hasRenewed(group) && !NewGroup.#runsHere(group, clusterId));
    }
    return silent[0];
  }
}

function mustSayFrom(groupId: string, older: string): ConfigError {
  return new ConfigError(
    `Group "${groupId}" is new, and group "${older}" has read its topic with the same store of idempotency keys. If you have renamed that group, every event would take effect again: follow "Rename a group" in the manual. If this is another job, set from: 'earliest' to handle the topic's history, or a Date or 'latest' to leave it out.`,
    ['from'],
  );
}
