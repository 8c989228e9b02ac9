import { consumerGroupDescribe, describeGroups, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { ProtocolError } from '@sendonce/kafka-protocol/common';
import type { TopicPartition } from '../model/topic-partition.ts';
import type { Coordinator } from './coordinator.ts';
import { groupActionFor } from './group-errors.ts';
import {
  GroupError,
  type GroupMember,
  type GroupProtocol,
  type MemberState,
  type SubscribedTopics,
} from './group-member.ts';

interface DescribedGroup {
  readonly errorCode: number;
  readonly members: readonly unknown[];
}

/**
 * Uses KIP-848 where the broker supports it, and otherwise the classic protocol (rule H5). A group
 * with classic members is joined as classic, since the first KIP-848 member would convert the whole
 * group. It never switches back from classic.
 *
 * With several topics it starts an empty group as classic: none of the broker's assignors balances both each topic and the totals.
 */
export class ChoosingMember implements GroupMember {
  readonly #coordinator: Coordinator;
  readonly #subscription: SubscribedTopics;
  readonly #classic: GroupMember;
  #chosen: GroupMember;
  #hasLeft = false;

  constructor(
    coordinator: Coordinator,
    subscription: SubscribedTopics,
    members: Readonly<Record<GroupProtocol, GroupMember>>,
  ) {
    this.#coordinator = coordinator;
    this.#subscription = subscription;
    this.#classic = members.classic;
    this.#chosen = members.consumer;
  }

  get groupProtocol(): GroupProtocol {
    return this.#chosen.groupProtocol;
  }

  get groupId(): string {
    return this.#chosen.groupId;
  }

  get groupInstanceId(): string | null {
    return this.#chosen.groupInstanceId;
  }

  get memberId(): string {
    return this.#chosen.memberId;
  }

  get generation(): number {
    return this.#chosen.generation;
  }

  get state(): MemberState {
    return this.#chosen.state;
  }

  get keepsPartitions(): boolean {
    return this.#chosen.keepsPartitions;
  }

  get confirms(): boolean {
    return this.#chosen.confirms;
  }

  get mustRejoin(): boolean {
    return this.#chosen.mustRejoin;
  }

  get assignedCounts(): ReadonlyMap<string, number> {
    return this.#chosen.assignedCounts;
  }

  async join(owned: readonly TopicPartition[], loseAll: (reason: string) => void): Promise<readonly TopicPartition[]> {
    const isOpen = this.groupProtocol === 'consumer' && this.generation < 0;
    if (isOpen && (await this.#prefersClassic())) this.#chosen = this.#classic;
    if (this.#hasLeft) return [];
    try {
      return await this.#chosen.join(owned, loseAll);
    } catch (error) {
      if (!this.#needsClassic(error)) throw error;
      if (owned.length > 0) loseAll('the coordinator no longer supports the consumer group protocol (KIP-848).');
      this.#chosen = this.#classic;
      return this.join([], loseAll);
    }
  }

  async heartbeat(owned: readonly TopicPartition[]): Promise<boolean> {
    try {
      return await this.#chosen.heartbeat(owned);
    } catch (error) {
      // KIP-848 was disabled on the broker. The next join gets the same error and falls back.
      if (this.#needsClassic(error)) return true;
      throw error;
    }
  }

  leave(timeoutMs: number): Promise<void> {
    this.#hasLeft = true;
    return this.#chosen.leave(timeoutMs);
  }

  #needsClassic(error: unknown): boolean {
    const isUnsupported = error instanceof GroupError && error.errorCode === protocolErrorCodes.UNSUPPORTED_VERSION;
    return isUnsupported && this.groupProtocol === 'consumer';
  }

  async #prefersClassic(): Promise<boolean> {
    try {
      const classic = await this.#coordinator.request(describeGroups, { groups: [this.groupId] });
      if (this.#hasMembers(classic.body.groups[0], 'DescribeGroups')) return true;
      const { mainTopics, hasPatterns } = this.#subscription;
      if (mainTopics.length < 2 && !hasPatterns) return false;
      const { body } = await this.#coordinator.request(consumerGroupDescribe, { groupIds: [this.groupId] });
      return !this.#hasMembers(body.groups[0], 'ConsumerGroupDescribe');
    } catch (error) {
      if (error instanceof ProtocolError && error.errorCode === protocolErrorCodes.UNSUPPORTED_VERSION) return true;
      throw error;
    }
  }

  /**
   * Each request describes only groups of its own protocol. If it is denied, the join is denied too and reports why.
   * @throws {GroupError} while the coordinator is unavailable.
   */
  #hasMembers(group: DescribedGroup | undefined, request: string): boolean {
    if (group === undefined) return false;
    const action = groupActionFor(group.errorCode);
    if (action === 'rediscover') this.#coordinator.forget();
    if (action === 'rediscover' || action === 'retry') throw new GroupError(group.errorCode, request);
    return group.members.length > 0;
  }
}
