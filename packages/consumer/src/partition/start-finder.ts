import { type ProtocolTransport, type Runtime, SendonceError } from '@sendonce/producer-core/transport';
import type { ClusterView } from '../cluster/cluster-view.ts';
import type { Incarnation } from '../cluster/incarnations.ts';
import type { Coordinator } from '../group/coordinator.ts';
import type { EffectOffset, MessageDeduplicator } from '../model/deduplicator.ts';
import type { RetryTopic } from '../model/retry-topic.ts';
import { nameOf } from '../model/topic-partition.ts';
import { sourceOf, startSource, topicSourceOf } from '../observe/error-sources.ts';
import { textOf } from '../observe/error-text.ts';
import type { Observer } from '../observe/observer.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import { allEnded } from '../time/all-ended.ts';
import { backoffMs } from '../time/backoff.ts';
import { Condition } from '../time/condition.ts';
import { within } from '../time/within.ts';
import { confirmTopics } from './confirm-topics.ts';
import { initialCountOf } from './initial-count.ts';
import type { Position } from './leader-epochs.ts';
import type { Partition } from './partition.ts';
import {
  type Creation,
  type InheritedState,
  inheritFrom,
  isOfGroup,
  namespaceTag,
  newReading,
  recordMoveBack,
} from './reading.ts';
import { committedOffsets, type GroupOffset, positionsAt, type StartPosition } from './start-offsets.ts';
import { lostFrom, storedStart } from './stored-start.ts';

export interface StartOptions {
  readonly groupId: string;
  readonly dedup: MessageDeduplicator<object, object> | undefined;
  readonly from: StartPosition;
  readonly delays: readonly RetryTopic[];
  readonly isolation: 'read_committed' | 'read_uncommitted';
  readonly onRemovedMessages: 'continue' | 'block' | 'go-on';
}

/**
 * Where a partition continues whose position is not in the log. Below it: retention removed records that nobody handled. Above it, or beyond
 * `truncatedAt`: the log was truncated, as by an unclean election, and the records from there on are new. `untagged` is the commit that it
 * started at, if that names no topic.
 */
function positionInLog(
  { handling: { handledTo }, fetching: { epochs, truncatedAt }, topicId }: Partition,
  earliest: Position,
  latest: Position,
  untagged: Position | undefined,
): Position {
  const wanted = truncatedAt ?? { offset: handledTo, leaderEpoch: epochs.before(handledTo) };
  if (wanted.offset < earliest.offset) return earliest;
  if (truncatedAt !== null || wanted.offset <= latest.offset) return wanted;
  // A log is truncated only by a new leader. For a position without a topic ID, nothing else shows that a shorter log is a recreated topic's.
  const withoutId = untagged?.offset === handledTo ? untagged : topicId === undefined ? wanted : null;
  return withoutId !== null && latest.leaderEpoch >= 0 && latest.leaderEpoch <= withoutId.leaderEpoch
    ? earliest
    : latest;
}

/**
 * The database stores no leader epoch. If the leader has changed since the group's commit, the log may have been truncated between that and the
 * stored `offset`, so the partition starts at the commit, and the stored keys suppress what was already handled.
 */
function verifiable(offset: number, committed: Position | undefined, end: Position): Position {
  if (committed === undefined) return { offset, leaderEpoch: -1 };
  const { leaderEpoch } = committed;
  const hasNewLeader = leaderEpoch >= 0 && leaderEpoch < end.leaderEpoch;
  return { offset: hasNewLeader ? Math.min(offset, committed.offset) : offset, leaderEpoch };
}

const graceMs = 5_000;
const longestPauseMs = 5_000;
/**
 * A slower leader may be frozen and already replaced. The timeout doubles with each retry, up to
 * the maximum.
 */
const initialTimeoutMs = 5_000;
const maxTimeoutMs = 30_000;

/**
 * Resolves start offsets: from the group's commit, the deduplicator's stored offset, or the `from`
 * option.
 */
export class StartFinder {
  readonly #transport: ProtocolTransport;
  readonly #coordinator: Coordinator;
  readonly #cluster: ClusterView;
  readonly #runtime: Runtime;
  readonly #observer: Observer;
  readonly #errors: OngoingErrors;
  readonly #options: StartOptions;
  readonly #partitions: ReadonlyMap<string, Partition>;
  readonly #wakeUp: Condition;
  readonly #reported = new WeakSet<Incarnation>();
  /** The commits of earlier releases and other clients that partitions started at. */
  readonly #untagged = new WeakMap<Partition, Position>();
  #isFinding = false;
  /** Partitions whose last lookup failed. */
  #failing: ReadonlySet<Partition> = new Set();
  #timeoutMs = initialTimeoutMs;
  #isClosed = false;

  constructor(
    transport: ProtocolTransport,
    coordinator: Coordinator,
    cluster: ClusterView,
    runtime: Runtime,
    observer: Observer,
    errors: OngoingErrors,
    options: StartOptions,
    partitions: ReadonlyMap<string, Partition>,
  ) {
    this.#transport = transport;
    this.#coordinator = coordinator;
    this.#cluster = cluster;
    this.#runtime = runtime;
    this.#observer = observer;
    this.#errors = errors;
    this.#options = options;
    this.#partitions = partitions;
    this.#wakeUp = new Condition(runtime);
  }

  /** Runs until every partition has started. */
  async locate(): Promise<void> {
    if (this.#isFinding) {
      if (this.#isAnyNew) this.#wakeUp.notify();
      return;
    }
    this.#isFinding = true;
    try {
      for (let failures = 0; ; ) {
        const starting = this.#starting;
        if (starting.length === 0 || this.#isClosed) break;
        this.#timeoutMs = Math.min(maxTimeoutMs, initialTimeoutMs * 2 ** failures);
        const error = await this.#find(starting);
        if (error === null) this.#errors.ended(startSource);
        else if (!this.#isClosed) this.#errors.failed(startSource, error, graceMs);
        this.#failing = new Set(starting.filter(({ state }) => state === 'starting'));
        failures = this.#failing.size > 0 ? failures + 1 : 0;
        if (failures > 0 && !this.#isAnyNew)
          await this.#wakeUp.wait(backoffMs(failures, longestPauseMs, this.#runtime));
        // Leaders may have moved.
        if (failures > 0) await this.#cluster.refresh().catch(() => {});
      }
    } finally {
      this.#isFinding = false;
      this.#failing = new Set();
    }
    this.#errors.ended(startSource);
  }

  /** Starts at an offset whose leader epoch is not known. */
  start(partition: Partition, offset: number): void {
    // Committed without it, a seek in a new group would make the topic's other partitions look added.
    if (partition.handling.handledTo < 0 && this.#maySkip(partition.topic))
      partition.commits.noteInitialCount(
        partition.commits.initialCount ?? this.#cluster.firstCountOf(partition.topic) ?? null,
      );
    this.#startAt(partition, { offset, leaderEpoch: -1 });
  }

  /** Also resolves the partition's ongoing error, which concerned the old position. */
  #startAt(partition: Partition, position: Position, stored: InheritedState | null = partition.commits.reading): void {
    if (this.#options.dedup?.commitsOffsets)
      partition.commits.beginReading(newReading(position.offset, stored, this.#runtime, partition.topicTag ?? ''));
    partition.startAt(position);
    this.#errors.ended(sourceOf(partition));
  }

  /** Reads a running partition again from `offset`, because the database has lost transactions and now has `stored`. */
  rewind(partition: Partition, offset: number, stored: EffectOffset | undefined): void {
    const reading = partition.commits.reading!;
    partition.restart();
    const position = { offset, leaderEpoch: partition.fetching.epochs.before(offset) };
    this.#startAt(partition, position, inheritFrom(reading, stored));
    this.#reportBehind(partition, reading.storedTo, stored, offset);
  }

  close(): void {
    this.#isClosed = true;
    this.#wakeUp.notify();
  }

  get #starting(): Partition[] {
    return [...this.#partitions.values()].filter(
      ({ state, awaitsAssignment }) => state === 'starting' && !awaitsAssignment,
    );
  }

  /** Whether a partition awaits its first lookup, which need not wait for the others' backoff. */
  get #isAnyNew(): boolean {
    return this.#starting.some((partition) => !this.#failing.has(partition));
  }

  /** Resolves with the first error, if any. Some partitions may have started regardless. */
  async #find(starting: readonly Partition[]): Promise<unknown> {
    const removed = starting.filter(({ handling }) => handling.handledTo >= 0);
    const fresh = starting.filter(({ handling }) => handling.handledTo < 0);
    const lookups = await Promise.allSettled([
      ...this.#ofEachLeader(removed, (led) => this.#goOn(led)),
      ...(fresh.length > 0 ? [this.#begin(fresh)] : []),
    ]);
    const failed = lookups.find((each) => each.status === 'rejected');
    if (failed !== undefined) return failed.reason;
    const unresolved = starting.filter((each) => each.state === 'starting' && !this.#hasOngoingError(each));
    if (unresolved.length === 0) return null;
    const names = unresolved.map(({ name }) => name).join(', ');
    return new SendonceError(`Cannot find the start offset of ${names}: no leader returned one.`, {
      code: 'OFFSETS_UNKNOWN',
      retriable: true,
    });
  }

  /**
   * One request per broker and topic, so that an unresponsive broker or unauthorized topic blocks
   * no other.
   */
  #ofEachLeader(
    partitions: readonly Partition[],
    find: (led: readonly Partition[]) => Promise<void>,
  ): readonly Promise<void>[] {
    const places = Map.groupBy(partitions, (each) => `${this.#cluster.leaderOf(each)} ${each.topic}`);
    return Array.from(places.values(), find);
  }

  #hasOngoingError(partition: Partition): boolean {
    return this.#errors.find(sourceOf(partition)) !== undefined;
  }

  async #begin(fresh: readonly Partition[]): Promise<void> {
    const { groupId } = this.#options;
    const committed = await committedOffsets(this.#coordinator, groupId, fresh, { cluster: this.#cluster });
    // A commit's tag cannot be checked until its topic is known.
    const partitions = fresh.filter(
      ({ name, incarnation }) => incarnation !== undefined || !committed.get(name)?.topicTag,
    );
    for (const partition of partitions) {
      const commit = committed.get(partition.name);
      partition.commits.noteInitialCount(partition.commits.initialCount ?? commit?.initialCount ?? null);
      if (commit?.topicTag === null) this.#untagged.set(partition, commit);
    }
    if (this.#options.dedup?.commitsOffsets) return this.#beginWithStore(partitions, committed);
    for (const partition of partitions) {
      const position = committed.get(partition.name);
      if (position === undefined || partition.state !== 'starting') continue;
      partition.commits.committed(position.offset);
      // It may be about to expire.
      partition.commits.renew();
      this.#startAt(partition, position);
    }
    await this.#beginUncommitted(partitions.filter(({ name }) => !committed.has(name)));
  }

  async #beginWithStore(partitions: readonly Partition[], committed: ReadonlyMap<string, GroupOffset>): Promise<void> {
    const offsets = await this.#storedOffsets(partitions);
    if (offsets === null) return;
    // With a stale topic ID, a deleted topic's offsets would be applied to the recreated one.
    await this.#cluster.refresh();
    const present = offsets.filter(({ topic, topicId }) => topicId === (this.#cluster.topicIdOf(topic) ?? null));
    const uncommitted = new Set(partitions.map(({ name }) => name).filter((name) => !committed.has(name)));
    for (const each of offsets) {
      const topicId = this.#cluster.topicIdOf(each.topic);
      const isOfDeletedTopic = topicId !== undefined && each.topicId !== null && each.topicId !== topicId;
      if (isOfDeletedTopic && uncommitted.has(nameOf(each)) && isOfGroup(each, this.#options.groupId))
        this.#cluster.noteRecreated(each.topic);
    }
    const stored = new Map(present.map((each) => [nameOf(each), each]));
    const begin = async (led: readonly Partition[]): Promise<void> => {
      const ends = await this.#positionsAt(led, 'latest');
      const unknown: Partition[] = [];
      for (const partition of led) {
        const end = ends.get(partition.name);
        if (end === undefined || partition.state !== 'starting') continue;
        const ofGroup = committed.get(partition.name);
        const ofStore = stored.get(partition.name);
        if (!this.#resume(partition, ofGroup, ofStore, end)) unknown.push(partition);
      }
      await this.#beginUncommitted(unknown);
    };
    await allEnded(this.#ofEachLeader(partitions, begin));
  }

  /**
   * Starts a partition from the group's and the database's offsets. False if neither gives a
   * position.
   */
  #resume(
    partition: Partition,
    ofGroup: GroupOffset | undefined,
    stored: EffectOffset | undefined,
    end: Position,
  ): boolean {
    const { groupId, dedup } = this.#options;
    const reading = ofGroup?.reading ?? null;
    const created = reading?.created?.namespace === namespaceTag(dedup!.namespace) ? reading.created : null;
    if (stored === undefined) {
      if (ofGroup === undefined) return false;
      const offset = Math.min(created?.offset ?? ofGroup.offset, ofGroup.offset);
      this.#startAt(partition, verifiable(offset, ofGroup, end), inheritFrom(reading, stored));
      if (reading !== null && reading.storedTo > 0)
        this.#reportBehind(partition, reading.storedTo, stored, created === null ? null : offset);
      return true;
    }
    const offset = storedStart(stored, ofGroup, end.offset, groupId);
    if (offset === null) return false;
    this.#startAt(partition, verifiable(offset, ofGroup, end), {
      ...inheritFrom(reading, stored),
      created: created ?? this.#uncommittedCreation(partition, ofGroup),
    });
    if (reading !== null && lostFrom(stored, reading, reading.storedTo, groupId) !== null)
      this.#reportBehind(partition, reading.storedTo, stored, offset);
    return true;
  }

  /** A row of which the group's commit does not know yet was created by a consumer that died before its next commit. */
  #uncommittedCreation({ topic }: Partition, ofGroup: GroupOffset | undefined): Creation | null {
    const isUnknown = ofGroup === undefined ? !this.#maySkip(topic) : ofGroup.reading?.storedTo === 0;
    if (!isUnknown) return null;
    const atMs = Math.floor(this.#runtime.wallClockMs());
    return { offset: ofGroup?.offset ?? 0, atMs, namespace: namespaceTag(this.#options.dedup!.namespace) };
  }

  /**
   * `null` if the database is unavailable. The partitions then wait: starting at the group's
   * offsets would hide any loss.
   */
  async #storedOffsets(partitions: readonly Partition[]): Promise<readonly EffectOffset[] | null> {
    try {
      const query = this.#options.dedup!.offsets!([...new Set(partitions.map(({ topic }) => topic))]);
      const hasResponded = await within(this.#timeoutMs, Promise.allSettled([query]), this.#runtime);
      if (!hasResponded) throw new Error(`no response within ${this.#timeoutMs} ms`);
      return await query;
    } catch (cause) {
      const what = `Cannot read the offsets stored in the dedup database: ${textOf(cause)}`;
      const error = new SendonceError(what, { code: 'OFFSETS_UNKNOWN', retriable: true, cause });
      for (const each of partitions) if (each.state === 'starting') this.#errors.failed(sourceOf(each), error);
      return null;
    }
  }

  #reportBehind(
    { topic, partition, name }: Partition,
    had: number,
    stored: EffectOffset | undefined,
    from: number | null,
  ): void {
    const has = stored?.nextOffset ?? null;
    const rewoundTo = from === null ? null : BigInt(from);
    this.#observer.event({ type: 'store-behind', topic, partition, had: BigInt(had), has, rewoundTo });
    const action =
      from === null
        ? 'If it has lost effects, reset the group’s offset'
        : `The partition is read again from offset ${from}`;
    const what = `The dedup database had offset ${had} for ${name}, and now has ${has ?? 'none'}. ${action}.`;
    this.#errors.happened(sourceOf({ topic, partition }), what, 'SENDONCE_STORE_BEHIND');
  }

  /** Whether the option `from` can skip records of the topic. A retry topic's are this group's own, whenever they were written. */
  #maySkip(topic: string): boolean {
    const { delays, from } = this.#options;
    return from !== 'earliest' && !delays.some((delay) => delay.topic === topic);
  }

  /** Starts partitions for which nothing is committed: at `from`, unless they were added after the group started on their topic. */
  async #beginUncommitted(partitions: readonly Partition[]): Promise<void> {
    const { from, groupId } = this.#options;
    const skipping = partitions.filter(({ topic }) => this.#maySkip(topic));
    const begin = (some: readonly Partition[], position: StartPosition) =>
      this.#ofEachLeader(some, (led) => this.#beginAt(led, position));
    const beginSkipping = async (): Promise<void> => {
      const commits = [
        ...(await committedOffsets(this.#coordinator, groupId, 'all', { cluster: this.#cluster })).values(),
      ];
      const starts = [...Map.groupBy(skipping, ({ topic }) => topic)].flatMap(([topic, ofTopic]) => {
        const firstSeen = this.#cluster.firstCountOf(topic);
        if (firstSeen === undefined) return [];
        const count = initialCountOf(
          firstSeen,
          commits.filter((commit) => commit.topic === topic),
        );
        for (const partition of ofTopic) partition.commits.noteInitialCount(count);
        const { added = [], initial = [] } = Object.groupBy(ofTopic, ({ partition }) =>
          partition >= count ? 'added' : 'initial',
        );
        return [...begin(added, 'earliest'), ...begin(initial, from)];
      });
      await allEnded(starts);
    };
    const whole = partitions.filter(({ topic }) => !this.#maySkip(topic));
    await allEnded([...begin(whole, 'earliest'), ...(skipping.length > 0 ? [beginSkipping()] : [])]);
  }

  async #beginAt(partitions: readonly Partition[], position: StartPosition): Promise<void> {
    const positions = await this.#positionsAt(partitions, position);
    for (const partition of partitions) {
      const found = positions.get(partition.name);
      if (found === undefined || partition.state !== 'starting') continue;
      this.#startAt(partition, found);
      this.#reportIfRecreated(partition);
    }
  }

  #reportIfRecreated({ topic, partition, incarnation }: Partition): void {
    if (incarnation === undefined || partition >= incarnation.recreatedCount) return;
    this.#observer.event({ type: 'topic-recreated', topic, partition });
    if (this.#reported.has(incarnation)) return;
    this.#reported.add(incarnation);
    const what = `Topic "${topic}" was deleted and created again, and is read from its beginning. Unhandled messages of the deleted topic are lost.`;
    this.#errors.happened(topicSourceOf(topic), what, 'SENDONCE_TOPIC_RECREATED');
  }

  #positionsAt(partitions: readonly Partition[], position: StartPosition) {
    return positionsAt(this.#transport, this.#cluster, partitions, position, this.#options.isolation, this.#timeoutMs);
  }

  /** Repositions partitions whose next offset is not in the log. */
  async #goOn(partitions: readonly Partition[]): Promise<void> {
    const { onRemovedMessages } = this.#options;
    const find = (position: StartPosition) => this.#positionsAt(partitions, position);
    const [earliest, latest] = await Promise.all([find('earliest'), find('latest')]);
    // These may be the offsets of a recreated topic.
    await confirmTopics(partitions, this.#cluster, this.#runtime);
    for (const partition of partitions) {
      const first = earliest.get(partition.name);
      const end = latest.get(partition.name);
      if (first === undefined || end === undefined || partition.state !== 'starting') continue;
      const position = positionInLog(partition, first, end, this.#untagged.get(partition));
      const from = partition.handling.handledTo;
      const to = position.offset;
      const isTruncated = to < from || partition.fetching.truncatedAt !== null;
      const what = isTruncated
        ? `The log of ${partition.name} was truncated, as by an unclean leader election: records that were consumed before offset ${from} are lost, and those from offset ${to} on are new.`
        : `Messages of ${partition.name} from offset ${from} were deleted before they were handled; the next available offset is ${to}.`;
      if (to !== from && onRemovedMessages === 'block') {
        const advice = 'Call seek() to choose where to continue.';
        this.#errors.failed(sourceOf(partition), new SendonceError(`${what} ${advice}`, { code: 'MESSAGES_REMOVED' }));
        continue;
      }
      if (to !== from) {
        const moved = { topic: partition.topic, partition: partition.partition, from: BigInt(from), to: BigInt(to) };
        const isOutOfRange = from < first.offset || from > end.offset;
        if (isOutOfRange) this.#observer.event({ type: 'messages-missed', ...moved });
        if (isTruncated) this.#observer.event({ type: 'log-truncated', ...moved });
        this.#errors.happened(
          sourceOf(partition),
          what,
          isTruncated ? 'SENDONCE_LOG_TRUNCATED' : 'SENDONCE_MESSAGES_MISSED',
        );
      }
      if (isTruncated && partition.commits.reading !== null)
        recordMoveBack(partition.commits.reading, to, from, this.#runtime);
      this.#startAt(partition, position);
    }
  }
}
