import { SendonceError } from '@sendonce/producer-core/transport';
import type { TopicPartition } from '../model/topic-partition.ts';
import { type GroupAction, groupActionFor, groupErrorText } from './group-errors.ts';

/**
 * - `outside`: not in the group, or no longer.
 * - `joining`: says that it is there, and waits for the others.
 * - `syncing`: waits for what the leader deals.
 * - `stable`: has its partitions.
 */
export type MemberState = 'outside' | 'joining' | 'syncing' | 'stable';

const transitions: Readonly<Record<MemberState, readonly MemberState[]>> = {
  outside: ['joining'],
  joining: ['syncing', 'stable', 'joining', 'outside'],
  syncing: ['stable', 'joining', 'outside'],
  stable: ['joining', 'outside'],
};

/** @throws when there is no such way. */
export function nextState(state: MemberState, next: MemberState): MemberState {
  if (transitions[state].includes(next)) return next;
  throw new Error(`A member of a group can't become ${next}: it is ${state}.`);
}

/** Who deals the partitions: one of the members (`'classic'`), or the broker (`'consumer'`, KIP-848). */
export type GroupProtocol = 'classic' | 'consumer';

export interface MemberOptions {
  readonly groupId: string;
  readonly groupInstanceId: string | null;
  readonly topics: readonly string[];
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
}

/** A member of a group, by one protocol or the other. */
export interface GroupMember {
  readonly groupProtocol: GroupProtocol;
  readonly groupId: string;
  readonly groupInstanceId: string | null;
  readonly memberId: string;
  /** The generation, or the member's epoch (KIP-848). -1: it is not in the group. */
  readonly generation: number;
  readonly state: MemberState;
  /** Whether partitions are kept while the group is dealt anew. */
  readonly keepsPartitions: boolean;
  /** Whether the group wants to hear what it has after each change, by another round. */
  readonly confirms: boolean;
  /** The partition counts by which this member dealt; empty unless it did. */
  readonly assignedCounts: ReadonlyMap<string, number>;
  /**
   * One round: resolves with all that this member shall have now. `loseAll` is called when the group turns out to deal in a way that keeps
   * nothing, as when a member of another client joined.
   * @throws {GroupError} when the round came to nothing.
   */
  join(owned: readonly TopicPartition[], loseAll: (reason: string) => void): Promise<readonly TopicPartition[]>;
  /** Says that it lives. Resolves with whether another round is due. */
  heartbeat(owned: readonly TopicPartition[]): Promise<boolean>;
  /** One with a `groupInstanceId` keeps its place and its partitions for its next process, until the session's time is over. */
  leave(): Promise<void>;
}

/** The coordinator said that something else has to be done first. */
export class GroupError extends SendonceError {
  override readonly name = 'GroupError';
  readonly errorCode: number;
  readonly action: GroupAction;

  constructor(errorCode: number, request: string) {
    const action = groupActionFor(errorCode);
    super(`${request}: ${groupErrorText(errorCode)}`, { code: 'GROUP', retriable: action !== 'refused' });
    this.errorCode = errorCode;
    this.action = action;
  }
}
