import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { NumberList } from '../model/number-list.ts';
import { planOf } from './plan.ts';
import { rangesOf } from './ranges.ts';
import { warningsOf } from './risks.ts';

const hourMs = 3_600_000;
const nowMs = 1_000 * hourMs;
const ago = (hours) => nowMs - hours * hourMs;

function listOf(items, numberOf = ({ offset }) => offset) {
  const list = new NumberList();
  for (const item of items) list.push(numberOf(item));
  return list;
}

/**
 * Plans for topics of one partition. A record has a record `key`, the hours since it was `written` and `handled`, and in the topic
 * `retry` an `origin` in the first topic. `isRemoved` stands for compaction.
 */
function planFor(topics, wanted = {}, more = {}) {
  const request = { groupId: 'billing', sinceMs: ago(2), untilMs: null, isAgain: true, topics: null, ...wanted };
  const isRecent = ({ handled }) => handled !== undefined && ago(handled) >= request.sinceMs;
  const logs = Object.entries(topics).map(([topic, { records, start = 0, committed = records.length, ...rest }]) => {
    const all = records.map((record, offset) => ({ key: 100 + offset, written: 1, ...record, offset }));
    const present = all.filter(({ offset, isRemoved }) => offset >= start && !isRemoved);
    const copies = {
      offsets: listOf(present),
      keyHashes: listOf(present, ({ key }) => key),
      originLogs: listOf(present, () => 0),
      originOffsets: listOf(present, ({ origin }) => origin),
    };
    return {
      ...{ topic, partition: 0, topicId: 'ours', start, end: all.length, committed, stored: null, storedTo: 0 },
      ...{ readTo: committed + (rest.heldFor ?? 0), all, present, ...rest },
      periodStart: present.find(({ written }) => ago(written) >= request.sinceMs)?.offset ?? all.length,
      copies: topic === 'retry' ? copies : null,
    };
  });
  const recentKeys = logs.flatMap(({ topic, partition, all }) => {
    const recent = all.filter(isRecent);
    const handledMs = listOf(recent, ({ handled }) => ago(handled));
    const [sharedOffsets, lastMs] = [listOf(recent.filter(({ isShared }) => isShared)), Math.max(...handledMs.view)];
    return recent.length === 0 ? [] : { topic, partition, offsets: listOf(recent), handledMs, sharedOffsets, lastMs };
  });
  const storedOffsets = logs.flatMap(({ stored }) => stored ?? []);
  const evidence = { nowMs, logs, recentKeys, storedOffsets, announcedGroups: [], retentionMs: null, ...more };
  const ranges = rangesOf(request, evidence).map((range) => {
    const read = range.log.present.filter(({ offset }) => offset >= range.from && offset < range.to);
    const [keyHashes, timestamps] = [listOf(read, ({ key }) => key), listOf(read, ({ written }) => ago(written))];
    const olderKeys = listOf(read.filter((each) => each.handled !== undefined && !isRecent(each)));
    return {
      ...range,
      olderKeys,
      records: { offsets: listOf(read), keyHashes, timestamps, unaffected: listOf([]), givenUp: listOf([]) },
    };
  });
  const plan = planOf(request, evidence, ranges);
  return {
    ...{ ...plan, logs, request },
    from: Object.fromEntries(plan.steps.map(({ topic, from }) => [topic, from])),
    deleted: plan.deletions.flatMap(({ topic, offsets }) => Array.from(offsets.view, (offset) => `${topic}:${offset}`)),
    reasons: warningsOf(request, plan).map(({ reason }) => reason),
  };
}

test('a record key in two partitions of a topic has no certain order', () => {
  const reasonsWith = (key, topic) => {
    const second = { records: [{ key, handled: 1 }], topic, partition: 1 };
    return planFor({ orders: { records: [{ key: 1, handled: 1 }] }, second }).reasons;
  };
  expect([reasonsWith(1, 'orders'), reasonsWith(2, 'orders'), reasonsWith(1, 'refunds')]).toEqual([
    ['moved-keys'],
    [],
    [],
  ]);
});

test.each([
  ['a partition that is not rewound', [{ key: 1, handled: 0.1 }], ['moved-keys'], [0]],
  ['a rewound partition, before its new offset', [{ key: 1, handled: 0.1 }, { handled: 1 }], ['moved-keys'], [0, 1]],
  ['no other partition', [{ key: 2, handled: 0.1 }], [], [0]],
  [
    'its own partition alone',
    [
      { key: 2, handled: 0.1 },
      { key: 2, handled: 1 },
    ],
    [],
    [0, 1],
  ],
])('with --until, a repeated record key has a later event in %s', (_, records, reasons, offsets) => {
  const topics = { orders: { records: [{ key: 1, handled: 1 }] }, second: { records, topic: 'orders', partition: 1 } };
  const plan = planFor(topics, { untilMs: ago(0.5) });
  expect(plan).toMatchObject({ reasons, later: 1, events: offsets.length, withoutKey: 0 });
  expect(plan.steps.map(({ from }) => from)).toEqual(offsets);
});

const fromEarliest = { sinceMs: 0, isFromEarliest: true };

test('--since earliest --again goes back past the stored idempotency keys, to the oldest record', () => {
  const orders = { records: [{ written: 500 }, { handled: 100 }, { handled: 1 }] };
  expect(planFor({ orders }, fromEarliest)).toMatchObject({
    from: { orders: 0 },
    deleted: ['orders:1', 'orders:2'],
    reasons: ['expired', 'old-calls'],
  });
  expect(planFor({ orders }, { sinceMs: 0 }).from).toEqual({ orders: 1 });
});

test('--since earliest --again warns of deleted records, although no idempotency key is left of them', () => {
  const records = [{}, { handled: 1 }];
  const topics = { orders: { records, start: 1 }, refunds: { records }, retry: { records: [{}], start: 1 } };
  expect(planFor(topics, fromEarliest)).toMatchObject({ trimmedTopics: ['orders'], reasons: ['trimmed'] });
  for (const wanted of [{}, { ...fromEarliest, isAgain: false }, { ...fromEarliest, topics: ['refunds'] }])
    expect(planFor(topics, wanted).reasons).toEqual([]);
});

test("with --topic, the events of a former name's retry topic are reported as gone", () => {
  const keysIn = (topic) => {
    const [offsets, handledMs] = [listOf([{ offset: 0 }]), listOf([{ offset: ago(1) }])];
    return { recentKeys: [{ topic, partition: 0, offsets, handledMs, sharedOffsets: listOf([]), lastMs: ago(1) }] };
  };
  const goneIn = (topic) => planFor({ orders: { records: [] } }, { topics: ['orders'] }, keysIn(topic)).gone;
  expect([goneIn('former.retry-1'), goneIn('refunds')]).toEqual([1, 0]);
});

const anyHours = fc.constantFrom(0.1, 1, 1.5, 3, 500);
const anyRecord = fc.record({
  key: fc.integer({ min: -1, max: 1 }),
  written: anyHours,
  handled: fc.option(anyHours, { nil: undefined }),
  origin: fc.integer({ min: -1, max: 9 }),
  isRemoved: fc.constantFrom(false, false, false, true),
});
const anyTopic = fc.record({
  records: fc.array(anyRecord, { minLength: 3, maxLength: 10 }),
  start: fc.nat(3),
  committed: fc.nat(12),
  heldFor: fc.constantFrom(0, 0, 3),
  stored: fc.option(
    fc.record({
      next: fc.nat(12),
      isRecent: fc.constant(true),
      topicId: fc.constantFrom('ours', 'ours', null, 'other'),
      groupId: fc.constantFrom('billing', null),
    }),
  ),
});
const anyRequest = fc.oneof(
  fc.record({ isAgain: fc.constant(false) }),
  fc.constant(fromEarliest),
  fc.record({ untilMs: fc.constantFrom(null, ago(0.5)), topics: fc.constantFrom(null, ['orders'], ['refunds']) }),
);

test('no plan moves a partition forward, or deletes the idempotency key of an event that will not return', async () => {
  const seen = { own: 0, origin: 0 };
  await fc.assert(
    fc.property(fc.record({ orders: anyTopic, refunds: anyTopic, retry: anyTopic }), anyRequest, (topics, wanted) => {
      const { logs, request, from, deleted, storedStarts, gone } = planFor(topics, wanted);
      const returns = ({ topic, present }, offset, key) =>
        offset >= from[topic] && present.some((each) => each.offset === offset && each.key === key);
      const isInPeriod = ({ handled }) => ago(handled) >= request.sinceMs && ago(handled) < (request.untilMs ?? nowMs);
      for (const log of logs) {
        expect(from[log.topic] ?? 0).toBeLessThanOrEqual(log.readTo);
        for (const start of storedStarts.filter(({ topic }) => topic === log.topic))
          expect(start.from).toBeLessThan(log.stored.next);
        for (const record of log.all.filter(({ offset }) => deleted.includes(`${log.topic}:${offset}`))) {
          const isAtOrigin = log.topic === 'retry' && returns(logs[0], record.origin, record.key);
          seen[isAtOrigin ? 'origin' : 'own']++;
          expect(isAtOrigin || returns(log, record.offset, record.key)).toBe(true);
          expect([request.isAgain, isInPeriod(record), log.stored?.topicId !== 'other']).toEqual([true, true, true]);
          if (request.topics) expect(request.topics).toContain(log.topic.replace('retry', 'orders'));
        }
      }
      // Each event of the period either runs again or is reported.
      if (request.isAgain && !request.topics)
        expect(deleted.length + gone).toBe(logs.flatMap(({ all }) => all.filter(isInPeriod)).length);
    }),
    { numRuns: 2_000 },
  );
  expect(Math.min(seen.own, seen.origin)).toBeGreaterThan(50);
});

const [old, recent] = [{ written: 3, handled: 3 }, { handled: 1 }];
const stored = { next: 1, isRecent: true, topicId: 'ours', groupId: 'billing' };
const plain = { isAgain: false };
const only = (...records) => ({ orders: { records } });

test.each([
  [
    'an event belongs to the period in which it was handled',
    [only(old, { written: 500, handled: 1 })],
    { from: { orders: 1 }, deleted: ['orders:1'] },
  ],
  ['--again does not go back for a skipped event', [only({}, recent)], { from: { orders: 1 }, withoutKey: 0 }],
  [
    'a plain rewind finds a skipped event by its timestamp',
    [only(old, {}, recent), plain],
    { from: { orders: 1 }, withoutKey: 1, deleted: [] },
  ],
  [
    'a partition that has not reached the period is left alone',
    [{ orders: { records: [old, { written: 3 }, {}], committed: 1 } }, plain],
    { steps: [] },
  ],
  [
    'a commit beyond a truncated log returns to its end',
    [{ orders: { records: [old], committed: 5 } }, plain],
    { from: { orders: 1 } },
  ],
  [
    'a retried event returns at its origin',
    [{ ...only(old, { key: 1 }), retry: { records: [{ key: 1, origin: 1, ...recent }] } }],
    { steps: [{ topic: 'orders', from: 1 }], deleted: ['retry:0'], withoutKey: 0 },
  ],
  [
    'a retry without an idempotency key returns at its origin too',
    [{ ...only({ key: 1, written: 3 }, old), retry: { records: [{ key: 1, origin: 0 }] } }, plain],
    { steps: [{ topic: 'orders', from: 0 }], withoutKey: 1 },
  ],
  [
    'a copy stands in for an origin that retention has removed',
    [{ orders: { records: [{}], start: 1 }, retry: { records: [{ origin: 0, ...recent }] } }],
    { steps: [{ topic: 'retry', from: 0 }], events: 1 },
  ],
  [
    'a retried replay returns as its copy, also with --topic',
    [{ ...only({}), retry: { records: [{ origin: -1, ...recent }] } }, { topics: ['orders'] }],
    { steps: [{ topic: 'retry', from: 0 }], events: 1 },
  ],
  [
    'an origin with another record key is not the event',
    [{ ...only({ key: 2, ...old }), retry: { records: [{ key: 1, origin: 0, ...recent }] } }],
    { deleted: [], reasons: ['gone'] },
  ],
  [
    'a compacted event keeps its idempotency key',
    [only({ ...recent, isRemoved: true }, recent)],
    { deleted: ['orders:1'], reasons: ['gone'] },
  ],
  [
    'a database with another topic ID keeps its idempotency keys',
    [{ orders: { records: [recent], stored: { ...stored, topicId: 'other' } } }],
    { steps: [], deleted: [], reasons: ['gone'] },
  ],
  [
    'an offset row from before the period proves nothing',
    [{ orders: { records: [recent], stored: { next: 1, isRecent: false, topicId: 'other', groupId: 'audit' } } }],
    { deleted: ['orders:0'] },
  ],
  ["sendonce's own stored offset is not lowered", [{ orders: { records: [recent], stored } }], { storedStarts: [] }],
  [
    "another library's stored offset is lowered",
    [{ orders: { records: [recent], stored: { ...stored, groupId: null } } }],
    { storedStarts: [{ from: 0 }] },
  ],
  [
    'a record without an idempotency key may have outlived it',
    [only(recent, { written: 1.5 }), plain, { retentionMs: hourMs }],
    { reasons: ['expired'] },
  ],
  [
    "without idempotency keys, the database's retention is another service's",
    [only({ written: 1.5 }), plain, { retentionMs: hourMs }],
    { reasons: ['no-keys'] },
  ],
  [
    'an unknown retention counts as seven days',
    [only({ written: 169 }), { ...plain, sinceMs: 0 }],
    { reasons: ['expired', 'no-keys'] },
  ],
  [
    'a newer event after --until would be overwritten',
    [only({ key: 1, ...recent }, { key: 1, handled: 0.1 }), { untilMs: ago(0.5) }],
    { later: 1, reasons: ['overwritten'] },
  ],
  [
    'a newer event that was retried after --until would be overwritten',
    [
      { ...only({ key: 1, ...recent }, { key: 1 }), retry: { records: [{ key: 1, origin: 1, handled: 0.1 }] } },
      { untilMs: ago(0.5) },
    ],
    { withoutKey: 0, reasons: ['overwritten'] },
  ],
  [
    'events without a record key have no order',
    [only({ key: -1, ...recent }, { key: -1, handled: 0.1 }), { untilMs: ago(0.5) }],
    { later: 1 },
  ],
  [
    'a waiting retry could overtake an earlier event of its record key',
    [{ ...only({ key: 1, ...recent }, { key: 1 }), retry: { records: [{ key: 1, origin: 1 }], committed: 0 } }],
    { reasons: ['overtaken'] },
  ],
  [
    'a waiting retry of another record key is no risk',
    [{ ...only(recent, { key: 1 }), retry: { records: [{ key: 1, origin: 1 }], committed: 0 } }],
    { withoutKey: 0 },
  ],
  [
    'a provider may have forgotten the calls of yesterday',
    [only({ handled: 25 }), { sinceMs: 0 }],
    { reasons: ['old-calls'] },
  ],
  [
    "another topic's old events cause no warning",
    [
      { ...only(recent), refunds: { records: [{ handled: 25 }] } },
      { sinceMs: 0, topics: ['orders'] },
    ],
    { events: 1 },
  ],
  [
    'a database behind the commits may be a copy',
    [{ orders: { records: [recent, {}], stored, storedTo: 2 } }],
    { reasons: ['behind'] },
  ],
  [
    'two events at one offset show a recreated topic',
    [only({ ...recent, isShared: true })],
    { reasons: ['shared-offsets'] },
  ],
  [
    "another group's stored offset shows a shared namespace",
    [{ orders: { records: [recent], stored: { ...stored, groupId: 'audit' } } }],
    { reasons: ['shared-namespace'] },
  ],
  [
    'a plain rewind has none of the risks of deleting',
    [only({ handled: 25 }), { ...plain, sinceMs: 0 }, { announcedGroups: ['audit'] }],
    { events: 1 },
  ],
])('%s', (_, given, expected) => {
  expect(planFor(...given)).toMatchObject({ reasons: [], ...expected });
});
