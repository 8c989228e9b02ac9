import { messagesOf } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { forwarded } from '@sendonce/producer-core';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { billing, order, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
const incoming = { ...order('a'), idempotencyKey: 'order-a', headers: { 'correlation-id': 'request-1' } };
const asText = (headers) => Object.fromEntries(headers.map(([name, value]) => [name, String(value)]));
const copies = [(headers) => headers, (headers) => [...headers], (headers) => Object.fromEntries(headers), asText];
const fanOut = (headers) => copies.map((copy) => ({ topic: 'invoices', value: 'same', headers: copy(headers) }));
const keysIn = (kafka) => kafka.records('invoices').map(({ headers }) => headers['idempotency-key']);

function expectOwnKeys(kafka, count = copies.length) {
  const own = { 'correlation-id': 'request-1', 'idempotency-key': expect.not.stringContaining('order-a') };
  const sent = kafka.records('invoices').map(({ headers: { 'sw8-sendonce-cause': _, ...others } }) => others);
  expect(sent).toEqual(new Array(count).fill(own));
  expect(new Set(keysIn(kafka)).size).toBe(count);
}

async function run(options, consuming, event = incoming) {
  const { sendonce, kafka } = await start(options);
  await sendonce.consume({ ...billing, handle: undefined, ...consuming(sendonce) });
  await sendonce.publish(event);
  await sendonce.idle();
  return kafka;
}

describe('copied headers give an event no business key', () => {
  const inHandler = () => ({ handle: ({ headers }, { publish }) => publish(fanOut(headers)) });

  it.each([
    ['a handler', { postgres: db }, inHandler],
    ['a handler without a database', {}, inHandler],
    [
      'a batch',
      { postgres: db },
      () => ({ handleBatch: ([message], { publish }) => publish(fanOut(message.headers), { message }) }),
    ],
    [
      'outbox.add',
      { postgres: db },
      ({ outbox }) => ({ handle: ({ headers }, { client }) => outbox.add(client, fanOut(headers)) }),
    ],
    [
      'a transaction in a handler with leases',
      { postgres: db },
      ({ transaction }) => ({
        dedup: { store: memoryStore() },
        handle: ({ headers }) => transaction(({ publish }) => publish(fanOut(headers))),
      }),
    ],
  ])('in %s', async (_, options, consuming) => {
    expectOwnKeys(await run(options, consuming));
  });

  it('outside a handler', async () => {
    const { sendonce, kafka } = await start();
    await sendonce.publish(incoming);
    const reading = { transport: sendonce.transport(), groupId: 'script', topics: ['orders'], untilEnd: true };
    for await (const { headers } of messagesOf(reading)) await sendonce.publish(fanOut(headers).slice(0, 3));
    expectOwnKeys(kafka, 3);
  });

  it('from another client’s message in a deduplicator', async () => {
    const { sendonce, kafka } = await start({ postgres: db });
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'billing', logger: () => {} });
    onTestFinished(() => dedup.close());
    const headers = { 'idempotency-key': Buffer.from('order-a'), 'correlation-id': Buffer.from('request-1') };
    const records = fanOut(Object.entries(headers));
    await dedup.process({ topic: 'orders', headers }, () => db.transaction((tx) => sendonce.outbox.add(tx, records)));
    await sendonce.idle();
    expectOwnKeys(kafka);
  });

  it('that another event of the topic has, if the key was the only header and became text', async () => {
    const events = (headers) => ['ann', 'bob', 'cy'].map((key) => ({ topic: 'invoices', key, value: 1, headers }));
    const handle = ({ headers }, { publish }) => publish(events(asText(headers)));
    const kafka = await run({}, () => ({ handle }), { ...incoming, headers: {} });
    expect(new Set(keysIn(kafka)).size).toBe(3);
  });
});

it('an event keeps a business key that is set on purpose, also that of the message', async () => {
  const handle = ({ headers }, { publish }) =>
    publish(
      [
        { headers, idempotencyKey: 'order-a' },
        { headers: { 'idempotency-key': 'order-a' } },
        { headers: [...headers, ['idempotency-key', 'own']] },
        { headers: { ...asText(headers), 'idempotency-key': Buffer.from('bytes') } },
        forwarded({ topic: 'invoices', key: 'k', value: 'same', headers }),
      ].map((event) => ({ topic: 'invoices', key: 'k', value: 'same', ...event })),
    );
  const kafka = await run({ postgres: db }, () => ({ handle }));
  expect(keysIn(kafka)).toEqual(['order-a', 'order-a', 'own', 'bytes', 'order-a']);
});

it('routing headers stay with a moved or replayed message, and do not pass to a new event', async () => {
  const { sendonce, kafka } = await start();
  const handle = vi.fn(async ({ headers }, { attempt, publish }) => {
    if (attempt === 2) await publish(fanOut(headers));
    throw new Error('declined');
  });
  const consumer = await sendonce.consume({ ...billing, handle, deadLetterTopic: 'billing.dlq', retryDelaysMs: [1] });
  await sendonce.publish(incoming);
  await sendonce.idle();
  await consumer.close();
  await sendonce.consume({
    groupId: 'repair',
    topics: ['billing.dlq'],
    handle: ({ key, value, headers }, { publish }) =>
      publish([...fanOut(headers), { topic: 'orders', key, value, headers }]),
  });
  await sendonce.idle();
  expectOwnKeys(kafka, 2 * copies.length);
  const moved = ['billing.retry-1', 'billing.dlq', 'orders'].map((topic) => kafka.records(topic).at(-1).headers);
  expect(moved).toMatchObject([
    { 'idempotency-key': 'order-a', 'delayed-topic': 'orders' },
    { 'idempotency-key': 'order-a', 'parked-topic': 'orders' },
    { 'idempotency-key': 'order-a', 'parked-topic': 'orders' },
  ]);
});

it('a sender’s own headers with the names of routing headers are kept', async () => {
  const { sendonce, kafka } = await start();
  const headers = { 'parked-topic': 'cars', 'returned-times': '2', 'idempotency-key': 'own' };
  await sendonce.publish({ topic: 'invoices', value: 1, headers });
  expect(kafka.records('invoices')[0].headers).toEqual(headers);
});
