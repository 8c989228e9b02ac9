import type { Runtime } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { RecordEvent } from '../config/events.ts';
import type { PartitionName } from '../config/partition-name.ts';
import { ClassicGroup } from './classic-group.ts';
import type { StoredClassicGroup } from './classic-members.ts';
import { type JoinRequest, type JoinResponse, unjoined, unsynced } from './classic-messages.ts';
import { type CommittedOffset, isOfTopic } from './committed-offsets.ts';
import { type ConsumerGroup, newConsumerGroup, stateOf, subscriptionOf } from './consumer-group.ts';
import type { HeartbeatRequest, HeartbeatResponse } from './consumer-heartbeat.ts';
import { consumerProtocolType, maySubscribe, toConsumerGroup } from './conversion.ts';
import { groupRecords, offsetRecord, type StoredGroup } from './group-log.ts';
import type { GroupPartition } from './group-partition.ts';
import type { CommitRequest, DescribedClassicGroup, GroupReply, GroupRequest, ListedGroup } from './group-requests.ts';
import { explain, type HeartbeatError, noConsumerGroup, validateHeartbeat } from './heartbeat-errors.ts';
import { LiveConsumerGroup } from './live-consumer-group.ts';
import type { TopicDirectory } from './target-assignment.ts';

export interface GroupShardContext {
  readonly runtime: Runtime;
  readonly topics: TopicDirectory;
  readonly record: RecordEvent;
  readonly sessionTimeoutMs: number;
  /** The session timeouts that members of the classic protocol may request. */
  readonly classicSessionTimeouts: { readonly minMs: number; readonly maxMs: number };
  readonly offsetsRetentionMs: number;
  readonly nextMemberId: (groupId: string, name: string) => string;
  readonly isInProcess: (groupId: string, memberId: string) => boolean;
  readonly isConnected: (groupId: string, memberId: string) => boolean;
  /** Notifies the group's in-process members of a change. */
  readonly groupChanged: (groupId: string) => void;
}

type LiveGroup = ClassicGroup | LiveConsumerGroup;

const {
  GROUP_ID_NOT_FOUND,
  GROUP_SUBSCRIBED_TO_TOPIC,
  ILLEGAL_GENERATION,
  INVALID_GROUP_ID,
  INVALID_SESSION_TIMEOUT,
  NONE,
  NON_EMPTY_GROUP,
  NOT_COORDINATOR,
  OFFSET_METADATA_TOO_LARGE,
  UNKNOWN_MEMBER_ID,
  UNKNOWN_TOPIC_OR_PARTITION,
  UNSTABLE_OFFSET_COMMIT,
} = protocolErrorCodes;

const metadataCharactersMax = 4096;
/** Requests that require a group ID. Others accept an empty one, which old clients send. */
const needsName: readonly GroupRequest['kind'][] = [
  'join',
  'sync',
  'heartbeat',
  'leave',
  'deleteOffsets',
  'describeConsumer',
];

/** The groups of one partition of `__consumer_offsets`, while a broker leads it. */
export class GroupShard {
  readonly log: GroupPartition;
  readonly #context: GroupShardContext;
  readonly #groups = new Map<string, LiveGroup>();

  constructor(log: GroupPartition, context: GroupShardContext) {
    this.log = log;
    this.#context = context;
    for (const [groupId, stored] of log.groups) {
      const isClassic = stored.kind === 'classic';
      this.#groups.set(groupId, isClassic ? this.#makeClassic(groupId, stored) : this.#makeConsumer(stored));
    }
  }

  /** Leadership moved: fails waiting requests so that clients find the new coordinator. */
  end(): void {
    for (const group of this.#groups.values()) if (group.kind === 'classic') group.end(NOT_COORDINATOR);
  }

  topicChanged(topic: string): void {
    for (const group of this.#groups.values()) {
      if (group.kind !== 'consumer') continue;
      const { state } = group;
      if ([...state.members.values()].some((member) => subscriptionOf(state, member).includes(topic)))
        group.topicChanged();
    }
  }

  /** Offsets committed by a non-member also create a group. */
  find(groupId: string): LiveGroup | undefined {
    this.#groups.get(groupId)?.removeExpired();
    const hasOffsets = this.log.offsets.has(groupId);
    return this.#groups.get(groupId) ?? (hasOffsets ? this.#addClassic(groupId) : undefined);
  }

  list(): ListedGroup[] {
    for (const groupId of [...this.#groups.keys(), ...this.log.offsets.groupIds]) this.find(groupId);
    return [...this.#groups].map(([groupId, group]) => ({
      groupId,
      type: group.kind,
      state: group.kind === 'consumer' ? stateOf(group.state) : group.state,
      protocolType: group.kind === 'consumer' ? consumerProtocolType : (group.protocolType ?? ''),
    }));
  }

  handle(request: GroupRequest, done: (reply: GroupReply) => void): void {
    const { groupId, kind } = request;
    const errors = (errorCodes: readonly number[]): void => done({ kind: 'errors', errorCodes });
    const fail = (errorCode: number, errorMessage?: string): void => done({ kind: 'error', errorCode, errorMessage });
    if (groupId === '' && needsName.includes(kind)) {
      fail(INVALID_GROUP_ID);
      return;
    }
    const group = this.find(groupId);
    if (kind === 'join' || (kind === 'consumerHeartbeat' && request.heartbeat.memberEpoch === 0))
      this.#deleteExpiredOffsets(groupId);
    if (kind === 'consumerHeartbeat')
      this.#heartbeat(groupId, request.heartbeat, (response) => done({ kind, response }));
    else if (kind === 'join') this.#join(groupId, request.join, (joined) => done({ kind, joined }));
    else if (kind === 'sync') {
      if (group === undefined) done({ kind, synced: unsynced(UNKNOWN_MEMBER_ID) });
      else group.sync(request.sync, (synced) => done({ kind, synced }));
    } else if (kind === 'heartbeat') {
      const { identity, generation } = request;
      if (group === undefined) errors([UNKNOWN_MEMBER_ID]);
      else if (group.kind === 'classic') errors([group.heartbeat(identity, generation)]);
      else errors([group.classicHeartbeat(identity, generation)]);
    } else if (kind === 'leave') {
      if (group === undefined) errors(request.members.map(() => UNKNOWN_MEMBER_ID));
      else if (group.kind === 'classic') errors(request.members.map((member) => group.leave(member)));
      else group.leave(request.members, errors);
    } else if (kind === 'commit') this.#commit(groupId, request.commit, errors);
    else if (kind === 'committed') this.#fetchOffsets(request, done);
    else if (kind === 'deleteOffsets') this.#deleteOffsets(groupId, request.partitions, done);
    else if (group === undefined) fail(GROUP_ID_NOT_FOUND, `Group ${groupId} not found.`);
    else if (kind === 'delete') {
      if (isEmpty(group)) this.#delete(groupId, (errorCode) => errors([errorCode]));
      else fail(NON_EMPTY_GROUP);
    } else if (kind === 'describeConsumer' && group.kind === 'consumer')
      done({ kind: 'describedConsumer', group: group.state });
    else if (kind === 'describeClassic' && group.kind === 'classic')
      done({ kind: 'describedClassic', group: describe(group) });
    else
      fail(GROUP_ID_NOT_FOUND, `Group ${groupId} is not a ${group.kind === 'classic' ? 'consumer' : 'classic'} group.`);
  }

  // ---- groups

  #join(groupId: string, request: JoinRequest, done: (response: JoinResponse) => void): void {
    const { minMs, maxMs } = this.#context.classicSessionTimeouts;
    if (request.sessionTimeoutMs < minMs || request.sessionTimeoutMs > maxMs) {
      done(unjoined(INVALID_SESSION_TIMEOUT, request.memberId));
      return;
    }
    const group = this.find(groupId);
    if (group?.kind === 'consumer' && isEmpty(group)) {
      // An empty group has no protocol: its first member decides.
      this.#replace(groupId, null, () => {});
      this.#groups.delete(groupId);
    }
    const live = this.find(groupId);
    if (live === undefined && request.memberId !== '') done(unjoined(UNKNOWN_MEMBER_ID, request.memberId));
    else (live ?? this.#addClassic(groupId)).join(request, done);
  }

  #heartbeat(groupId: string, request: HeartbeatRequest, done: (response: HeartbeatResponse) => void): void {
    const refuse = (refusal: HeartbeatError): void =>
      done({ ...refusal, memberId: null, memberEpoch: 0, assignment: null });
    const sendTo = (consumerGroup: LiveConsumerGroup): void =>
      consumerGroup.heartbeat(request, (response) => {
        const { errorCode } = response;
        done(
          errorCode === NONE
            ? response
            : { ...response, errorMessage: explain(errorCode, request, consumerGroup.state) },
        );
      });
    const flaw = validateHeartbeat(groupId, request);
    if (flaw !== null) {
      refuse(flaw);
      return;
    }
    const group = this.find(groupId);
    const isJoining = request.memberEpoch === 0;
    if (group?.kind === 'consumer') sendTo(group);
    else if (!isJoining) refuse(noConsumerGroup(groupId, group !== undefined, request));
    else if (group === undefined || isEmpty(group)) {
      const made = this.#makeConsumer(newConsumerGroup(groupId));
      if (group !== undefined) this.#replace(groupId, null, () => {});
      this.#groups.set(groupId, made);
      sendTo(made);
      if (made.state.epoch === 0) this.#groups.delete(groupId);
    } else {
      const upgraded = toConsumerGroup(groupId, group.stored(), this.#context.topics);
      if (upgraded === null) {
        refuse(noConsumerGroup(groupId, true, request));
        return;
      }
      group.end(protocolErrorCodes.REBALANCE_IN_PROGRESS);
      const made = this.#makeConsumer(upgraded);
      this.#replace(groupId, upgraded, () => {});
      this.#groups.set(groupId, made);
      sendTo(made);
    }
  }

  #addClassic(groupId: string): ClassicGroup {
    const made = this.#makeClassic(groupId, null);
    this.#groups.set(groupId, made);
    return made;
  }

  #makeClassic(groupId: string, stored: StoredClassicGroup | null): ClassicGroup {
    const { runtime } = this.#context;
    const store = (after: StoredClassicGroup, done: (errorCode: number) => void): void => {
      this.#replace(groupId, after, done);
    };
    const nextMemberId = (name: string): string => this.#context.nextMemberId(groupId, name);
    const isConnected = (memberId: string): boolean => this.#context.isConnected(groupId, memberId);
    return new ClassicGroup({ runtime, nextMemberId, nextLeader: ([oldest]) => oldest!, store, isConnected }, stored);
  }

  #makeConsumer(group: ConsumerGroup): LiveConsumerGroup {
    const { groupId } = group;
    const { runtime, topics, sessionTimeoutMs, record } = this.#context;
    const live = new LiveConsumerGroup(group, {
      runtime,
      topics,
      sessionTimeoutMs,
      nextMemberId: (name) => this.#context.nextMemberId(groupId, name),
      isInProcess: (memberId) => this.#context.isInProcess(groupId, memberId),
      isConnected: (memberId) => this.#context.isConnected(groupId, memberId),
      write: (after, done) => {
        const isNew = after.epoch > live.state.epoch;
        this.#replace(groupId, after, done, () => {
          live.become(after);
          const members = [...after.members.keys()];
          if (isNew) record({ type: 'group-rebalanced', groupId, generation: after.epoch, members });
        });
      },
      downgrade: (after, mustRejoin, done) =>
        this.#replace(groupId, after, done, () => {
          const classic = this.#makeClassic(groupId, after);
          this.#groups.set(groupId, classic);
          if (mustRejoin) classic.rebalance();
        }),
    });
    return live;
  }

  /**
   * Persists a group's new state, or its deletion if null. `apply` is called as soon as it takes effect, before
   * replication.
   */
  #replace(
    groupId: string,
    after: StoredGroup | null,
    done: (errorCode: number) => void,
    apply: () => void = () => {},
  ): void {
    const before = this.log.groups.get(groupId) ?? null;
    const records = groupRecords(groupId, before, after);
    if (!this.log.append(records, done)) return;
    if (after === null) this.log.groups.delete(groupId);
    else this.log.groups.set(groupId, after);
    apply();
    if (records.length > 0) this.#context.groupChanged(groupId);
  }

  #delete(groupId: string, done: (errorCode: number) => void): void {
    const before = this.log.groups.get(groupId) ?? null;
    const offsets = this.log.offsets.all(groupId).map(([name]) => offsetRecord(groupId, name, null));
    if (this.log.append([...offsets, ...groupRecords(groupId, before, null)], done)) this.#groups.delete(groupId);
  }

  // ---- offsets

  /** Validates a commit and returns an error code per partition. */
  checkCommit(groupId: string, { generation, isOld, transaction, offsets, ...identity }: CommitRequest): number[] {
    const group = this.find(groupId);
    const isTransactional = transaction !== undefined;
    let refused: number = NONE;
    if (group?.kind === 'consumer') {
      refused = group.checkCommit(identity, generation, { isTransactional, isOld });
      if (isTransactional && refused === protocolErrorCodes.STALE_MEMBER_EPOCH) refused = ILLEGAL_GENERATION;
    } else if (group !== undefined) refused = group.checkCommit(identity, generation, isTransactional);
    else if (generation >= 0) refused = isOld || isTransactional ? ILLEGAL_GENERATION : GROUP_ID_NOT_FOUND;
    return offsets.map(
      (each) =>
        this.#checkPartition(each) ||
        refused ||
        (each.metadata.length > metadataCharactersMax ? OFFSET_METADATA_TOO_LARGE : NONE),
    );
  }

  #checkPartition({ topic, partition }: PartitionName): number {
    const exists = partition >= 0 && partition < this.#context.topics.partitionCount(topic);
    return exists ? NONE : UNKNOWN_TOPIC_OR_PARTITION;
  }

  commitRecords(groupId: string, { offsets, retentionMs }: CommitRequest, errorCodes: readonly number[]) {
    const { runtime, topics } = this.#context;
    const committedMs = runtime.wallClockMs();
    const expiresMs = retentionMs < 0 ? null : committedMs + retentionMs;
    return offsets
      .filter((_, index) => errorCodes[index] === NONE)
      .map((each) =>
        offsetRecord(groupId, each, { ...each, committedMs, expiresMs, topicId: topics.idOf(each.topic)! }),
      );
  }

  #commit(groupId: string, commit: CommitRequest, done: (errorCodes: readonly number[]) => void): void {
    const errorCodes = this.checkCommit(groupId, commit);
    const records = this.commitRecords(groupId, commit, errorCodes);
    if (records.length === 0) {
      done(errorCodes);
      return;
    }
    this.log.append(records, (written) => done(errorCodes.map((errorCode) => errorCode || written)));
  }

  committed(groupId: string, name: PartitionName): CommittedOffset | undefined {
    const found = this.log.offsets.find(groupId, name);
    if (found === undefined || !isOfTopic(found, this.#context.topics.idOf(name.topic))) return undefined;
    return this.#hasExpired(groupId, name.topic, found) ? undefined : found;
  }

  /** Expiry is evaluated on reading, so a new subscriber would bring these back. */
  #deleteExpiredOffsets(groupId: string): void {
    const { offsets } = this.log;
    const records = offsets
      .all(groupId)
      .filter(([name, found]) => this.#hasExpired(groupId, name.topic, found) && !offsets.isUnstable(groupId, name))
      .map(([name]) => offsetRecord(groupId, name, null));
    if (records.length > 0) this.log.append(records, () => {});
  }

  #hasExpired(groupId: string, topic: string, { committedMs, expiresMs }: CommittedOffset): boolean {
    const nowMs = this.#context.runtime.wallClockMs();
    const group = this.#groups.get(groupId);
    if (group !== undefined && this.#isSubscribed(group, topic)) return false;
    if (expiresMs !== null) return nowMs >= expiresMs;
    const isEmptyClassic = group?.kind === 'classic' && group.protocolType !== null;
    if (isEmptyClassic && group.state !== 'Empty' && group.state !== 'Stable') return false;
    const sinceMs = isEmptyClassic && group.state === 'Empty' ? Math.max(group.sinceMs, committedMs) : committedMs;
    return nowMs - sinceMs >= this.#context.offsetsRetentionMs;
  }

  subscribesTo(groupId: string, topic: string): boolean {
    const group = this.find(groupId);
    return group !== undefined && this.#isSubscribed(group, topic);
  }

  /** Returns the IDs of the groups whose members subscribe to the topic. It expires no member. */
  subscribersOf(topic: string): string[] {
    return [...this.#groups].flatMap(([groupId, group]) => (this.#isSubscribed(group, topic) ? groupId : []));
  }

  /** A group that does not use the consumer protocol keeps all its offsets while it has members. */
  #isSubscribed(group: LiveGroup, topic: string): boolean {
    if (group.kind === 'consumer')
      return [...group.state.members.values()].some((member) => subscriptionOf(group.state, member).includes(topic));
    if (group.members.length === 0) return false;
    if (group.protocolType !== consumerProtocolType) return true;
    const { topics } = this.#context;
    return group.members.some((member) => maySubscribe(member, topic, topics));
  }

  #fetchOffsets(request: Extract<GroupRequest, { kind: 'committed' }>, done: (reply: GroupReply) => void): void {
    const { groupId, memberId, memberEpoch, partitions, isStable } = request;
    const group = this.find(groupId);
    const refused = group?.kind === 'consumer' ? group.checkFetch(memberId, memberEpoch) : NONE;
    if (refused !== NONE) {
      done({ kind: 'error', errorCode: refused });
      return;
    }
    const { offsets } = this.log;
    const everything = offsets
      .all(groupId)
      .map(([name]) => name)
      .filter((name) => this.committed(groupId, name) !== undefined);
    const found = (partitions ?? everything).map((name) => {
      const nothing = { ...name, offset: -1, leaderEpoch: -1, metadata: '', errorCode: NONE };
      if (isStable && offsets.isUnstable(groupId, name)) return { ...nothing, errorCode: UNSTABLE_OFFSET_COMMIT };
      return { ...nothing, ...this.committed(groupId, name) };
    });
    done({ kind: 'committed', offsets: found });
  }

  #deleteOffsets(groupId: string, partitions: readonly PartitionName[], done: (reply: GroupReply) => void): void {
    const group = this.find(groupId);
    if (group === undefined) {
      done({ kind: 'error', errorCode: GROUP_ID_NOT_FOUND });
      return;
    }
    if (group.kind === 'classic' && !isEmpty(group) && group.protocolType !== consumerProtocolType) {
      done({ kind: 'error', errorCode: NON_EMPTY_GROUP });
      return;
    }
    const errorCodes = partitions.map(
      (name) =>
        this.#checkPartition(name) || (this.#isSubscribed(group, name.topic) ? GROUP_SUBSCRIBED_TO_TOPIC : NONE),
    );
    const records = partitions
      .filter((name, index) => errorCodes[index] === NONE && this.log.offsets.find(groupId, name) !== undefined)
      .map((name) => offsetRecord(groupId, name, null));
    this.log.append(records, (written) =>
      done({ kind: 'errors', errorCodes: errorCodes.map((errorCode) => errorCode || written) }),
    );
  }
}

const isEmpty = (group: LiveGroup): boolean =>
  group.kind === 'consumer' ? group.state.members.size === 0 : group.state === 'Empty';

function describe(group: ClassicGroup): DescribedClassicGroup {
  const { state, protocolType, protocol, members } = group;
  const isStable = state === 'Stable';
  return {
    state,
    protocolType: protocolType ?? '',
    protocol: isStable ? protocol! : '',
    members: members.map(({ memberId, instanceId, clientId, protocols, assignment }) => ({
      memberId,
      instanceId,
      clientId,
      metadata: isStable ? protocols.find(({ name }) => name === protocol)!.metadata : new Uint8Array(),
      assignment: isStable ? assignment : new Uint8Array(),
    })),
  };
}
