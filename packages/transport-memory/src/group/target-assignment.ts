import { type Assignment, areSame, noPartitions } from './assignment.ts';
import { assignors, defaultAssignor } from './assignors.ts';
import {
  type ConsumerGroup,
  type ConsumerMember,
  heldBy,
  subscriptionOf,
  unlessSame,
  withMember,
} from './consumer-group.ts';
import { reconcile } from './reconcile.ts';

/** The topic metadata that a coordinator needs. */
export interface TopicDirectory {
  readonly names: readonly string[];
  /** The number of topics ever created. */
  readonly version: number;
  readonly idOf: (name: string) => string | undefined;
  readonly nameOf: (topicId: string) => string | undefined;
  readonly partitionCount: (name: string) => number;
}

/**
 * Updates a member in the group. If the subscriptions changed or `isChange` is set, bumps the group epoch and computes
 * a new target assignment. Then reconciles the member one step towards its target. `held` is what members owned before.
 */
export function assignAndReconcile(
  group: ConsumerGroup,
  member: ConsumerMember,
  {
    isChange,
    held,
    owned,
  }: { readonly isChange: boolean; readonly held: Assignment; readonly owned: Assignment | null },
  topics: TopicDirectory,
): ConsumerGroup {
  const old = group.members.get(member.memberId);
  let next = withMember(group, member);
  if (isChange || !group.isMetadataFresh) {
    const metadataHash = hashOfTopics(next, topics);
    const isNew = isChange || metadataHash !== group.metadataHash;
    next = { ...next, metadataHash, isMetadataFresh: true, epoch: group.epoch + (isNew ? 1 : 0) };
  }
  // Kafka rechecks homogeneity only on a change, so it misses a member that joins without a subscription after another
  // has left.
  const isAlike = areAlike(isChange || !group.isMetadataFresh ? next : group);
  if (next.epoch > next.assignmentEpoch) next = computeTargets(next, isAlike, topics);
  const target = { epoch: next.assignmentEpoch, assignment: next.targets.get(member.memberId) ?? noPartitions, held };
  const reconciled = reconcile(member, target, owned);
  return withMember(next, old === undefined ? reconciled : unlessSame(old, reconciled));
}

/** A subscription by name never equals one by regex, whatever the regex matches. */
function areAlike({ members }: ConsumerGroup): boolean {
  const subscriptions = new Set([...members.values()].map(({ regex, topics }) => `${regex} ${topics.join()}`));
  return (
    subscriptions.size <= 1 && ![...members.values()].some(({ regex, topics }) => regex !== '' && topics.length > 0)
  );
}

/** In a homogeneous group, the first member's subscription stands for all. */
function computeTargets(group: ConsumerGroup, isAlike: boolean, topics: TopicDirectory): ConsumerGroup {
  const inOrder = [...group.members.values()].toSorted((one, other) => (one.memberId < other.memberId ? -1 : 1));
  const members = inOrder.map((member) => ({
    memberId: member.memberId,
    instanceId: member.instanceId,
    topicIds: subscriptionOf(group, isAlike ? inOrder[0]! : member).flatMap((name) => topics.idOf(name) ?? []),
    before: group.targets.get(member.memberId) ?? noPartitions,
  }));
  const assign = assignors.get(preferredAssignor(group))!;
  const assignments = assign(members, (topicId) => topics.partitionCount(topics.nameOf(topicId)!));
  const targets = new Map(
    members.map(({ memberId, before }) => {
      const target = assignments.get(memberId) ?? noPartitions;
      return [memberId, areSame(target, before) ? before : target];
    }),
  );
  return { ...group, targets, assignmentEpoch: group.epoch };
}

/** The assignor that most members request. */
export function preferredAssignor({ members }: ConsumerGroup): string {
  const votes = new Map<string, number>();
  for (const { assignor } of members.values())
    if (assignor !== null) votes.set(assignor, (votes.get(assignor) ?? 0) + 1);
  const [elected] = [...votes].sort(([, some], [, others]) => others - some);
  return elected?.[0] ?? defaultAssignor;
}

/** Changes when a subscribed topic is created, deleted or gains partitions. */
export function hashOfTopics(group: ConsumerGroup, topics: TopicDirectory): number {
  const names = new Set([...group.members.values()].flatMap((member) => subscriptionOf(group, member)));
  const known = [...names].filter((name) => topics.idOf(name) !== undefined).sort();
  const text = known.map((name) => `${topics.idOf(name)} ${topics.partitionCount(name)}`).join();
  let hash = 0;
  for (let index = 0; index < text.length; index++) hash = (Math.imul(hash, 31) + text.charCodeAt(index)) | 0;
  return hash;
}

/** Removes members. Their partitions are reassigned on the next heartbeat. */
export function removeMembers(
  group: ConsumerGroup,
  memberIds: readonly string[],
  topics: TopicDirectory,
): ConsumerGroup {
  const members = new Map(group.members);
  const targets = new Map(group.targets);
  for (const memberId of memberIds) {
    members.delete(memberId);
    targets.delete(memberId);
  }
  const patterns = new Set([...members.values()].map(({ regex }) => regex));
  const regexes = new Map([...group.regexes].filter(([regex]) => patterns.has(regex)));
  const next = { ...group, members, targets, regexes, epoch: group.epoch + 1 };
  return { ...next, metadataHash: hashOfTopics(next, topics) };
}

export interface Joining {
  readonly memberId: string;
  readonly instanceId: string | null;
}

/** Adds a member. One with an existing instance ID replaces that member and inherits its assignment. */
export function replaceMember(
  group: ConsumerGroup,
  { memberId }: Joining,
  replaced: ConsumerMember,
): { readonly group: ConsumerGroup; readonly member: ConsumerMember } {
  const member = { ...replaced, memberId, epoch: 0, previousEpoch: 0 };
  const members = new Map(group.members);
  members.delete(replaced.memberId);
  const targets = new Map(group.targets);
  targets.delete(replaced.memberId);
  targets.set(memberId, group.targets.get(replaced.memberId) ?? noPartitions);
  return { group: withMember({ ...group, members, targets }, member), member };
}

export const heldIn = ({ members }: ConsumerGroup): Assignment => heldBy(members.values());
