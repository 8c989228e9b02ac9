import { SendonceError } from '@sendonce/producer-core/transport';
import type { TopicPartition } from '../model/topic-partition.ts';

/** A member of the group, as the one that deals the partitions sees it. */
export interface Subscriber {
  readonly memberId: string;
  readonly topics: readonly string[];
  /** What it has and would like to keep. */
  readonly owned: readonly TopicPartition[];
  /** The generation in which it got that; -1 where it doesn't say. */
  readonly generation: number;
}

/**
 * Ways to deal partitions, the preferred one first. Kafka's own clients know `cooperative-sticky` and `range`, kafkajs `RoundRobinAssigner`: so
 * a group can pass from their members to ours while both are in it (rule H5).
 */
export const protocolNames = ['cooperative-sticky', 'range', 'RoundRobinAssigner'] as const;

/** Whether members go on with what they have while the group is dealt anew. With the others they give up everything first. */
export function isCooperative(protocol: string | null): boolean {
  return protocol === 'cooperative-sticky';
}

/** Members times partitions: more than any group has, and dealt in a second. */
const largestGroup = 20_000_000;
/** What a member costs beside that, in partitions. */
const memberCost = 1_000;
/** A step looks at one member, or at one topic of two. Members that read the same need half of them at most, and others may stay a little uneven. */
const evenOutSteps = 2 * largestGroup;

/**
 * Nothing else happens in the process while a group is dealt, and who takes part in it is what a broker says.
 * @throws {SendonceError} `GROUP_TOO_LARGE`
 */
export function checkGroupSize(members: number, partitions: number): void {
  if (members * (partitions + memberCost) <= largestGroup) return;
  throw new SendonceError(
    `The group is too large to be dealt: it has ${members} members, for ${partitions} partitions. Spread its topics over several groups; or somebody invents members.`,
    { code: 'GROUP_TOO_LARGE', retriable: true },
  );
}

class Share {
  readonly subscriber: Subscriber;
  readonly #topics: ReadonlySet<string>;
  /** With a number that grows, by which it is known what came last. */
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

  /** Of which it has partitions. */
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

  /** What came last and the other one takes: it is the least likely to be anybody's by now. Returns whether there was such a partition. */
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

/** Who has each partition now. Two may claim one, when one of them was away for a while: the later generation is right. */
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

/** As evenly as can be, and with as few moves as that allows. */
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

/** Moves a partition from a member to one that has two fewer or less. Returns how many steps that took, and 0 when there is no such pair. */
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

/** Each topic by itself: its partitions in as many neighbouring pieces as it has subscribers, the first ones larger where it doesn't add up. */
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
 * Deals the partitions of the group's topics among its members. The same members and partitions give the same result.
 *
 * Cooperatively, what one member has and another one shall get is given to nobody yet: its owner lets go of it first, and then the group is
 * dealt once more.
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
