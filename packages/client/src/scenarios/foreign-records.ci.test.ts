import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { start, usePGlite } from '../testkit/service.testkit.ts';

const postgres = usePGlite();

/** Sends the records as another team's producer would, and reads them. */
async function read(records, { isBatch, ...options } = {}) {
  const service = await start({ postgres });
  const { sendonce, kafka } = service;
  await sendonce.producer.sendBatch(records.map((record) => ({ topic: 'invoices', ...record })));
  const seen = [];
  const handle = ({ key, value }) => void seen.push(`${key}=${value}`);
  const handler = isBatch ? { handleBatch: (messages) => messages.forEach(handle) } : { handle };
  await sendonce.consume({
    groupId: 'billing',
    topics: 'invoices',
    deadLetterTopic: 'billing.dlq',
    ...handler,
    ...options,
  });
  await sendonce.idle();
  return { ...service, seen, errors: kafka.records('billing.dlq').map(({ headers }) => headers['parked-error']) };
}

const headers = { 'idempotency-key': 'post-1' };

describe('one idempotency key under several record keys', () => {
  const setting = "[{ header: 'idempotency-key' }, 'record-key']";
  const fanOut = ['ann', 'bob', 'ann', null].map((key) => ({ key, value: 'x', headers }));

  it.each([{}, { isBatch: true }, { messagesPerTransaction: 10 }, { dedup: { store: memoryStore() } }])(
    'is dead-lettered with the setting that handles them all (%#)',
    async (options) => {
      const { seen, errors } = await read(fanOut, options);
      expect([seen, errors]).toEqual([['ann=x'], Array(2).fill(expect.stringContaining(setting))]);
    },
  );

  it.each([{ dedup: { scope: 'namespace' } }, { dedup: { fingerprint: false } }])(
    'is skipped with a warning if the consumer has defined what is the same event (%#)',
    async (options) => {
      const { seen, errors, logs } = await read(fanOut, options);
      expect([seen, errors]).toEqual([['ann=x'], []]);
      expect(logs.filter(({ code }) => code === 'SENDONCE_KEY_SHARED')).toMatchObject([
        { topic: 'invoices', offset: '1', message: expect.stringContaining(setting) },
      ]);
    },
  );

  it('blocks its partition without a dead-letter topic', async () => {
    await expect(read(fanOut, { deadLetterTopic: undefined })).rejects.toMatchObject({
      message: expect.stringContaining('offset 1 failed: error CONFLICT'),
      cause: { message: expect.stringContaining('a different record key') },
    });
  });

  it('gets that setting also if dedup.key finds nothing in it', async () => {
    const { errors } = await read(fanOut, { dedup: { key: { header: 'ce_id' }, onMissingKey: 'use-position' } });
    expect(errors).toEqual(Array(2).fill(expect.stringContaining(setting)));
  });

  it('has one effect for each with that setting', async () => {
    const dedup = { key: [{ header: 'idempotency-key' }, 'record-key'] };
    expect(await read([...fanOut, ...fanOut], { dedup })).toMatchObject({
      seen: ['ann=x', 'bob=x', 'null=x'],
      errors: [],
    });
  });
});

describe('a resent tombstone', () => {
  const run = ['1', null, '2'].map((value) => ({ key: 'row', value }));
  const key = { jsonPointer: '' };

  it('is refused if only the events around it have keys', async () => {
    const { seen, errors } = await read([...run, ...run], { dedup: { key } });
    expect([seen, errors]).toEqual([['row=1', 'row=2'], Array(2).fill(expect.stringContaining("tombstones: 'skip'"))]);
  });

  it('is refused also by a definition that handles tombstones', async () => {
    const dedup = { key: { header: 'event-id' } };
    const topics = defineTopic('invoices', { events: { row: z.object({}) }, type: false, tombstones: 'handle', dedup });
    const rows = run.map(({ key, value }) => ({
      key,
      value: value && '{}',
      headers: value ? { 'event-id': value } : {},
    }));
    const { seen, errors } = await read([...rows, ...rows], { topics });
    expect([seen.length, errors]).toEqual([2, Array(2).fill(expect.stringContaining("'use-position'"))]);
  });

  it('is a duplicate if it has an idempotency key', async () => {
    const keyed = run.with(1, { ...run[1], headers });
    expect((await read([...keyed, ...keyed], { dedup: { key } })).seen).toEqual(['row=1', 'row=null', 'row=2']);
  });

  it.each([
    [{}, 6],
    [{ key, onMissingKey: 'use-position' }, 4],
  ])('is handled by position with %j', async (dedup, count) => {
    expect((await read([...run, ...run], { dedup })).seen).toHaveLength(count);
  });
});

describe("with 'use-position', a message in which dedup.key finds nothing", () => {
  const key = { header: 'ce_id' };
  const onMissingKey = 'use-position';

  it('is deduplicated by its idempotency key', async () => {
    const { seen, warnings } = await read(Array(2).fill({ key: 'a', value: 'x', headers }), {
      dedup: { key, onMissingKey },
    });
    expect([seen, warnings()]).toEqual([['a=x'], []]);
  });

  it('is a duplicate if a release that ignored the header has stored its position', async () => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', key, onMissingKey });
    const statusOf = async (offset, headers) =>
      (await dedup.process({ topic: 't', partition: 0, offset, value: 'x', headers }, () => {})).status;
    expect([await statusOf(0), await statusOf(0, headers)]).toEqual(['processed', 'duplicate']);
  });

  it('derives the keys of its calls and events from its idempotency key', async () => {
    const { sendonce, kafka } = await start();
    await sendonce.producer.send({ topic: 'invoices', value: 'x', headers });
    const calls = [];
    const handle = async (_, { call, publish }) => {
      await call('charge', ({ idempotencyKey }) => void calls.push(idempotencyKey));
      await publish({ topic: 'orders', key: 'a', value: 'y' });
    };
    for (const [groupId, own] of Object.entries({ byHeader: undefined, byFallback: key }))
      await sendonce.consume({
        groupId,
        topics: 'invoices',
        dedup: { store: memoryStore(), namespace: 'n', key: own, onMissingKey },
        handle,
      });
    await sendonce.idle();
    const events = kafka.records('orders').map((record) => record.headers['idempotency-key']);
    expect([calls, events]).toEqual([Array(2).fill(calls[0]), Array(2).fill(events[0])]);
  });
});

it('publish leaves out undefined headers', async () => {
  const { sendonce, kafka } = await start();
  await sendonce.publish({ topic: 'invoices', value: 'x', headers: { ...headers, ce_subject: undefined } });
  expect(kafka.records('invoices')[0].headers).toStrictEqual(headers);
});
