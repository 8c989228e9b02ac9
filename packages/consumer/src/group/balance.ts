/** The part of a group member that balancing needs: its subscribed topics. */
export interface Subscribing {
  readonly topics: readonly string[];
}

/** For each topic, the owner of each partition. */
export type Owners<Member> = ReadonlyMap<string, readonly (Member | undefined)[]>;

/**
 * The most steps that `evenOut` may take. A step examines one member or one topic. Real groups with identical subscriptions need far
 * fewer.
 */
const evenOutSteps = 10_000_000;

/**
 * One member's share of the partitions. Each subscriber of a topic gets `count / subscribers` of its partitions, rounded down. The
 * remaining partitions are *extras*, of which a member gets at most one per topic.
 */
class Share<Member> {
  readonly member: Member;
  /** For each subscribed topic, how many partitions the member owns before this rebalance. */
  readonly owned = new Map<string, number>();
  /**
   * The topics of which the member already owns an extra partition, one more than the even split. Assigning such a topic's extra to this
   * member moves no partition.
   */
  readonly ownedExtras = new Set<string>();
  /** The topics of which the member gets an extra partition that it already owns. */
  readonly keptExtras = new Set<string>();
  /** The topics of which the member gets an extra partition that it does not own yet. */
  readonly newExtras = new Set<string>();
  size = 0;

  constructor(member: Member) {
    this.member = member;
  }

  hasExtra(topic: string): boolean {
    return this.keptExtras.has(topic) || this.newExtras.has(topic);
  }

  addExtra(topic: string): void {
    (this.ownedExtras.has(topic) ? this.keptExtras : this.newExtras).add(topic);
    this.size++;
  }

  removeExtra(topic: string): void {
    this.keptExtras.delete(topic);
    this.newExtras.delete(topic);
    this.size--;
  }
}

const bySize = <Member>(one: Share<Member>, other: Share<Member>): number => one.size - other.size;

/**
 * Chooses an owner for every partition. Each topic is balanced by itself, to within one partition, because a total that counts an idle
 * retry topic says nothing about a member's work. Within that rule, the totals are as even as possible, and partitions stay with their
 * owners.
 */
export function balance<Member extends Subscribing>(
  members: readonly Member[],
  owners: Owners<Member>,
): Owners<Member> {
  const shares = new Map(members.map((member) => [member, new Share(member)]));
  const subscribers = new Map<string, Share<Member>[]>(Array.from(owners.keys(), (topic) => [topic, []]));
  for (const [member, share] of shares) {
    for (const topic of new Set(member.topics)) {
      share.owned.set(topic, 0);
      subscribers.get(topic)?.push(share);
    }
  }
  const topics = Array.from(owners, ([topic, ofTopic]) => {
    const subscribed = subscribers.get(topic)!;
    for (const owner of ofTopic) {
      const owned = owner && shares.get(owner)!.owned;
      if (owned?.has(topic)) owned.set(topic, owned.get(topic)! + 1);
    }
    const least = Math.floor(ofTopic.length / subscribed.length);
    for (const share of subscribed) {
      share.size += least;
      if (share.owned.get(topic)! > least) share.ownedExtras.add(topic);
    }
    return { topic, ofTopic, subscribed, least, extras: ofTopic.length % subscribed.length };
  });
  // A topic's extras (the partitions left over after an even split) go first to the members that already own one. Topics with fewer
  // candidates for their extras are served first, so that those with more candidates can then even out the members' totals.
  const open = topics.map(({ topic, subscribed, extras }) => {
    const owning = subscribed.filter(({ ownedExtras }) => ownedExtras.has(topic));
    if (owning.length > extras) return { topic, candidates: owning, count: extras };
    for (const share of owning) share.addExtra(topic);
    return { topic, candidates: subscribed.filter((share) => !share.hasExtra(topic)), count: extras - owning.length };
  });
  for (const { topic, candidates, count } of open.sort((one, other) => one.candidates.length - other.candidates.length))
    if (count > 0) for (const share of candidates.sort(bySize).slice(0, count)) share.addExtra(topic);
  evenOut([...shares.values()]);
  return new Map(
    topics.map(({ topic, ofTopic, subscribed, least }) => [
      topic,
      fill(ofTopic, new Map(subscribed.map((share) => [share.member, least + Number(share.hasExtra(topic))]))),
    ]),
  );
}

/**
 * Evens out the members' totals. Moves extra partitions (see {@link Share}) from the members with the most partitions to members that have
 * at least two fewer.
 */
function evenOut<Member>(shares: Share<Member>[]): void {
  let steps = 0;
  const moveBetween = (donor: Share<Member>, receiver: Share<Member>): boolean => {
    // Choose the topic whose extra partition goes to the receiver. Prefer a topic of which the receiver already owns an extra, then one
    // whose extra the donor does not own yet. Neither choice takes a partition from its current owner.
    for (const topics of [receiver.ownedExtras, donor.newExtras, donor.keptExtras]) {
      for (const topic of topics) {
        steps++;
        if (!donor.hasExtra(topic) || receiver.hasExtra(topic) || !receiver.owned.has(topic)) continue;
        donor.removeExtra(topic);
        receiver.addExtra(topic);
        return true;
      }
    }
    return false;
  };
  const moveOne = (): boolean => {
    steps += shares.length;
    for (const donor of shares.sort(bySize).toReversed()) {
      for (const receiver of shares) {
        if (donor.size - receiver.size < 2 || ++steps > evenOutSteps) break;
        if (moveBetween(donor, receiver)) return true;
      }
    }
    return false;
  };
  while (moveOne());
}

/** Assigns one topic's partitions. Each owner keeps its partitions up to its quota, and the rest go to members that are below theirs. */
function fill<Member>(owners: readonly (Member | undefined)[], quotas: Map<Member, number>): (Member | undefined)[] {
  const kept = owners.map((owner) => {
    if (owner === undefined || !quotas.get(owner)) return undefined;
    quotas.set(owner, quotas.get(owner)! - 1);
    return owner;
  });
  const takers = [...quotas].flatMap(([member, left]) => new Array<Member>(left).fill(member)).reverse();
  return kept.map((owner) => owner ?? takers.pop());
}
