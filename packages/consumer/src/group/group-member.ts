import type { Runtime } from '@sendonce/foundation';
import type { ClusterView } from '../cluster/cluster-view.ts';
import type { TopicPartition } from '../model/topic-partition.ts';
import type { Coordinator } from './coordinator.ts';

/**
 * - `outside`: not in the group.
 * - `joining`: waiting for the join to complete.
 * - `syncing`: waiting for the leader's assignment.
 * - `stable`: has its assignment.
 */
export type MemberState = 'outside' | 'joining' | 'syncing' | 'stable';

const transitions: Readonly<Record<MemberState, readonly MemberState[]>> = {
  outside: ['joining'],
  joining: ['syncing', 'stable', 'joining', 'outside'],
  syncing: ['stable', 'joining', 'outside'],
  stable: ['joining', 'outside'],
};

/** @throws for an invalid transition. */
export function nextState(state: MemberState, next: MemberState): MemberState {
  if (transitions[state].includes(next)) return next;
  throw new Error(`Invalid group member state transition from ${state} to ${next}.`);
}

/** Who assigns partitions: the group leader (`'classic'`) or the broker (`'consumer'`, KIP-848). */
export type GroupProtocol = 'classic' | 'consumer';

/** The topics that the consumer subscribes to. With patterns, they change over time. */
export interface SubscribedTopics {
  readonly topics: readonly string[];
  /** The subscribed topics except the retry topics. */
  readonly mainTopics: readonly string[];
  readonly hasPatterns: boolean;
}

export function areSameTopics(one: readonly string[], other: readonly string[]): boolean {
  const names = new Set(one);
  return names.size === other.length && other.every((topic) => names.has(topic));
}

export interface JoinedGeneration {
  readonly memberId: string;
  readonly generationId: number;
  readonly leaderId: string;
  readonly protocol: string;
  /** The partitions that the leader assigned to this member, even those of topics that it does not subscribe to. */
  readonly partitions: readonly TopicPartition[];
}

/** Receives the joins and heartbeats of a member that uses the classic protocol. Its methods must not throw. */
export interface MemberListener {
  onJoined(generation: JoinedGeneration): void;
  /** Called when a heartbeat response shows that the consumer is still a member of the group. */
  onHeartbeat(isGroupRebalancing: boolean): void;
}

/** The dependencies of a group member. They are the same for both protocols, since a classic member can replace a KIP-848 member. */
export interface MemberDependencies {
  readonly coordinator: Coordinator;
  readonly cluster: ClusterView;
  readonly runtime: Runtime;
  readonly driver?: (MemberListener & { readonly protocols: readonly string[] }) | undefined;
  readonly groupId: string;
  readonly groupInstanceId: string | null;
  readonly subscription: SubscribedTopics;
  readonly serverAssignor: string | undefined;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
}

/** Group membership, by either protocol. */
export interface GroupMember {
  readonly groupProtocol: GroupProtocol;
  readonly memberId: string;
  /** The generation, or the member epoch (KIP-848); -1 outside the group. */
  readonly generation: number;
  readonly state: MemberState;
  /** Whether the group uses KIP-848. That can be so for a classic member too, since the first KIP-848 member converts the whole group. */
  readonly isAssignedByBroker: boolean;
  /** Whether partitions are kept during a rebalance. */
  readonly keepsPartitions: boolean;
  /** Whether the member itself needs another `join`, for example because its subscription has changed. */
  readonly mustRejoin: boolean;
  /** The partition counts from which the current assignment was computed. The map is empty unless this member is the group leader. */
  readonly assignedCounts: ReadonlyMap<string, number>;
  /**
   * Joins or rejoins the group, and resolves with the member's full assignment. Calls `loseAll` if the member's partitions were reassigned
   * before it could revoke them, as when the group switches to an eager protocol while another kind of client is its leader.
   * @throws {GroupError} if the join fails.
   */
  join(owned: readonly TopicPartition[], loseAll: (reason: string) => void): Promise<readonly TopicPartition[]>;
  /** Resolves with whether the member must rejoin. */
  heartbeat(owned: readonly TopicPartition[]): Promise<boolean>;
  /**
   * Sends a further heartbeat behind a pending one, on the same connection, only to restart the coordinator's session timer. What its
   * response says is learned from the next `heartbeat`. Never rejects.
   */
  keepAlive(owned: readonly TopicPartition[], isDelayed: () => boolean): Promise<void>;
  /**
   * Leaves the group. A static member's partitions stay reserved for its replacement until the session times out.
   * @throws if the coordinator has not confirmed the request within `timeoutMs`.
   */
  leave(timeoutMs: number): Promise<void>;
}
