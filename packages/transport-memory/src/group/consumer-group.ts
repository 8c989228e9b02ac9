import { type Assignment, areSame, noPartitions } from './assignment.ts';
import { areEqual, type GroupProtocol } from './classic-messages.ts';

/**
 * A member's reconciliation state. `unrevoked`: it must revoke partitions first. `unreleased`: it is waiting for
 * partitions that another member has not revoked yet.
 */
export type MemberState = 'stable' | 'unrevoked' | 'unreleased';

/** The coordinator's state for a consumer group member. Immutable. */
export interface ConsumerMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly topics: readonly string[];
  /** Empty without one. */
  readonly regex: string;
  readonly rebalanceTimeoutMs: number;
  readonly assignor: string | null;
  /** Set for a member that uses the classic protocol. */
  readonly classic: { readonly sessionTimeoutMs: number; readonly protocols: readonly GroupProtocol[] } | null;
  /** 0 before joining; -2 for a static member that has left temporarily. */
  readonly epoch: number;
  readonly previousEpoch: number;
  readonly state: MemberState;
  readonly assigned: Assignment;
  /** Partitions pending revocation. */
  readonly revoking: Assignment;
}

/** The topics that a regex matched when it was last resolved. */
export interface ResolvedRegex {
  readonly topics: readonly string[];
  /** The number of topics created up to then. */
  readonly version: number;
  readonly resolvedMs: number;
}

/** A KIP-848 consumer group, in which the coordinator assigns the partitions. Immutable. */
export interface ConsumerGroup {
  readonly kind: 'consumer';
  readonly groupId: string;
  /** Incremented by each change that requires a new assignment. */
  readonly epoch: number;
  /** The group epoch of the current target assignment. */
  readonly assignmentEpoch: number;
  /** A hash of the subscribed topics' existence and partition counts. */
  readonly metadataHash: number;
  /** Whether the hash was refreshed since the last topic change or coordinator failover. */
  readonly isMetadataFresh: boolean;
  readonly members: ReadonlyMap<string, ConsumerMember>;
  /** Target assignments by member. */
  readonly targets: ReadonlyMap<string, Assignment>;
  readonly regexes: ReadonlyMap<string, ResolvedRegex>;
}

export const newConsumerGroup = (groupId: string): ConsumerGroup => ({
  kind: 'consumer',
  groupId,
  epoch: 0,
  assignmentEpoch: 0,
  metadataHash: 0,
  isMetadataFresh: false,
  members: new Map(),
  targets: new Map(),
  regexes: new Map(),
});

export const newMember = (memberId: string): ConsumerMember => ({
  memberId,
  instanceId: null,
  rackId: null,
  clientId: '',
  topics: [],
  regex: '',
  rebalanceTimeoutMs: -1,
  assignor: null,
  classic: null,
  epoch: 0,
  previousEpoch: -1,
  state: 'stable',
  assigned: noPartitions,
  revoking: noPartitions,
});

export type ConsumerGroupState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable';

export function stateOf(group: ConsumerGroup): ConsumerGroupState {
  if (group.members.size === 0) return 'Empty';
  if (group.epoch > group.assignmentEpoch) return 'Assigning';
  const isSettled = [...group.members.values()].every((member) => isReconciled(member, group.assignmentEpoch));
  return isSettled ? 'Stable' : 'Reconciling';
}

export const isReconciled = ({ state, epoch }: ConsumerMember, assignmentEpoch: number): boolean =>
  state === 'stable' && epoch === assignmentEpoch;

export function findInstance(group: ConsumerGroup, instanceId: string | null): ConsumerMember | undefined {
  if (instanceId === null) return undefined;
  return [...group.members.values()].find((member) => member.instanceId === instanceId);
}

export function withMember(group: ConsumerGroup, member: ConsumerMember): ConsumerGroup {
  return { ...group, members: new Map(group.members).set(member.memberId, member) };
}

/** Returns `old` if nothing changed, so that no record is written. */
export function unlessSame(old: ConsumerMember, next: ConsumerMember): ConsumerMember {
  const { topics, classic, assigned, revoking, ...rest } = next;
  const isSame =
    Object.entries(rest).every(([name, value]) => old[name as keyof ConsumerMember] === value) &&
    old.topics.join() === topics.join() &&
    areSame(old.assigned, assigned) &&
    areSame(old.revoking, revoking) &&
    old.classic?.sessionTimeoutMs === classic?.sessionTimeoutMs &&
    areEqual(old.classic?.protocols ?? [], classic?.protocols ?? []);
  return isSame ? old : next;
}

/** A member's subscribed topics, sorted, including those that do not exist. */
export function subscriptionOf({ regexes }: ConsumerGroup, { topics, regex }: ConsumerMember): string[] {
  return [...new Set([...topics, ...(regexes.get(regex)?.topics ?? [])])].sort();
}

/** Partitions that the members own or are still revoking. */
export const heldBy = (members: Iterable<ConsumerMember>): Assignment =>
  new Set([...members].flatMap(({ assigned, revoking }) => [...assigned, ...revoking]));
