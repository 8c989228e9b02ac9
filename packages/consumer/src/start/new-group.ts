/**
 * A renamed group looks like a new job: it has no offsets and no idempotency keys, and would handle every event again. So where another
 * group has read its topic with the same store, a new group must say `from`.
 *
 * Two new groups that are deployed together need no `from`, although one of them reads the topic first. So for ten minutes after a group's
 * first start, the consumer that started it keeps announcing itself in the store. The second group may start once it has seen that
 * announcement renewed, so no clocks are compared. If the first group has restarted meanwhile, nothing renews it. The second is then let in
 * only if one client runs both groups, which never happens in a rename.
 */
import { ConfigError, type IdentifiedTopic, type StoreOwners } from '@sendonce/foundation';

export const renewEveryMs = 5_000;
const pollMs = 500;
/** How often a new group looks for another's renewed announcement. That takes 12 seconds, in which a running group renews it twice. */
const polls = 24;

interface Dependencies {
  readonly groupId: string;
  readonly isFromGiven: boolean;
  readonly owners: StoreOwners;
  ask<T>(request: () => Promise<T>): Promise<T>;
  sleep(ms: number): Promise<void>;
  /** Whether this consumer's client also runs that group. */
  runsBeside(groupId: string): boolean;
}

/** The groups that run as new in this process, each with its cluster's ID. They need not be waited for. */
const inProcess = new Map<NewGroup, string | undefined>();

export class NewGroup {
  readonly #deps: Dependencies;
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
    if (readers.includes(groupId)) return;
    // Whoever finds this group's offsets must also find its announcement, so that comes first.
    const announced = await ask(() => owners.announceNew(groupId, true));
    const runsHere = (group: string): boolean =>
      (announced.has(group) && this.#deps.runsBeside(group)) ||
      [...inProcess].some(([other, cluster]) => cluster === clusterId && other.#deps.groupId === group);
    const others = isFromGiven ? [] : readers.filter((reader) => !runsHere(reader));
    const older =
      others.find((reader) => !announced.has(reader)) ?? (await this.#findStopped(others, announced, runsHere));
    if (older !== undefined) throw mustSayFrom(groupId, older);
    if (!this.#isClosed) inProcess.set(this, clusterId);
  }

  /** Renews the announcement, if the group is still new. */
  async renew(): Promise<void> {
    const { groupId, owners } = this.#deps;
    if (inProcess.has(this) && !(await owners.announceNew(groupId)).has(groupId)) inProcess.delete(this);
  }

  close(): void {
    this.#isClosed = true;
    inProcess.delete(this);
  }

  /** Waits for the groups to renew the announcements in `first`, and returns one that does not. */
  async #findStopped(
    groups: readonly string[],
    first: ReadonlyMap<string, number>,
    runsHere: (groupId: string) => boolean,
  ): Promise<string | undefined> {
    const { groupId, owners, ask, sleep } = this.#deps;
    let silent = groups;
    for (let poll = 0; poll < polls && silent.length > 0; poll++) {
      await sleep(pollMs);
      if (this.#isClosed) break;
      const now = await ask(() => owners.announceNew(groupId));
      const hasRenewed = (group: string): boolean => now.has(group) && now.get(group) !== first.get(group);
      silent = silent.filter((group) => !hasRenewed(group) && !runsHere(group));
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
