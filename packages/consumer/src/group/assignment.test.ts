import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { assignPartitions, type Subscriber } from './assignment.ts';
import { decodeSubscription, encodeSubscription } from './member-messages.ts';

const counts = fc.record({ a: fc.nat(12), b: fc.nat(12), c: fc.nat(3) }).map((each) => new Map(Object.entries(each)));
const topics = fc.subarray(['a', 'b', 'c'], { minLength: 1 });
const members = fc
  .array(topics, { minLength: 1, maxLength: 6 })
  .map((all) => all.map((each, index) => member(`m${index}`, each)));

function member(memberId: string, subscribed: readonly string[], owned: readonly TopicPartition[] = []): Subscriber {
  return { memberId, topics: subscribed, owned, generation: 1 };
}

/** Assigns the partitions, gives each member its assignment, and repeats until no partition moves. */
function settle(subscribers: readonly Subscriber[], partitionCounts: ReadonlyMap<string, number>) {
  let now = subscribers;
  for (let round = 1; ; round++) {
    const assignedCounts = assignPartitions('cooperative-sticky', now, partitionCounts);
    const next = now.map((each) => ({ ...each, owned: assignedCounts.get(each.memberId)! }));
    const isSame = now.every(({ owned }, index) => `${namesOf([owned])}` === `${namesOf([next[index]!.owned])}`);
    if (isSame) return { members: now, rounds: round - 1 };
    now = next;
  }
}

const namesOf = (all: Iterable<readonly TopicPartition[]>): string[] => [...all].flat().map(nameOf).toSorted();

test.each(['cooperative-sticky', 'range', 'roundrobin', 'RoundRobinAssigner'])(
  'H5: %s gives each partition to one member that reads its topic',
  async (protocol) => {
    await fc.assert(
      fc.property(members, counts, (subscribers, partitionCounts) => {
        const assignedCounts = assignPartitions(protocol, subscribers, partitionCounts);
        const read = new Set(subscribers.flatMap((each) => each.topics));
        const all = [...partitionCounts].flatMap(([topic, count]) =>
          read.has(topic) ? Array.from({ length: count }, (_, partition) => nameOf({ topic, partition })) : [],
        );
        expect(namesOf(assignedCounts.values())).toEqual(all.toSorted());
        for (const { memberId, topics: subscribed } of subscribers)
          for (const { topic } of assignedCounts.get(memberId)!) expect(subscribed).toContain(topic);
      }),
    );
  },
);

test('H5: a cooperative assignment never gives out a partition that is still owned, and takes two rounds at most', async () => {
  await fc.assert(
    fc.property(members, counts, fc.nat(5), (subscribers, partitionCounts, gone) => {
      const before = settle(subscribers, partitionCounts).members;
      // One member leaves, and another joins.
      const after = [...before.filter((_, index) => index !== gone % before.length), member('new', ['a', 'b'])];
      const owners = new Map(
        after.flatMap((each) => each.owned.map((partition) => [nameOf(partition), each.memberId])),
      );
      for (const [memberId, given] of assignPartitions('cooperative-sticky', after, partitionCounts))
        for (const partition of given) expect(owners.get(nameOf(partition)) ?? memberId).toBe(memberId);
      expect(settle(after, partitionCounts).rounds).toBeLessThanOrEqual(2);
    }),
  );
});

test('H5: two rounds also suffice after any assignment that another leader made', async () => {
  await fc.assert(
    fc.property(
      members,
      counts,
      fc.iterator(fc.nat(6), { minLength: Number.POSITIVE_INFINITY }),
      (subscribers, partitionCounts, draws) => {
        const drawn = [...partitionCounts].flatMap(([topic, count]) =>
          Array.from({ length: count }, (_, partition) => ({ topic, partition, owner: draws.next().value })),
        );
        const owning = subscribers.map((each, index) => ({
          ...each,
          owned: drawn.filter(({ owner }) => owner === index),
        }));
        expect(settle(owning, partitionCounts).rounds).toBeLessThanOrEqual(2);
      },
    ),
  );
});

test('H5: members with the same subscription differ by one partition at most, and none moves needlessly', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 6 }), fc.nat(40), (size, partitions) => {
      const all = Array.from({ length: size }, (_, index) => member(`m${index}`, ['a']));
      const partitionCounts = new Map([['a', partitions]]);
      const { members: settled } = settle(all, partitionCounts);
      const sizes = settled.map(({ owned }) => owned.length);
      expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
      const { members: joined } = settle([...settled, member('new', ['a'])], partitionCounts);
      const share = joined.at(-1)!.owned.length;
      expect(share).toBe(Math.floor(partitions / (size + 1)));
      const kept = settled.map(({ owned }, index) => {
        const still = new Set(joined[index]!.owned.map(nameOf));
        return owned.filter((partition) => still.has(nameOf(partition))).length;
      });
      expect(kept.reduce((sum, count) => sum + count, 0)).toBe(partitions - share);
    }),
  );
});

test.each(['cooperative-sticky', 'range', 'roundrobin'])('H5: %s balances each topic by itself', async (protocol) => {
  await fc.assert(
    fc.property(members, counts, topics, (subscribers, partitionCounts, ofNew) => {
      const all = [...settle(subscribers, partitionCounts).members, member('new', ofNew)];
      const settled = protocol === 'cooperative-sticky' ? settle(all, partitionCounts).members : all;
      const assigned = assignPartitions(protocol, settled, partitionCounts);
      for (const topic of ofNew) {
        const sizes = all
          .filter((each) => each.topics.includes(topic))
          .map(({ memberId }) => assigned.get(memberId)!.filter((each) => each.topic === topic).length);
        expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
      }
    }),
  );
});

test('H5: members that read the same topics also have even totals, so small topics are spread', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 6 }), fc.array(fc.nat(5), { maxLength: 12 }), (size, sizes) => {
      const partitionCounts = new Map(sizes.map((count, index) => [`t${index}`, count]));
      let group: readonly Subscriber[] = [];
      for (let index = 0; index < size; index++) {
        group = settle([...group, member(`m${index}`, [...partitionCounts.keys()])], partitionCounts).members;
        const totals = group.map(({ owned }) => owned.length);
        expect(Math.max(...totals) - Math.min(...totals)).toBeLessThanOrEqual(1);
      }
    }),
  );
});

test('H5: a member that joins a group with a retry topic takes its share of each topic, and nothing else moves', () => {
  const both = ['orders', 'orders.retry'];
  const partitionCounts = new Map(both.map((topic) => [topic, 6]));
  const before = settle([member('a', both), member('b', both)], partitionCounts).members;
  const after = settle([...before, member('c', both)], partitionCounts).members;
  for (const { owned } of after) expect(owned.map(({ topic }) => topic)).toEqual(both.flatMap((each) => [each, each]));
  for (const [index, { owned }] of before.entries())
    expect(owned).toEqual(expect.arrayContaining([...after[index]!.owned]));
});

test('range assigns as the Java client does: contiguous ranges, larger for the first members', () => {
  const assignedCounts = assignPartitions(
    'range',
    ['b', 'c', 'a'].map((id) => member(id, ['t'])),
    new Map([['t', 8]]),
  );
  const indexes = ['a', 'b', 'c'].map((id) => assignedCounts.get(id)!.map(({ partition }) => partition));
  expect(indexes).toEqual([
    [0, 1, 2],
    [3, 4, 5],
    [6, 7],
  ]);
});

test('of two members that claim a partition the one with the later generation keeps it', () => {
  const owned = [{ topic: 'a', partition: 0 }];
  const stale = { ...member('a', ['a'], owned), generation: 3 };
  const present = { ...member('b', ['a'], owned), generation: 4 };
  const assignedCounts = assignPartitions('cooperative-sticky', [stale, present], new Map([['a', 1]]));
  expect([assignedCounts.get('a'), assignedCounts.get('b')]).toEqual([[], owned]);
});

test('a subscription survives encoding and decoding', () => {
  const declared = { topics: ['a', 'b'], owned: [{ topic: 'a', partition: 3 }], generation: 9 };
  expect(decodeSubscription('m', encodeSubscription(declared))).toEqual({ memberId: 'm', ...declared });
});

describe('assignment is fast for any group', () => {
  const partitionsOf = (topic: string, count: number): TopicPartition[] =>
    Array.from({ length: count }, (_, partition) => ({ topic, partition }));
  const membersOf = (count: number, topic: string) =>
    Array.from({ length: count }, (_, index) => member(`${topic}-${index}`, [topic]));

  test('one member owned everything, and 999 others join', () => {
    const all = [member('first', ['a'], partitionsOf('a', 19_000)), ...membersOf(999, 'a')];
    const sizes = [...assignPartitions('RoundRobinAssigner', all, new Map([['a', 19_000]])).values()];
    expect(new Set(sizes.map(({ length }) => length))).toEqual(new Set([19]));
  });

  test('members own many partitions of topics that no other subscribes to', () => {
    const own = Array.from({ length: 10 }, (_, index) => `own-${index}`);
    const all = [
      ...own.map((topic) => member(topic, [topic], partitionsOf(topic, 2_000))),
      member('first', ['a'], partitionsOf('a', 1_900)),
      ...membersOf(500, 'a'),
    ];
    const counts = new Map([...own.map((topic) => [topic, 2_000] as const), ['a', 1_900]]);
    const assignedCounts = assignPartitions('RoundRobinAssigner', all, counts);
    expect(own.map((topic) => assignedCounts.get(topic)!.length)).toEqual(own.map(() => 2_000));
    expect([...assignedCounts.values()].flat()).toHaveLength(21_900);
  });

  test('an implausibly large group is refused', () => {
    const assigning = () => assignPartitions('range', membersOf(1_000, 'a'), new Map([['a', 20_000]]));
    expect(assigning).toThrow(expect.objectContaining({ code: 'GROUP_TOO_LARGE' }));
  });
});
