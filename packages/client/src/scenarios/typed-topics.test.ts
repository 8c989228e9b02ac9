import { memoryStore } from '@sendonce/consumer-dedup';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { start } from '../testkit/service.testkit.ts';
import {
  after,
  before,
  billing,
  events,
  expectSkip,
  expectWaitForDeploy,
  fields,
  recording,
} from '../testkit/typed-topics.testkit.ts';

describe('an event of an unknown type', () => {
  it.each([{ attempts: 1 }, { retryDelaysMs: [1] }, { concurrency: 4 }, { isBatch: true }])(
    'waits visibly for a deploy, and its key stays in order (%j)',
    (options) => expectWaitForDeploy({}, { ...options, commitIntervalMs: 0 }),
  );

  it.each([{}, { isBatch: true }])('can be skipped, and then claims no key (%j)', (options) =>
    expectSkip({}, { ...options, dedup: { store: memoryStore() } }),
  );
});

it('an invalid event of a known type, or a value without a type, is dead-lettered', async () => {
  const { sendonce, kafka } = await start();
  const seen = [];
  const orders = defineTopic('orders', { events: { placed: fields, junk: z.never() } });
  await sendonce.consume({ ...recording(seen), topics: orders, unknownTypes: 'skip' });
  const invalid = [{ type: 'placed', id: 1 }, { type: 'junk' }, { id: 'a' }, { type: 1 }, [], 'text', null];
  await sendonce.publish(
    [...invalid, { type: 'placed', id: 'a' }].map((value) => ({ topic: 'orders', key: 'a', value })),
  );
  await sendonce.idle();
  const codes = kafka.records('billing.dlq').map(({ headers }) => headers['parked-error-code']);
  expect([seen, codes]).toEqual([['placed'], invalid.map(() => 'INVALID_VALUE')]);
});

it('an event from a retry topic is decoded by the definition of its source', async () => {
  const { sendonce } = await start();
  const invoices = defineTopic('invoices', { events: { placed: z.object({ number: z.number() }) } });
  const seen = {};
  const handle = ({ topic, sourceTopic, value }) => {
    if (topic === sourceTopic) throw new Error('declined');
    seen[sourceTopic] = value;
  };
  await sendonce.consume({ ...billing, topics: [before, invoices], retryDelaysMs: [1], handle });
  await sendonce.publish([events[0], invoices.event('placed', { number: 1 })]);
  await sendonce.idle();
  expect(seen).toEqual({ orders: { type: 'placed', id: 'a' }, invoices: { type: 'placed', number: 1 } });
});

it('an asynchronous schema is awaited before anything is written', async () => {
  const { sendonce, kafka } = await start();
  const placed = fields.refine(async ({ id }) => id !== 'bad', 'unknown order');
  const orders = defineTopic('orders', { key: ({ id }) => id, events: { placed } });
  const [good, bad] = ['a', 'bad'].map((id) => orders.event('placed', { id }, { idempotencyKey: id }));
  await expect(sendonce.publish([good, bad])).rejects.toThrow('is invalid: unknown order');
  const seen = [];
  await sendonce.consume({ ...recording(seen), topics: ['orders'], decode: orders, unknownTypes: 'skip' });
  await sendonce.publish(good);
  await sendonce.idle();
  expect(seen).toEqual(['placed']);
  expect(kafka.records('orders')).toMatchObject([
    { key: 'a', value: '{"type":"placed","id":"a"}', headers: { 'idempotency-key': 'a' } },
  ]);
});

it.each([
  [{ topics: [before, after] }, 'two definitions of "orders"'],
  [{ topics: [before], decode: fields }, 'Remove decode'],
  [{ topics: ['orders'], decode: fields, unknownTypes: 'skip' }, 'needs a topic from defineTopic'],
  [{ topics: [before], unknownTypes: 'ignore' }, 'unknownTypes must be'],
])('consume refuses invalid options (%#)', async (options, message) => {
  const { sendonce } = await start();
  await expect(sendonce.consume({ ...recording([]), ...options })).rejects.toThrow(message);
});

describe('a long number', () => {
  const accounts = ['1800000000000000001', '1900000000000000001'];
  async function handled(options) {
    const { sendonce, kafka, logs } = await start();
    const seen = [];
    await sendonce.consume({ ...billing, ...options, topics: ['orders'], handle: ({ value }) => seen.push(value.id) });
    await sendonce.publish(
      accounts.map((id) => ({ topic: 'orders', key: 'a', value: `{"id":${id},"unread":2${id}}` })),
    );
    await sendonce.idle();
    return { seen, kafka, warnings: logs.filter(({ level }) => level === 'warn').map(({ message }) => message) };
  }

  it('reaches the handler exactly, while a key function derives the key that earlier releases stored', async () => {
    const keys = new Set();
    const key = ({ decodedValue: { id } }) => keys.add(id) && id;
    const options = { decode: z.object({ id: z.coerce.string() }), dedup: { store: memoryStore(), key } };
    expect(await handled(options)).toMatchObject({ seen: accounts, warnings: [] });
    expect([...keys]).toEqual(['1800000000000000000', '1900000000000000000']);
  });

  it.each([
    [z.number(), [], 2],
    [z.coerce.bigint(), accounts.map(BigInt), 0],
  ])('is a dead letter in a number field, and exact in a bigint field (%#)', async (id, seen, deadLetters) => {
    for (const dedup of [{ store: memoryStore() }, undefined]) {
      const result = await handled({
        decode: z.object({ id }),
        deadLetterTopic: 'billing.dlq',
        ...(dedup && { dedup }),
      });
      expect([result.seen, result.kafka.records('billing.dlq').length]).toEqual([seen, deadLetters]);
    }
  });

  it.each([z.object({ id: z.unknown() }), (bytes) => ({ id: JSON.parse(bytes).id })])(
    'is reported once if the handler gets it rounded (%#)',
    async (decode) => {
      expect((await handled({ decode })).warnings).toEqual([
        expect.stringContaining('The field "id" of topic "orders"'),
      ]);
    },
  );
});

it('with a lease store, defaults and stripped fields leave the keys that release 47dc6800 derived', async () => {
  const { sendonce, kafka } = await start();
  const { event } = defineTopic('invoices', {
    events: {
      random: fields.extend({ n: z.number().default(Math.random) }),
      fixed: fields.extend({ n: z.number().default(1) }),
      renamed: fields.transform(({ id }) => ({ order: id })),
    },
  });
  const row = { id: 'a', hash: 'x' };
  const handle = (_, { publish }) =>
    publish([event('random', { id: 'a' }), event('fixed', row), event('renamed', row)]);
  await sendonce.consume({ ...billing, topics: ['orders'], dedup: { store: memoryStore() }, handle });
  await sendonce.publish({ topic: 'orders', value: 'a', idempotencyKey: 'a' });
  await sendonce.idle();
  expect(kafka.records('invoices').map(({ headers }) => headers['idempotency-key'])).toEqual([
    '7f4f7581-3601-8072-808d-0b7bfc431666',
    'c4a30c45-eaac-832f-8aa6-88c8fa2abdda',
    'b39941c3-dc68-8c3c-8313-6f439f711009',
  ]);
});
