import { type Assignment, partitionKey, topicIdOf } from './assignment.ts';

/** A member as seen by an assignor. */
export interface AssignedMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  /** IDs of the subscribed topics that exist, sorted by name. */
  readonly topicIds: readonly string[];
  /** The previous target assignment. */
  readonly before: Assignment;
}

/** Assigns partitions to members. */
export type Assignor = (
  members: readonly AssignedMember[],
  partitionCount: (topicId: string) => number,
) => Map<string, Assignment>;

/** Kafka's server-side assignors, the default first. */
export const assignors: ReadonlyMap<string, Assignor> = new Map([
  ['uniform', uniform],
  ['range', range],
]);

export const defaultAssignor = 'uniform';

/** Assigns each topic in ranges, to static members first, ordered by instance ID. */
function range(
  members: readonly AssignedMember[],
  partitionCount: (topicId: string) => number,
): Map<string, Assignment> {
  const inOrder = members.toSorted(
    (one, other) =>
      Number(one.instanceId === null) - Number(other.instanceId === null) ||
      compare(one.instanceId ?? one.memberId, other.instanceId ?? other.memberId),
  );
  const shares = new Map(members.map(({ memberId }) => [memberId, new Set<string>()]));
  for (const topicId of topicsOf(members)) {
    const subscribers = inOrder.filter(({ topicIds }) => topicIds.includes(topicId));
    const count = partitionCount(topicId);
    let next = 0;
    for (const [turn, { memberId }] of subscribers.entries()) {
      const end = next + Math.floor(count / subscribers.length) + (turn < count % subscribers.length ? 1 : 0);
      for (; next < end; next++) shares.get(memberId)!.add(partitionKey(topicId, next));
    }
  }
  return shares;
}

/** Balances partition counts to within one, moving as few partitions as possible. */
function uniform(
  members: readonly AssignedMember[],
  partitionCount: (topicId: string) => number,
): Map<string, Assignment> {
  const [first] = members;
  const isAlike = members.every(({ topicIds }) => topicIds.join() === first?.topicIds.join());
  return isAlike ? uniformForAlike(members, partitionCount) : uniformForOthers(members, partitionCount);
}

/** Homogeneous subscriptions: each member's quota is known in advance. */
function uniformForAlike(
  members: readonly AssignedMember[],
  partitionCount: (topicId: string) => number,
): Map<string, Assignment> {
  const inOrder = members.toSorted((one, other) => compare(one.memberId, other.memberId));
  const all = partitionsOf(topicsOf(members), partitionCount);
  const taken = new Set(members.flatMap(({ before }) => [...before]));
  const free = all.filter((key) => !taken.has(key));
  const least = Math.floor(all.length / members.length);
  let extras = all.length % members.length;
  const shares = new Map<string, Set<string>>();
  const unfilled: { readonly share: Set<string>; readonly lacks: number }[] = [];
  for (const [index, { memberId, before }] of inOrder.entries()) {
    const kept = all.filter((key) => before.has(key));
    const mayHaveExtra = extras > 0;
    const share = new Set(kept.splice(0, least + (mayHaveExtra ? 1 : 0)));
    free.push(...kept);
    // A member without the extra partition gets one only if all later members do too.
    const hasExtra = mayHaveExtra && (share.size > least || inOrder.length - index <= extras);
    if (hasExtra) extras--;
    const lacks = least + (hasExtra ? 1 : 0) - share.size;
    if (lacks > 0) unfilled.push({ share, lacks });
    shares.set(memberId, share);
  }
  for (const { share, lacks } of unfilled) for (const key of free.splice(0, lacks)) share.add(key);
  return shares;
}

/**
 * Heterogeneous subscriptions. Members keep their partitions, unassigned ones go to the least loaded subscriber, and
 * then each topic is rebalanced from the most loaded members until none can be improved.
 */
function uniformForOthers(
  members: readonly AssignedMember[],
  partitionCount: (topicId: string) => number,
): Map<string, Assignment> {
  const shares = new Map<string, Set<string>>();
  const subscribers = new Map<string, Set<string>[]>();
  for (const { memberId, topicIds, before } of members.toSorted((one, other) =>
    compare(one.memberId, other.memberId),
  )) {
    const share = new Set([...before].filter((key) => topicIds.includes(topicIdOf(key))));
    shares.set(memberId, share);
    for (const topicId of topicIds) subscribers.set(topicId, [...(subscribers.get(topicId) ?? []), share]);
  }
  const topics = Array.from(subscribers, ([topicId, subscribed]) => ({
    keys: partitionsOf([topicId], partitionCount),
    subscribed,
    order: Buffer.from(topicId, 'base64url'),
  })).sort(
    (one, other) =>
      other.keys.length / other.subscribed.length - one.keys.length / one.subscribed.length ||
      one.subscribed.length - other.subscribed.length ||
      compare(one.order.readBigInt64BE(0), other.order.readBigInt64BE(0)) ||
      compare(one.order.readBigInt64BE(8), other.order.readBigInt64BE(8)),
  );
  for (const { keys, subscribed } of topics) {
    const takers = bySize(subscribed);
    for (const key of keys) if (!subscribed.some((share) => share.has(key))) smallest(takers).add(key);
  }
  for (let round = 0; round < roundsMax; round++) {
    const moved = topics.map(({ keys, subscribed }) => level(keys, subscribed));
    if (!moved.includes(true)) break;
  }
  return shares;
}

/** With overlapping subscriptions, balancing one topic can unbalance another. Kafka limits the rounds too. */
const roundsMax = 16;

/** Moves partitions of one topic from the largest shares to the smallest. Returns whether any moved. */
function level(keys: readonly string[], subscribed: readonly Set<string>[]): boolean {
  const takers = bySize(subscribed);
  const givers = [...takers];
  const spare = new Map(givers.map((share) => [share, keys.filter((key) => share.has(key))]));
  let hasMoved = false;
  while (givers.length > 0) {
    const largest = Math.max(...givers.map(({ size }) => size));
    const at = givers.findLastIndex(({ size }) => size === largest);
    const giver = givers[at]!;
    const taker = smallest(takers);
    const key = spare.get(giver)!.pop();
    if (key === undefined) {
      // It has no partition of this topic to give up. The last member takes its place, as in Kafka.
      givers[at] = givers.at(-1)!;
      givers.pop();
      continue;
    }
    if (giver.size - taker.size <= 1) break;
    giver.delete(key);
    taker.add(key);
    hasMoved = true;
  }
  return hasMoved;
}

const bySize = (shares: readonly Set<string>[]): Set<string>[] =>
  shares.toSorted((one, other) => one.size - other.size);

/** On a tie, the first. */
const smallest = (shares: readonly Set<string>[]): Set<string> =>
  shares.reduce((least, each) => (each.size < least.size ? each : least));

const topicsOf = (members: readonly AssignedMember[]): string[] => [
  ...new Set(members.flatMap(({ topicIds }) => topicIds)),
];

const partitionsOf = (topicIds: readonly string[], partitionCount: (topicId: string) => number): string[] =>
  topicIds.flatMap((topicId) =>
    Array.from({ length: partitionCount(topicId) }, (_, partition) => partitionKey(topicId, partition)),
  );

const compare = <T extends string | bigint>(one: T, other: T): number => (one < other ? -1 : one > other ? 1 : 0);
