import { onlyOnce, type Runtime, sharedByCopies } from '@sendonce/foundation';
import { DedupError, StoreSetupError } from '../model/errors.ts';
import { reasonWithCodesOf, warn } from '../model/logger.ts';
import type { Announcement, DedupStore } from '../model/store.ts';
import { withStoreTimeout } from '../model/store-timeout.ts';
import type { Settings } from '../options.ts';
import { Activity } from './activity.ts';
import { findRunningRival, type Rival } from './start-check.ts';

// Detects two consumer groups that use the same namespace. Each group would take the other's keys for its own, and silently skip those
// events as duplicates. The keys cannot reveal this, because they do not record a group, and a renamed group is meant to inherit them.
//
// 1. Every five seconds, each consumer announces its group, topics and key scope in the store, and reads the other announcements.
// 2. It keeps those of other groups that can claim the same keys (see `competes`).
// 3. It reports such a group once that group has renewed its announcement twice, which shows that it is still running (see activity.ts).
//
// Before a consumer starts, the same announcements can get it refused (see start-check.ts). If the two groups come to
// meet only later, one of them stops (see `mustYield`). It does not resume when the other is down, since it would then skip its backlog.
//
// Consumers that use the same store object also find each other in memory, which works even if the store has no `announce` method.

/**
 * Detects another consumer group that uses the same namespace at the same time, which makes each group skip the events that the other has
 * handled. `check` and `checkProcess` return an error with the code `SHARED_NAMESPACE` while there is such a group, and otherwise `null`.
 */
export interface GroupWatch {
  /**
   * Announces this consumer and looks for other groups, in one store request. Call this every five seconds with the topics that the
   * consumer reads, except retry topics. `handledTopics` leaves out those whose records it may only pass over. It never rejects.
   */
  check(topics: readonly string[], handledTopics?: readonly string[]): Promise<Error | null>;
  /** Set once `check` has found a running group beside which this one must stop, until it is restarted. */
  readonly refusal: Error | null;
  /**
   * Looks for another group that uses the same store object, without a store request. Call this after a duplicate, so that such a group is
   * reported at once.
   */
  checkProcess(): Error | null;
  /** The store, by which consumers of one process see that they have the same keys. */
  readonly store: object;
  /** Adds to what the consumer announces. Without this call, it neither is refused nor gets another group refused. */
  declare(traits: ConsumerTraits): void;
  /**
   * Rejects with `SHARED_NAMESPACE` if another group is running on one of the topics, and neither may be taking over. If such a group has
   * just stopped, finding that out takes up to 20 seconds. `matchedTopics` are further topics, which the consumer reads because of a pattern.
   */
  checkStart(runtime: Runtime, matchedTopics?: readonly string[]): Promise<void>;
  /** Ends the watch. Call this when the consumer stops. */
  close(): void;
}

export interface ConsumerTraits {
  /** Whether the group may be taking over another one's job, as in a rename. */
  readonly mayTakeOver: boolean;
  /** Set while the consumer may still be refused, and once it has been. */
  readonly isStarting?: true;
}

/**
 * What a consumer announces about itself in the store, as JSON. Other releases read it, so fields may be added but never changed or
 * removed.
 */
interface AnnouncedConsumer extends Partial<ConsumerTraits> {
  readonly groupId: string;
  readonly topics: readonly string[];
  readonly scope: string;
}

export interface GroupWatchContext {
  readonly store: DedupStore;
  readonly settings: Settings;
  /** Opens the store, then runs the request. Resolves to `undefined` without running it if opening fails or the deduplicator is closed. */
  whenOpen<T>(request: () => Promise<T>): Promise<T | undefined>;
}

const keepMs = 60_000;
/**
 * The number of consecutive failed announcements, a minute's worth, after which a warning is logged. Failing messages already report a
 * store outage, so a brief one needs no second warning.
 */
const failuresBeforeWarning = 12;

/**
 * The open {@link GroupWatch} objects of this process, by store object. This map lets consumers in one process detect each other even if
 * the store has no `announce` method.
 */
const watchesOfStore = new WeakMap<DedupStore, Set<StoreGroupWatch>>();
/** The groups that this process has stopped, by namespace and ID. Tests with a group each need not wait for each other's announcements. */
const stoppedHere = sharedByCopies('stopped groups', new Set<string>());

export class StoreGroupWatch implements GroupWatch {
  refusal: DedupError | null = null;
  readonly #context: GroupWatchContext;
  readonly #watches: Set<StoreGroupWatch>;
  readonly #closesLate: boolean;
  readonly #inProcess = new Activity();
  readonly #inStore = new Activity();
  /** The groups to which this one must yield. */
  readonly #preferred = new Activity();
  #consumer: AnnouncedConsumer;
  #checks = 0;
  #failures = 0;
  readonly #warnOnce = onlyOnce(warn);
  #error: DedupError | null = null;

  /**
   * `checkProcess` normally takes an open watch as proof that its group is running. But the watch of a KafkaJS consumer can stay open for a
   * while after that consumer has stopped. Such a watch sets `closesLate`, so that other consumers ignore it in that check.
   */
  constructor(context: GroupWatchContext, groupId: string, topics: readonly string[], closesLate: boolean) {
    this.#context = context;
    this.#consumer = { groupId, topics, scope: context.settings.scope.scope };
    this.#closesLate = closesLate;
    this.#watches = watchesOfStore.get(context.store) ?? new Set();
    watchesOfStore.set(context.store, this.#watches.add(this));
    stoppedHere.delete(this.#nameOf(groupId));
  }

  get store(): object {
    return this.#context.store;
  }

  declare(traits: ConsumerTraits): void {
    this.#consumer = { ...this.#consumer, ...traits };
  }

  async checkStart(runtime: Runtime, matchedTopics: readonly string[] = []): Promise<void> {
    const { store, settings } = this.#context;
    const { groupId, mayTakeOver, topics } = this.#consumer;
    if (mayTakeOver !== false) return;
    this.#consumer = { ...this.#consumer, topics: [...new Set([...topics, ...matchedTopics])] };
    // A group whose namespace has its own name, as the client's do by default, is not the one at fault. Its start costs no request.
    const asksStore = store.announce !== undefined && settings.namespace !== groupId;
    const inProcess = this.#otherGroupsInProcess().map((other) => other.#consumer);
    const rival =
      inProcess.find((other) => areRivals(this.#consumer, other))?.groupId ??
      (asksStore ? await findRunningRival(groupId, () => this.#announcedRivals(), runtime) : null);
    if (rival !== null) throw this.#refusalBeside(rival);
  }

  #refusalBeside(rival: string, lead = ''): DedupError {
    const { groupId } = this.#consumer;
    return new DedupError(
      `${lead}Group "${rival}" is running with the deduplication namespace "${this.#context.settings.namespace}" and a topic of group "${groupId}", so each would skip the events that the other has handled. Give "${groupId}" its own namespace. If it replaces "${rival}", set from to a Date, as in "Rename a group" in the manual. If only one of them is to handle each event, set allowSharedNamespace.`,
      { code: 'SHARED_NAMESPACE' },
    );
  }

  async check(topics: readonly string[], handledTopics: readonly string[] = []): Promise<Error | null> {
    this.#consumer = { ...this.#consumer, topics: [...new Set(topics)].sort() };
    // `Activity` regards a group as running while the time of its last announcement keeps changing. Consumers that are found in memory have
    // no such time, so the total number of checks that their group has made takes its place.
    this.#checks++;
    const checks = new Map<string, number>();
    for (const other of this.#otherGroupsInProcess()) {
      const { groupId } = other.#consumer;
      checks.set(groupId, (checks.get(groupId) ?? 0) + other.#checks);
    }
    this.#inProcess.update(checks);
    const announced = await this.#context.whenOpen(() => this.#announce());
    if (announced !== undefined) {
      this.#inStore.update(latestByGroup(announced, (other) => competes(this.#consumer, other)));
      this.#yieldIfDue(announced, handledTopics);
    }
    return this.#report();
  }

  #yieldIfDue(announced: readonly Announcement[], topics: readonly string[]): void {
    const { mayTakeOver, ...own } = this.#consumer;
    if (mayTakeOver !== false) return;
    const { namespace } = this.#context.settings;
    this.#preferred.update(latestByGroup(announced, (other) => mustYield({ ...own, topics }, other, namespace)));
    const [rival] = this.#preferred.running;
    if (rival === undefined) return;
    const lead = `Group "${own.groupId}" has stopped until it is restarted. It may have skipped events: see "Two groups share a namespace" in the runbook. `;
    this.refusal = this.#refusalBeside(rival, lead);
    // Without `mayTakeOver`, it neither holds up the other group's next start nor gets it refused.
    this.#consumer = { ...own, isStarting: true };
  }

  checkProcess(): Error | null {
    if (this.#error !== null || this.#watches.size === 1) return this.#error;
    const other = this.#otherGroupsInProcess().find((each) => !each.#closesLate);
    if (other === undefined) return null;
    this.#inProcess.confirm(other.#consumer.groupId, other.#checks);
    return this.#report();
  }

  close(): void {
    this.#watches.delete(this);
    stoppedHere.add(this.#nameOf(this.#consumer.groupId));
  }

  #nameOf(groupId: string): string {
    return `${this.#context.settings.namespace}\0${groupId}`;
  }

  async #announcedRivals(): Promise<Rival[]> {
    const announced = (await this.#context.whenOpen(() => this.#announce())) ?? [];
    return announced.flatMap(({ entry, atMs }) => {
      const other = parseAnnouncement(entry);
      if (other === null || !areRivals(this.#consumer, other) || stoppedHere.has(this.#nameOf(other.groupId)))
        return [];
      return { groupId: other.groupId, isStarting: other.isStarting === true, atMs };
    });
  }

  #otherGroupsInProcess(): StoreGroupWatch[] {
    const { namespace } = this.#context.settings;
    return [...this.#watches].filter(
      (other) => other.#context.settings.namespace === namespace && competes(this.#consumer, other.#consumer),
    );
  }

  async #announce(): Promise<readonly Announcement[] | undefined> {
    const { store, settings } = this.#context;
    const { namespace, storeTimeoutMs } = settings;
    try {
      const request = store.announce?.(namespace, JSON.stringify(this.#consumer), keepMs);
      const announced =
        request && (await withStoreTimeout(store, request, storeTimeoutMs, 'announcing the consumer group'));
      this.#failures = 0;
      return announced;
    } catch (err) {
      const isLasting = ++this.#failures >= failuresBeforeWarning || err instanceof StoreSetupError;
      if (!isLasting || this.#consumer.isStarting) return undefined;
      const what = `${namespace}: cannot check whether a consumer group in another process uses this namespace too: ${reasonWithCodesOf(err)}`;
      this.#warnOnce(settings, 'SENDONCE_NAMESPACE_UNCHECKED', what, { err });
      return undefined;
    }
  }

  #report(): Error | null {
    const [other] = [...this.#inProcess.running, ...this.#inStore.running].sort();
    const names = (...each: string[]): string => each.map((name) => JSON.stringify(name)).join(' and ');
    this.#error =
      other === undefined
        ? null
        : new DedupError(
            `The consumer groups ${names(this.#consumer.groupId, other)} both use the deduplication namespace ${names(this.#context.settings.namespace)}, so each skips the events that the other has handled. While you rename a group or move a topic to another group, that is intended: keep the namespace, and finish the deploy. If the groups do different jobs, give each a new namespace, since one that keeps this namespace goes on skipping. If they are meant to share their keys for good, set allowSharedNamespace.`,
            { code: 'SHARED_NAMESPACE' },
          );
    return this.#error;
  }
}

/**
 * Whether two consumers are in different groups and can claim each other's keys. Only the topics that they actually read are compared, not
 * their `originalTopics`. A consumer of a dead-letter topic shares the original topic's keys on purpose, and must not be reported for that.
 */
function competes(one: AnnouncedConsumer, other: AnnouncedConsumer): boolean {
  if (one.groupId === other.groupId || other.isStarting) return false;
  if (one.scope === 'namespace' && other.scope === 'namespace') return true;
  return haveCommonTopic(one, other);
}

/**
 * Whether the consumers would certainly skip each other's events, and the other one has said that it takes over from nobody. Groups with
 * different topics and `scope: 'namespace'` may be the halves of a split group, so they are only reported.
 */
function areRivals(one: AnnouncedConsumer, other: AnnouncedConsumer): boolean {
  return one.groupId !== other.groupId && other.mayTakeOver === false && haveCommonTopic(one, other);
}

/**
 * Whether `one` stops beside a running rival. Exactly one of two groups does: never the one that has the namespace's name, and otherwise
 * the one whose ID sorts later.
 */
function mustYield(one: AnnouncedConsumer, other: AnnouncedConsumer, namespace: string): boolean {
  if (other.isStarting || !areRivals(one, other) || one.groupId === namespace) return false;
  return other.groupId === namespace || other.groupId < one.groupId;
}

/** Maps each group that `counts` to the time of its last announcement. */
function latestByGroup(
  announced: readonly Announcement[],
  counts: (other: AnnouncedConsumer) => boolean,
): ReadonlyMap<string, number> {
  const latest = new Map<string, number>();
  for (const { entry, atMs } of announced) {
    const other = parseAnnouncement(entry);
    if (other !== null && counts(other)) latest.set(other.groupId, Math.max(atMs, latest.get(other.groupId) ?? atMs));
  }
  return latest;
}

function haveCommonTopic(one: AnnouncedConsumer, other: AnnouncedConsumer): boolean {
  return one.topics.some((topic) => other.topics.includes(topic));
}

function parseAnnouncement(entry: string): AnnouncedConsumer | null {
  try {
    const consumer = JSON.parse(entry) as AnnouncedConsumer;
    return typeof consumer.groupId === 'string' && Array.isArray(consumer.topics) ? consumer : null;
  } catch {
    return null;
  }
}
