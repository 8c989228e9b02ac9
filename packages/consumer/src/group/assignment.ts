import { SendonceError } from '@sendonce/producer-core/transport';
import type { TopicPartition } from '../model/topic-partition.ts';

/** A group member, as the assignor sees it. */
export interface Subscriber {
  readonly memberId: string;
  readonly topics: readonly string[];
  /** Its current partitions, which a sticky assignment preserves. */
  readonly owned: readonly TopicPartition[];
  /** The generation in which it got them; -1 if unknown. */
  readonly generation: number;
}

/**
 * Supported assignors, in order of preference. Java clients know `cooperative-sticky` and `range`,
 * and KafkaJS `RoundRobinAssigner`, so a group can migrate with a rolling restart (rule H5).
 */
export const protocolNames = ['cooperative-sticky', 'range', 'RoundRobinAssigner'] as const;

/**
 * Whether members keep their partitions during a rebalance. Eager protocols revoke everything
 * first.
 */
export function isCooperative(protocol: string | null): boolean {
  return protocol === 'cooperative-sticky';
}

/** Limit on members × partitions: larger than any real group, and assigned within a second. */
const largestGroup = 20_000_000;
/** The fixed cost of a member, in partitions. */
const memberCost = 1_000;
/**
 * Bounds the balancing. A step examines one member, or one topic of a pair. Identical subscriptions
 * need at most half of these; others may stay slightly uneven.
 */
const evenOutSteps = 2 * largestGroup;

/**
 * Assignment blocks the event loop, and its input comes from the broker, so its size is bounded.
 * @throws {SendonceError} `GROUP_TOO_LARGE`
 */
export function checkGroupSize(members: number, partitions: number): void {
  if (members * (partitions + memberCost) <= largestGroup) return;
  throw new SendonceError(
    `Cannot assign ${partitions} partitions to ${members} members: size limit exceeded. Split the topics across groups, or check the coordinator's member list.`,
    { code: 'GROUP_TOO_LARGE', retriable: true },
  );
}

class Share {
  readonly subscriber: Subscriber;
  readonly #topics: ReadonlySet<string>;
  /** `nth` records the order in which partitions were added. */
  readonly #byTopic = new Map<string, { readonly partition: TopicPartition; readonly nth: number }[]>();
  #size = 0;
  #nth = 0;

  constructor(subscriber: Subscriber) {
    this.subscriber = subscriber;
    this.#topics = new Set(subscriber.topics);
  }

  get size(): number {
    return this.#size;
  }

  /** The number of topics of which it has partitions. */
  get topicCount(): number {
    return this.#byTopic.size;
  }

  get partitions(): readonly TopicPartition[] {
    return [...this.#byTopic.values()].flatMap((ofTopic) => ofTopic.map(({ partition }) => partition));
  }

  subscribesTo(topic: string): boolean {
    return this.#topics.has(topic);
  }

  add(partition: TopicPartition): void {
    const ofTopic = this.#byTopic.get(partition.topic);
    const added = { partition, nth: this.#nth++ };
    if (ofTopic === undefined) this.#byTopic.set(partition.topic, [added]);
    else ofTopic.push(added);
    this.#size++;
  }

  /**
   * Moves the most recently added partition that `other` subscribes to, which is the least likely
   * to be owned already. Returns whether there was one.
   */
  giveOne(other: Share): boolean {
    let last = -1;
    let from: string | null = null;
    for (const [topic, ofTopic] of this.#byTopic) {
      const { nth } = ofTopic.at(-1)!;
      if (nth <= last || !other.subscribesTo(topic)) continue;
      last = nth;
      from = topic;
    }
    if (from === null) return false;
    const ofTopic = this.#byTopic.get(from)!;
    other.add(ofTopic.pop()!.partition);
    if (ofTopic.length === 0) this.#byTopic.delete(from);
    this.#size--;
    return true;
  }
}

type OwnerOf = (partition: TopicPartition) => Subscriber | undefined;

/** The current owner of each partition. If two members claim one, the later generation wins. */
function ownersOf(subscribers: readonly Subscriber[], partitionCounts: ReadonlyMap<string, number>): OwnerOf {
  const owners = new Map(Array.from(partitionCounts, ([topic, count]) => [topic, new Array<Subscriber>(count)]));
  for (const subscriber of subscribers) {
    for (const { topic, partition } of subscriber.owned) {
      const ofTopic = owners.get(topic);
      if (ofTopic === undefined || partition >= ofTopic.length) continue;
      const other = ofTopic[partition];
      if (other === undefined || other.generation < subscriber.generation) ofTopic[partition] = subscriber;
    }
  }
  return ({ topic, partition }) => owners.get(topic)?.[partition];
}

/** Balances the assignment with as few moves as possible. */
function assignSticky(shares: readonly Share[], partitions: readonly TopicPartition[], ownerOf: OwnerOf): void {
  const byMember = new Map(shares.map((share) => [share.subscriber.memberId, share]));
  const free: TopicPartition[] = [];
  for (const partition of partitions) {
    const owner = byMember.get(ownerOf(partition)?.memberId ?? '');
    if (owner?.subscribesTo(partition.topic)) owner.add(partition);
    else free.push(partition);
  }
  for (const [topic, ofTopic] of Map.groupBy(free, (partition) => partition.topic)) {
    const subscribed = shares.filter((share) => share.subscribesTo(topic));
    if (subscribed.length === 0) continue;
    for (const partition of ofTopic)
      subscribed.reduce((least, share) => (share.size < least.size ? share : least)).add(partition);
  }
  for (let left = evenOutSteps, steps = 1; steps > 0 && left > 0; left -= steps) steps = moveOne(shares);
}

/**
 * Moves a partition to a member that has at least two fewer. Returns the steps taken, or 0 if there
 * is no such pair.
 */
function moveOne(shares: readonly Share[]): number {
  const mostLoaded = [...shares].sort((one, other) => other.size - one.size);
  const leastLoaded = mostLoaded.toReversed();
  let steps = shares.length;
  for (const donor of mostLoaded) {
    for (const receiver of leastLoaded) {
      if (donor.size - receiver.size < 2) break;
      steps += donor.topicCount;
      if (donor.giveOne(receiver)) return steps;
    }
  }
  return 0;
}

/**
 * Range assignment: each topic is split into contiguous ranges, and the first subscribers get the
 * remainder.
 */
function assignRanges(shares: readonly Share[], partitions: readonly TopicPartition[]): void {
  for (const [topic, ofTopic] of Map.groupBy(partitions, (partition) => partition.topic)) {
    const subscribed = shares.filter((share) => share.subscribesTo(topic));
    const each = Math.floor(ofTopic.length / subscribed.length);
    const larger = ofTopic.length % subscribed.length;
    for (const [index, share] of subscribed.entries()) {
      const from = index * each + Math.min(index, larger);
      const to = from + each + (index < larger ? 1 : 0);
      for (const partition of ofTopic.slice(from, to)) share.add(partition);
    }
  }
}

/**
 * Assigns the group's partitions to its members, deterministically.
 *
 * With a cooperative protocol, a partition that changes owner stays unassigned until its owner has
 * revoked it and a second rebalance follows.
 * @throws {SendonceError} `GROUP_TOO_LARGE`
 */
export function assignPartitions(
  protocol: string,
  subscribers: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Map<string, TopicPartition[]> {
  const inOrder = subscribers.toSorted((one, other) => (one.memberId < other.memberId ? -1 : 1));
  const shares = inOrder.map((subscriber) => new Share(subscriber));
  const partitions = [...partitionCounts]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .flatMap(([topic, count]) => Array.from({ length: count }, (_, partition) => ({ topic, partition })));
  checkGroupSize(inOrder.length, partitions.length);
  const ownerOf = ownersOf(inOrder, partitionCounts);
  if (protocol === 'range') assignRanges(shares, partitions);
  else assignSticky(shares, partitions, ownerOf);
  const mayHave = ({ subscriber }: Share, partition: TopicPartition): boolean => {
    const owner = ownerOf(partition);
    return !isCooperative(protocol) || owner === undefined || owner === subscriber;
  };
  return new Map(
    shares.map((share) => [
      share.subscriber.memberId,
      share.partitions.filter((partition) => mayHave(share, partition)),
    ]),
  );
}
