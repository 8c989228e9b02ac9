import { SendonceError } from '@sendonce/foundation';
import type { TopicPartition } from '../model/topic-partition.ts';
import { balance, type Owners } from './balance.ts';

/** A group member, as the assignor sees it. */
export interface Subscriber {
  readonly memberId: string;
  readonly topics: readonly string[];
  /** The member's current partitions, which a sticky assignment preserves. */
  readonly owned: readonly TopicPartition[];
  /** The generation in which the member got its current partitions, or -1 if that is unknown. */
  readonly generation: number;
}

// See rule H5 (rebalances).
/**
 * Supported assignors, in order of preference. Java and librdkafka know the first three,
 * and KafkaJS the last, so a group can migrate with a rolling restart.
 *
 * If a member that runs another Kafka library leads the group, its assignor decides.
 */
export const protocolNames = ['cooperative-sticky', 'range', 'roundrobin', 'RoundRobinAssigner'] as const;

/**
 * Whether members keep their partitions during a rebalance. Eager protocols revoke everything
 * first.
 */
export function isCooperative(protocol: string | null): boolean {
  return protocol === 'cooperative-sticky';
}

/** The limit on members × partitions. It is larger than any real group, and a group of this size is assigned within a second. */
const largestGroup = 20_000_000;
/** The fixed work of assigning to one member, expressed as a number of partitions for the `largestGroup` limit. */
const memberCost = 1_000;
/** The most times that `cooperative` simulates the follow-up rebalance. Nearly every group needs at most one simulation. */
const simulationsMax = 8;

/**
 * Rejects a group that is too large to assign. Computing an assignment blocks the event loop, and its input comes from the broker.
 * @throws {SendonceError} `GROUP_TOO_LARGE`
 */
export function checkGroupSize(members: number, partitions: number): void {
  if (members * (partitions + memberCost) <= largestGroup) return;
  throw new SendonceError(
    `Cannot assign ${partitions} partitions to ${members} members: size limit exceeded. Split the topics across groups, or check the coordinator's member list.`,
    { code: 'GROUP_TOO_LARGE', retriable: true },
  );
}

/**
 * The current owner of each partition. If two members claim one, the later generation wins.
 * @throws {SendonceError} `GROUP_TOO_LARGE`
 */
function ownersOf(
  subscribers: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Owners<Subscriber> {
  const counts = [...partitionCounts].sort(([one], [other]) => (one < other ? -1 : 1));
  checkGroupSize(
    subscribers.length,
    counts.reduce((sum, [, count]) => sum + count, 0),
  );
  const owners = new Map(
    counts.map(([topic, count]) => [topic, new Array<Subscriber | undefined>(count).fill(undefined)]),
  );
  for (const subscriber of subscribers) {
    for (const { topic, partition } of subscriber.owned) {
      const ofTopic = owners.get(topic);
      if (ofTopic === undefined || partition >= ofTopic.length) continue;
      const other = ofTopic[partition];
      if (other === undefined || other.generation < subscriber.generation) ofTopic[partition] = subscriber;
    }
  }
  return owners;
}

/** Splits each topic into contiguous ranges. The first subscribers get the remainder. */
function ranges(subscribers: readonly Subscriber[], owners: Owners<Subscriber>): Owners<Subscriber> {
  const topicsOf = subscribers.map(({ topics }) => new Set(topics));
  return new Map(
    Array.from(owners, ([topic, { length }]) => {
      const subscribed = subscribers.filter((_, index) => topicsOf[index]!.has(topic));
      const sizeOf = (index: number) =>
        Math.floor(length / subscribed.length) + (index < length % subscribed.length ? 1 : 0);
      return [topic, subscribed.flatMap((each, index) => new Array<Subscriber>(sizeOf(index)).fill(each))];
    }),
  );
}

/**
 * Computes a cooperative assignment. A partition that changes owner stays unassigned until its owner has revoked it and a second
 * rebalance follows. That second rebalance is simulated here, and any further partition that it would move is revoked at once, so that no
 * third rebalance is needed.
 */
function cooperative(subscribers: readonly Subscriber[], current: Owners<Subscriber>): Owners<Subscriber> {
  let granted = current;
  for (let simulations = 0; simulations <= simulationsMax; simulations++) {
    const next = new Map<string, (Subscriber | undefined)[]>();
    let isAnyRevoked = false;
    for (const [topic, targets] of balance(subscribers, granted)) {
      const owners = granted.get(topic)!;
      const grant = (target: Subscriber | undefined, partition: number): Subscriber | undefined => {
        const owner = owners[partition];
        if (owner === undefined) return simulations === 0 ? target : undefined;
        isAnyRevoked ||= owner !== target;
        return owner === target ? owner : undefined;
      };
      next.set(topic, targets.map(grant));
    }
    granted = next;
    if (!isAnyRevoked) break;
  }
  return granted;
}

function byMember(subscribers: readonly Subscriber[], owners: Owners<Subscriber>): Map<string, TopicPartition[]> {
  const assigned = new Map<string, TopicPartition[]>(subscribers.map(({ memberId }) => [memberId, []]));
  for (const [topic, ofTopic] of owners)
    for (const [partition, owner] of ofTopic.entries())
      if (owner !== undefined) assigned.get(owner.memberId)!.push({ topic, partition });
  return assigned;
}

/**
 * Assigns the group's partitions to its members, deterministically. Only the leader computes an assignment, so `roundrobin` need not
 * match other clients' algorithm: it is balanced like `cooperative-sticky`.
 * @throws {SendonceError} `GROUP_TOO_LARGE`
 */
export function assignPartitions(
  protocol: string,
  subscribers: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Map<string, TopicPartition[]> {
  const inOrder = subscribers.toSorted((one, other) => (one.memberId < other.memberId ? -1 : 1));
  const assign = isCooperative(protocol) ? cooperative : protocol === 'range' ? ranges : balance;
  return byMember(inOrder, assign(inOrder, ownersOf(inOrder, partitionCounts)));
}

/**
 * Returns an assignment in which every member keeps exactly the partitions that it owns.
 * @throws {SendonceError} `GROUP_TOO_LARGE`
 */
export function keepOwners(
  subscribers: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Map<string, TopicPartition[]> {
  return byMember(subscribers, ownersOf(subscribers, partitionCounts));
}
