import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Outcome } from '../model/outcome.ts';
import type { StoredRecord } from '../model/store.ts';
import { type Entry, groupByKey, nextOffsets, type Read } from './batch-plan.ts';
import { Found } from './found.ts';

const nowhere = { topic: null, partition: null, offset: null };

function entries(keys: readonly string[]): Read<string>[] {
  return keys.map((key, index) => ({
    message: key,
    index,
    key: Buffer.from(key),
    businessKey: Buffer.from(key),
    formerKey: null,
    fingerprint: null,
    source: nowhere,
    note: null,
    repeats: [],
  }));
}

const record: StoredRecord = { processedAtMs: 0, source: nowhere, fingerprint: null, note: null, result: null };

describe('D5: grouping a batch’s events by idempotency key', () => {
  it('each idempotency key is claimed once, in an order that does not depend on the order of the events', async () => {
    await fc.assert(
      fc.property(fc.array(fc.string({ minLength: 1, maxLength: 3 })), fc.array(fc.nat()), (keys, shuffle) => {
        const shuffled = keys
          .map((key, index) => ({ key, at: shuffle[index] ?? 0 }))
          .sort((a, b) => a.at - b.at)
          .map(({ key }) => key);
        const order = (of: readonly string[]) => groupByKey(entries(of), 'by-key').map(({ key }) => key.toString());
        expect(order(keys)).toEqual(order(shuffled));
        expect(new Set(order(keys)).size).toBe(order(keys).length);
      }),
    );
  });

  it('the first event with each idempotency key is reported as processed, and later events with that key as duplicates', async () => {
    await fc.assert(
      fc.property(fc.array(fc.constantFrom('a', 'b', 'c', 'd')), (keys) => {
        const found = new Found<string>();
        for (const group of groupByKey(entries(keys), 'by-message')) found.processed(group, record, '', 1);
        const outcomes = found.outcomes as Outcome<string>[];
        expect(outcomes.map(({ key }) => key!.toString())).toEqual(keys);
        expect(outcomes.map(({ status }) => status)).toEqual(
          keys.map((key, index) => (keys.indexOf(key) === index ? 'processed' : 'duplicate')),
        );
      }),
    );
  });

  it('a store that takes no locks gets the idempotency keys in the order of the events', () => {
    expect(groupByKey(entries(['b', 'a', 'b']), 'by-message').map(({ key }) => key.toString())).toEqual(['b', 'a']);
  });

  it('when an event fails, a later event with the same idempotency key is reported with the same failure', () => {
    const reads = entries(['a', 'a']);
    const groups = groupByKey(reads, 'by-message');
    const failed: Outcome<never> = {
      status: 'failed',
      key: (reads[0] as Entry<string>).key,
      reason: 'handler',
      error: 1,
    };
    expect(new Found().fail(groups, 'handler', 1).outcomes).toEqual([failed, failed]);
  });
});

describe('D2: the offsets that the deduplicator stores after a batch', () => {
  const source = (partition: number, offset: bigint) => ({ topic: 't', partition, offset });
  const ok: Outcome = {
    status: 'duplicate',
    key: Buffer.from('k'),
    first: { processedAt: new Date(), source: nowhere, note: null, result: 1 },
  };
  const bad: Outcome = { status: 'failed', key: null, reason: 'message', error: 1 };

  it.each(['topic', 'partition', 'offset'])('an event whose %s is unknown stores no offset', (field) => {
    expect(nextOffsets([{ ...source(0, 5n), [field]: null }], [ok], undefined)).toEqual([]);
  });

  it('a partition’s stored offset stops at its earliest failed event, whatever the order of the batch', () => {
    expect(nextOffsets([source(0, 7n), source(0, 5n), source(0, 6n)], [ok, ok, bad], undefined)).toEqual([
      { topic: 't', topicId: null, partition: 0, nextOffset: 6n, reader: null, processedFrom: null },
    ]);
  });

  it('no offset is stored for a partition whose first event failed, while another partition’s offset still advances', () => {
    expect(nextOffsets([source(1, 5n), source(0, 9n)], [bad, ok], undefined)).toMatchObject([
      { partition: 0, nextOffset: 10n },
    ]);
  });

  it('each partition’s entry also holds the topic ID, if known, and the offset of the first event that the batch newly processed', () => {
    const done: Outcome = { status: 'processed', key: Buffer.from('k'), result: null, attempt: 1 };
    const at = { topic: 't', topicId: 'second', partition: 0 };
    const sources = [source(0, 4n), source(0, 5n), source(0, 6n), source(0, 8n), { ...source(0, 9n), topic: 'other' }];
    expect(nextOffsets(sources, [ok, done, done, bad, ok], at)).toEqual([
      { topic: 'other', topicId: null, partition: 0, nextOffset: 10n, reader: null, processedFrom: null },
      { topic: 't', topicId: 'second', partition: 0, nextOffset: 7n, reader: null, processedFrom: 5n },
    ]);
  });
});
