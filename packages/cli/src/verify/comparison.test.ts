import { expect, test } from 'vitest';
import { Comparison } from './comparison.ts';
import type { OutboxEvent, TopicEvidence } from './evidence.ts';
import { Fingerprints } from './fingerprints.ts';
import { exitCodeOf, verdictOf } from './verdict.ts';

type Given = Partial<OutboxEvent> & { readonly isLost?: boolean };

const timeMs = 1_000_000;
const found: Given = {};
const lost: Given = { isLost: true };
const other: Given = { key: Buffer.from('other') };
const sameId: Given = { idempotencyKey: Buffer.from('same') };
const cut = (firstMs: number): Partial<TopicEvidence> => ({ cuts: [{ partition: 0, firstMs }] });

function compare(given: readonly Given[], facts: Partial<TopicEvidence>): Comparison {
  const common = { topic: 'orders', key: Buffer.from('a'), digest: '', partition: null, earliestMs: timeMs };
  const events = given.map((each, id) => ({ ...common, id, sentAtUs: id, idempotencyKey: Buffer.from([id]), ...each }));
  const records = new Fingerprints();
  for (const event of events) if (!event.isLost) records.add(event);
  const kept = { name: 'orders', earliestMs: timeMs, lastSentAtUs: 10, maxBackdatedMs: 0 };
  const sound = { exists: true, hasOlderRecords: false, mayBeRenamed: false, isCompacted: false, cuts: [] };
  const comparison = new Comparison([{ ...kept, ...sound, records, ...facts }], 10);
  for (const event of events) comparison.add(event);
  return comparison;
}

test.for<[string, Given[], Partial<TopicEvidence>, string[], number]>([
  ['another record key overtakes nothing', [found, lost, other], {}, [''], 1],
  ['events without a record key have no order', [found, { ...lost, key: null }, { key: null }], {}, [''], 1],
  [
    'a present event overtakes all lost ones before it',
    [found, lost, lost, found, lost],
    {},
    ['overtaken', 'overtaken', ''],
    1,
  ],
  ['an event that was sent during the check overtakes', [found, lost, { ...lost, sentAtUs: 11 }], {}, ['overtaken'], 1],
  ['a waiting event that Kafka has overtakes', [found, lost, { sentAtUs: null }], {}, ['overtaken'], 1],
  ['a waiting event that Kafka lacks does not overtake', [found, lost, { ...lost, sentAtUs: null }], {}, [''], 1],
  ['a conflicting event does not hide a lost one', [sameId, { ...lost, ...sameId, digest: 'x' }], {}, [''], 1],
  ['an event without an idempotency key is held back', [found, { ...lost, idempotencyKey: null }], {}, ['no-key'], 1],
  ['an older record shows that the topic was not deleted', [lost, other], { hasOlderRecords: true }, [''], 1],
  ['a cut long before an event does not explain its loss', [found, lost], cut(0), [''], 1],
  ['a cut within the clock margin may explain a loss', [found, lost], cut(timeMs - 59_000), ['expired'], 3],
  ['a cut does not explain a loss in another partition', [found, { ...lost, partition: 1 }], cut(Infinity), [''], 1],
  ['compaction explains a replaced event', [lost, found], { isCompacted: true }, [], 0],
  ['compaction stays within a partition', [found, lost, { partition: 1 }], { isCompacted: true }, ['compacted'], 3],
  [
    'unreadable settings leave compaction open',
    [found, lost, found],
    { isCompacted: null },
    ['overtaken,compacted'],
    3,
  ],
  ['a repeated ID makes the order unknown', [found, { ...lost, id: 0 }], {}, ['renumbered'], 1],
])('%s', ([, events, facts, doubts, exitCode]) => {
  const verdict = verdictOf(compare(events, facts), []);
  expect(verdict.listed.map((each) => each.doubts.join())).toEqual(doubts);
  expect(exitCodeOf(verdict, [], false)).toBe(exitCode);
});
