/**
 * Keeps a consumer out of its group unless the group and the deduplicator's store belong together. With another store, the consumer would
 * take part of the group's events to the wrong database, or take empty tables for an old backup and repeat every effect.
 *
 * Each commit names the store's ID. The consumer compares that before it joins, so that it takes no partition from the right members.
 * It confirms the ID at each assignment, before it rewinds, and every few seconds. If the ID has changed, it leaves the group and begins
 * again. A refused consumer keeps checking, so it joins by itself after `sendonce adopt`. `new-group.ts` has the check of a new group.
 *
 * @limit Postgres: A physical snapshot or branch of the database looks like a standby, so a consumer on it may join the original's group.
 * Give each environment its own Kafka cluster or its own `groupId`.
 */
import { ConfigError, fieldOf, isLocalKafka, type StoreHome, type StoreOwners, within } from '@sendonce/foundation';
import { ClusterView } from '../cluster/cluster-view.ts';
import { matchingTopics } from '../cluster/matching-topics.ts';
import { Coordinator } from '../group/coordinator.ts';
import type { ResolvedOptions } from '../options.ts';
import { committedOffsets, type GroupOffset } from '../partition/start-offsets.ts';
import { Condition } from '../time/condition.ts';
import { foreignCommits, recommit, storeMismatch } from './group-store.ts';
import { NewGroup, renewEveryMs } from './new-group.ts';
import { ReadTopics } from './read-topics.ts';
import { askStore, storeTimeoutMs } from './store-request.ts';

/** How long a start waits for a server's response before it leaves the check to the running consumer. */
const startWaitMs = 5_000;

export function isRefusal(error: unknown): boolean {
  return error instanceof ConfigError || fieldOf(error, 'code') === 'STORE_MISMATCH';
}

export class JoinCheck {
  /** Called when a consumer that had passed the check finds another store, and so must leave its group. */
  onFailed: () => void = () => {};
  readonly readTopics: ReadTopics;
  readonly #options: ResolvedOptions;
  readonly #owners: StoreOwners;
  readonly #coordinator: Coordinator;
  readonly #newGroup: NewGroup;
  readonly #closing: Condition;
  #state: 'starting' | 'passed' | 'failed' = 'starting';
  #home: StoreHome | null = null;
  #checking: Promise<void> | null = null;
  #failures = 0;
  /** How often a check has paused to wait for another group. */
  #pauses = 0;
  #isClosed = false;

  /** Returns `null` if the consumer's store, if any, does not know its groups. */
  static of(options: ResolvedOptions, runsBeside: (groupId: string) => boolean): JoinCheck | null {
    const owners = options.dedup?.owners;
    return owners === undefined ? null : new JoinCheck(options, owners, runsBeside);
  }

  private constructor(options: ResolvedOptions, owners: StoreOwners, runsBeside: (groupId: string) => boolean) {
    const { transport, groupId, runtime, requestTimeoutMs } = options;
    this.#options = options;
    this.#owners = owners;
    this.readTopics = new ReadTopics(groupId, owners);
    this.#coordinator = new Coordinator(transport, groupId, runtime, requestTimeoutMs);
    this.#closing = new Condition(runtime);
    const sleep = (ms: number): Promise<void> => {
      this.#pauses++;
      return this.#closing.wait(ms);
    };
    this.#newGroup = new NewGroup({ ...options, owners, sleep, runsBeside, ask: (request) => this.#ask(request) });
  }

  get mayJoin(): boolean {
    return this.#state === 'passed';
  }

  /** The ID of the deduplicator's store, which the consumer writes into its commits. `null` for a store without one. */
  get storeId(): string | null {
    return this.#home?.id ?? null;
  }

  /** The first check. Rejects if the consumer's store and group do not belong together, but resolves if an outage hides that. */
  async checkAtStart(): Promise<void> {
    const checking = this.check().catch((error: unknown) => {
      if (isRefusal(error)) throw error;
    });
    for (let pauses = -1; pauses < this.#pauses;) {
      pauses = this.#pauses;
      if (await within(startWaitMs, checking, this.#options.runtime)) return;
    }
  }

  /** Resolves when the consumer may join, or is closed. Rejects with the refusal, or with what has prevented the check. */
  check(): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    this.#checking ??= Promise.race([this.#check(), this.#closing.wait()]).finally(() => {
      this.#checking = null;
      this.#failures = this.mayJoin ? 0 : this.#failures + 1;
    });
    return this.#checking;
  }

  /**
   * Confirms that the store is still the one with which the consumer passed the check, and that these commits name no other. Call it after
   * reading the offsets that are to be trusted.
   * @throws if that is not so, or the store cannot be read.
   */
  async confirm(commits: Iterable<GroupOffset> = []): Promise<void> {
    const own = this.#home;
    const found = (await this.#owners.readHome?.()) ?? own;
    const isSame = (own === null || found?.id === own.id) && !found?.isCopy;
    if (this.mayJoin && isSame && foreignCommits(found, commits).length === 0) {
      this.#home = found;
      return;
    }
    if (this.mayJoin) {
      this.#state = 'failed';
      this.onFailed();
    }
    throw new Error("it does not have the tables that the group's commits name");
  }

  /**
   * Repeats the periodic requests until `close`. They run one at a time, and between the consumer's other ones, so that an idle consumer
   * needs one connection. Their errors are ignored, since the events that wait for the store report its outage.
   */
  async run(): Promise<void> {
    const requests = [() => this.confirm(), () => this.#newGroup.renew(), () => this.readTopics.store()];
    let isPending = false;
    const send = async (): Promise<void> => {
      isPending = true;
      for (const request of requests) if (!this.#isClosed) await request().catch(() => {});
      isPending = false;
    };
    for (let pauseMs = renewEveryMs / 2; !this.#isClosed; pauseMs = renewEveryMs) {
      await this.#closing.wait(pauseMs);
      if (this.mayJoin && !isPending) void send();
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#newGroup.close();
    this.#closing.notify();
  }

  async #check(): Promise<void> {
    const { transport, topics: named, patterns, onFailure } = this.#options;
    const matched = (await matchingTopics(transport, patterns)).filter((topic) => topic !== onFailure.deadLetterTopic);
    const topics = [...new Set([...named, ...matched])];
    const cluster = new ClusterView(transport, topics);
    await cluster.refresh();
    const { home, hasCommits } = await this.#checkStore(cluster);
    if (!hasCommits && this.#state === 'starting') {
      const existing = topics.filter((topic) => !cluster.isMissing(topic));
      const identified = existing.map((topic) => ({ topic, topicId: cluster.topicIdOf(topic) ?? null }));
      await this.#newGroup.check(cluster.clusterId, identified);
    }
    this.#home = home;
    this.#state = 'passed';
  }

  /**
   * `originalId` is the ID that the tables had when this check found them to be a copy.
   * @throws {SendonceError} `STORE_MISMATCH`
   */
  async #checkStore(
    cluster: ClusterView,
    originalId: string | null = null,
    isRepeat = false,
  ): Promise<{ home: StoreHome | null; hasCommits: boolean }> {
    const { groupId } = this.#options;
    const { readHome, renewHome } = this.#owners;
    const group = { coordinator: this.#coordinator, groupId, cluster };
    const [commits, home] = await Promise.all([committedOffsets(group, 'all'), readHome ? this.#ask(readHome) : null]);
    const foreign = foreignCommits(home, commits.values()).filter(({ topic }) => cluster.isSubscribed(topic));
    if (home !== null && foreign.length > 0) {
      // A developer may reset the database and keep Kafka. No other deployment is harmed, unless the group has members.
      const mayAdopt = this.#state === 'starting' && isLocalKafka(cluster);
      if (!(mayAdopt && (await recommit(group, foreign, home.id, originalId ?? home.id)))) {
        // The group's member may be another instance of this service, which has just adopted the commits, so the check is repeated once.
        if (mayAdopt && !isRepeat) return this.#checkStore(cluster, originalId, true);
        throw storeMismatch(groupId, home, foreign[0]!, mayAdopt);
      }
    }
    if (!home?.isCopy) return { home, hasCommits: commits.size > 0 };
    await this.#ask(() => renewHome!(home.id));
    return this.#checkStore(cluster, home.id);
  }

  #ask<T>(request: () => Promise<T>): Promise<T> {
    return askStore(request, storeTimeoutMs(this.#failures), this.#options.runtime);
  }
}
