import {
  consumerGroupCurrentMemberAssignmentKey,
  consumerGroupCurrentMemberAssignmentValue,
  consumerGroupMemberMetadataKey,
  consumerGroupMemberMetadataValue,
  consumerGroupMetadataKey,
  consumerGroupMetadataValue,
  consumerGroupRegularExpressionKey,
  consumerGroupRegularExpressionValue,
  consumerGroupTargetAssignmentMemberKey,
  consumerGroupTargetAssignmentMemberValue,
  consumerGroupTargetAssignmentMetadataKey,
  consumerGroupTargetAssignmentMetadataValue,
  groupMetadataKey,
  groupMetadataValue,
  offsetCommitKey,
  offsetCommitValue,
} from '@sendonce/kafka-protocol';
import { toInt64 } from '../config/int64.ts';
import type { PartitionName } from '../config/partition-name.ts';
import type { CoordinatorRecord } from '../log/coordinator-batch.ts';
import { byTopic, toAssignment } from './assignment.ts';
import type { StoredClassicGroup } from './classic-members.ts';
import type { CommittedOffset } from './committed-offsets.ts';
import {
  type ConsumerGroup,
  type ConsumerMember,
  type MemberState,
  newConsumerGroup,
  newMember,
} from './consumer-group.ts';

/** A group's persisted state. */
export type StoredGroup = ConsumerGroup | StoredClassicGroup;

/** The key's version identifies the record type. */
const about = {
  offset: 1,
  classicGroup: 2,
  consumerGroup: 3,
  member: 5,
  assignmentEpoch: 6,
  target: 7,
  current: 8,
  regex: 16,
} as const;

/** In Kafka's order: the index is the persisted value. */
const memberStates: readonly MemberState[] = ['stable', 'unrevoked', 'unreleased'];
/** The client host shown in the log and by tools. */
export const clientHost = '/127.0.0.1';
const classicVersion = 4;
const offsetVersion = 4;

export function offsetRecord(
  group: string,
  { topic, partition }: PartitionName,
  committed: CommittedOffset | null,
): CoordinatorRecord {
  return {
    key: offsetCommitKey.encode(about.offset, { group, topic, partition }),
    value:
      committed &&
      offsetCommitValue.encode(committed.expiresMs === null ? offsetVersion : 1, {
        ...committed,
        offset: toInt64(committed.offset),
        commitTimestamp: BigInt(committed.committedMs),
        expireTimestamp: toInt64(committed.expiresMs ?? -1),
      }),
  };
}

/** The records that persist a change to a group; null means that the group does not exist. */
export function groupRecords(
  groupId: string,
  before: StoredGroup | null,
  after: StoredGroup | null,
): CoordinatorRecord[] {
  const records: CoordinatorRecord[] = [];
  if (before?.kind === 'consumer') {
    const next = after?.kind === 'consumer' ? after : newConsumerGroup(groupId);
    records.push(...consumerRecords(before, next, after?.kind !== 'consumer'));
  }
  if (before?.kind === 'classic' && after?.kind !== 'classic')
    records.push({ key: groupMetadataKey.encode(about.classicGroup, { group: groupId }), value: null });
  if (after?.kind === 'consumer' && before?.kind !== 'consumer')
    records.push(...consumerRecords(newConsumerGroup(groupId), after, false));
  if (after?.kind === 'classic') records.push(classicRecord(groupId, after));
  return records;
}

function classicRecord(group: string, stored: StoredClassicGroup): CoordinatorRecord {
  return {
    key: groupMetadataKey.encode(about.classicGroup, { group }),
    value: groupMetadataValue.encode(classicVersion, {
      ...stored,
      currentStateTimestamp: BigInt(stored.sinceMs),
      members: stored.members.map((member) => ({
        ...member,
        groupInstanceId: member.instanceId,
        clientHost,
        rebalanceTimeout: member.rebalanceTimeoutMs,
        sessionTimeout: member.sessionTimeoutMs,
        subscription: (member.protocols.find(({ name }) => name === stored.protocol) ?? member.protocols[0])!.metadata,
      })),
    }),
  };
}

/** Only what has changed is written. */
function consumerRecords(before: ConsumerGroup, after: ConsumerGroup, isGone: boolean): CoordinatorRecord[] {
  const { groupId } = after;
  const records: CoordinatorRecord[] = [];
  for (const memberId of new Set([...before.members.keys(), ...after.members.keys()])) {
    const [old, member] = [before.members.get(memberId), after.members.get(memberId)];
    if (old === member) continue;
    const ids = { groupId, memberId };
    if (member === undefined || old === undefined || isOtherSelf(old, member))
      records.push({
        key: consumerGroupMemberMetadataKey.encode(about.member, ids),
        value: member === undefined ? null : encodeSelf(member),
      });
    records.push({
      key: consumerGroupCurrentMemberAssignmentKey.encode(about.current, ids),
      value: member === undefined ? null : encodeCurrent(member),
    });
  }
  for (const memberId of new Set([...before.targets.keys(), ...after.targets.keys()])) {
    const target = after.targets.get(memberId);
    if (target === before.targets.get(memberId)) continue;
    records.push({
      key: consumerGroupTargetAssignmentMemberKey.encode(about.target, { groupId, memberId }),
      value:
        target === undefined
          ? null
          : consumerGroupTargetAssignmentMemberValue.encode(0, { topicPartitions: byTopic(target) }),
    });
  }
  for (const regularExpression of new Set([...before.regexes.keys(), ...after.regexes.keys()])) {
    const resolved = after.regexes.get(regularExpression);
    if (resolved === before.regexes.get(regularExpression)) continue;
    records.push({
      key: consumerGroupRegularExpressionKey.encode(about.regex, { groupId, regularExpression }),
      value:
        resolved === undefined
          ? null
          : consumerGroupRegularExpressionValue.encode(0, {
              topics: resolved.topics,
              version: BigInt(resolved.version),
              timestamp: BigInt(resolved.resolvedMs),
            }),
    });
  }
  const { assignmentEpoch, epoch, metadataHash } = after;
  if (isGone || assignmentEpoch !== before.assignmentEpoch)
    records.push({
      key: consumerGroupTargetAssignmentMetadataKey.encode(about.assignmentEpoch, { groupId }),
      value: isGone ? null : consumerGroupTargetAssignmentMetadataValue.encode(0, { assignmentEpoch }),
    });
  if (isGone || epoch !== before.epoch || metadataHash !== before.metadataHash)
    records.push({
      key: consumerGroupMetadataKey.encode(about.consumerGroup, { groupId }),
      value: isGone ? null : consumerGroupMetadataValue.encode(0, { epoch, metadataHash: BigInt(metadataHash) }),
    });
  return records;
}

/** Compares member metadata, ignoring reconciliation state. */
function isOtherSelf(one: ConsumerMember, other: ConsumerMember): boolean {
  const { epoch, previousEpoch, state, assigned, revoking, ...self } = other;
  return Object.entries(self).some(([name, value]) => one[name as keyof ConsumerMember] !== value);
}

const encodeSelf = (member: ConsumerMember): Buffer =>
  consumerGroupMemberMetadataValue.encode(0, {
    ...member,
    clientHost,
    subscribedTopicNames: member.topics,
    subscribedTopicRegex: member.regex,
    serverAssignor: member.assignor,
    classicMemberMetadata: member.classic && {
      sessionTimeoutMs: member.classic.sessionTimeoutMs,
      supportedProtocols: member.classic.protocols,
    },
  });

const encodeCurrent = (member: ConsumerMember): Buffer =>
  consumerGroupCurrentMemberAssignmentValue.encode(0, {
    memberEpoch: member.epoch,
    previousMemberEpoch: member.previousEpoch,
    state: memberStates.indexOf(member.state),
    assignedPartitions: byTopic(member.assigned),
    partitionsPendingRevocation: byTopic(member.revoking),
  });

export interface OffsetRecord {
  readonly groupId: string;
  readonly name: PartitionName;
  readonly committed: CommittedOffset | null;
}

/** Replays a `__consumer_offsets` record: applies group records to `groups` and returns offset records. */
export function readGroupRecord(
  key: Buffer,
  value: Buffer | null,
  groups: Map<string, StoredGroup>,
): OffsetRecord | null {
  const kind = key.readInt16BE(0);
  if (kind === about.offset) {
    const { group, topic, partition } = offsetCommitKey.decode(key);
    return { groupId: group, name: { topic, partition }, committed: value && readOffset(value) };
  }
  if (kind === about.classicGroup) {
    const { group } = groupMetadataKey.decode(key);
    if (value !== null) groups.set(group, readClassic(value));
    else if (groups.get(group)?.kind === 'classic') groups.delete(group);
    return null;
  }
  readConsumer(kind, key, value, groups);
  return null;
}

function readOffset(value: Buffer): CommittedOffset {
  const { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId } = offsetCommitValue.decode(value);
  return {
    offset: Number(offset),
    leaderEpoch,
    metadata,
    committedMs: Number(commitTimestamp),
    expiresMs: expireTimestamp < 0n ? null : Number(expireTimestamp),
    topicId,
  };
}

function readClassic(value: Buffer): StoredClassicGroup {
  const stored = groupMetadataValue.decode(value);
  return {
    kind: 'classic',
    protocolType: stored.protocolType,
    protocol: stored.protocol,
    generation: stored.generation,
    leader: stored.leader ?? '',
    sinceMs: Number(stored.currentStateTimestamp),
    members: stored.members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.groupInstanceId,
      clientId: member.clientId,
      sessionTimeoutMs: member.sessionTimeout,
      rebalanceTimeoutMs: member.rebalanceTimeout,
      protocols: [{ name: stored.protocol!, metadata: member.subscription }],
      assignment: member.assignment,
    })),
  };
}

function readConsumer(kind: number, key: Buffer, value: Buffer | null, groups: Map<string, StoredGroup>): void {
  const change = (groupId: string, make: (group: ConsumerGroup) => Partial<ConsumerGroup>): void => {
    const known = groups.get(groupId);
    const group = known?.kind === 'consumer' ? known : newConsumerGroup(groupId);
    groups.set(groupId, { ...group, ...make(group) });
  };
  const changeMember = (groupId: string, memberId: string, part: Partial<ConsumerMember> | null): void =>
    change(groupId, ({ members }) => {
      const next = new Map(members);
      if (part === null) next.delete(memberId);
      else next.set(memberId, { ...(members.get(memberId) ?? newMember(memberId)), ...part });
      return { members: next };
    });
  if (kind === about.member) {
    const { groupId, memberId } = consumerGroupMemberMetadataKey.decode(key);
    changeMember(groupId, memberId, value && readSelf(value));
  } else if (kind === about.current) {
    const { groupId, memberId } = consumerGroupCurrentMemberAssignmentKey.decode(key);
    changeMember(groupId, memberId, value && readCurrent(value));
  } else if (kind === about.target) {
    const { groupId, memberId } = consumerGroupTargetAssignmentMemberKey.decode(key);
    change(groupId, ({ targets }) => {
      const next = new Map(targets);
      if (value === null) next.delete(memberId);
      else next.set(memberId, toAssignment(consumerGroupTargetAssignmentMemberValue.decode(value).topicPartitions));
      return { targets: next };
    });
  } else if (kind === about.regex) {
    const { groupId, regularExpression } = consumerGroupRegularExpressionKey.decode(key);
    change(groupId, ({ regexes }) => {
      const next = new Map(regexes);
      if (value === null) next.delete(regularExpression);
      else {
        const { topics, version, timestamp } = consumerGroupRegularExpressionValue.decode(value);
        next.set(regularExpression, { topics, version: Number(version), resolvedMs: Number(timestamp) });
      }
      return { regexes: next };
    });
  } else if (kind === about.assignmentEpoch) {
    const { groupId } = consumerGroupTargetAssignmentMetadataKey.decode(key);
    if (value !== null) change(groupId, () => consumerGroupTargetAssignmentMetadataValue.decode(value));
  } else if (kind === about.consumerGroup) {
    const { groupId } = consumerGroupMetadataKey.decode(key);
    // This is a group's last tombstone, which deletes the group.
    if (value === null) groups.delete(groupId);
    else {
      const { epoch, metadataHash } = consumerGroupMetadataValue.decode(value);
      change(groupId, () => ({ epoch, metadataHash: Number(metadataHash) }));
    }
  }
}

function readSelf(value: Buffer): Partial<ConsumerMember> {
  const stored = consumerGroupMemberMetadataValue.decode(value);
  const { classicMemberMetadata: classic } = stored;
  return {
    instanceId: stored.instanceId,
    rackId: stored.rackId,
    clientId: stored.clientId,
    topics: stored.subscribedTopicNames,
    regex: stored.subscribedTopicRegex ?? '',
    rebalanceTimeoutMs: stored.rebalanceTimeoutMs,
    assignor: stored.serverAssignor,
    classic: classic && { sessionTimeoutMs: classic.sessionTimeoutMs, protocols: classic.supportedProtocols },
  };
}

function readCurrent(value: Buffer): Partial<ConsumerMember> {
  const stored = consumerGroupCurrentMemberAssignmentValue.decode(value);
  return {
    epoch: stored.memberEpoch,
    previousEpoch: stored.previousMemberEpoch,
    state: memberStates[stored.state]!,
    assigned: toAssignment(stored.assignedPartitions),
    revoking: toAssignment(stored.partitionsPendingRevocation),
  };
}
