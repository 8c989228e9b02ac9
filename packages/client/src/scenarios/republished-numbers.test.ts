import { memoryStore } from '@sendonce/consumer-dedup';
import { type } from 'arktype';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
const [id, neighbour] = ['712345678901234567', '712345678901234568'];
const loose = z.looseObject({ n: z.number() });
const invoices = defineTopic('invoices', { events: { copied: loose }, type: false });
const parse = (bytes) => JSON.parse(bytes);

async function forwarded(value, eventOf, options, clientOptions = {}) {
  const { sendonce, kafka } = await start(clientOptions);
  await sendonce.consume({
    groupId: 'billing',
    topics: ['orders'],
    deadLetterTopic: 'billing.dlq',
    attempts: 1,
    handle: (message, { publish }) => publish({ topic: 'invoices', ...eventOf(message.value) }),
    ...options,
  });
  await sendonce.publish({ topic: 'orders', value, idempotencyKey: 'a' });
  await sendonce.idle();
  return { sent: kafka.records('invoices'), dead: kafka.records('billing.dlq') };
}

it.each([
  ['as it is', loose, (value) => ({ value })],
  ['in a copy', type({ n: 'number' }), (value) => ({ value: structuredClone(value) })],
  ['field by field', parse, ({ n, id, all }) => ({ value: { n, id, all: [...all] } })],
  ['in a typed event', loose, (value) => invoices.event('copied', value)],
])('an undeclared 64-bit integer keeps its digits when a handler publishes it %s', async (_, decode, eventOf) => {
  const value = `{"n":1,"id":${id},"all":[-${id},1${id}0001,12345678901234567000]}`;
  for (const clientOptions of [{}, { postgres: db }]) {
    const { sent } = await forwarded(value, eventOf, { decode }, clientOptions);
    expect(sent.map((record) => record.value)).toEqual([value]);
  }
});

it('neighbouring integers keep their own digits, or are refused where they cannot be told apart', async () => {
  const value = `{"n":1,"ids":[${id},${neighbour}]}`;
  const whole = await forwarded(value, (all) => ({ value: { ...all } }), { decode: loose });
  expect(whole.sent.map((record) => record.value)).toEqual([value]);
  const picked = await forwarded(value, ({ ids }) => ({ value: { id: ids[1] } }), { decode: loose });
  expect([picked.sent.length, picked.dead.length]).toEqual([0, 1]);
});

it('the derived key is that of the rounded value, which the last release has sent', async () => {
  const value = `{"n":1,"id":${id}}`;
  const records = [];
  for (const eventOf of [(all) => ({ value: all }), (all) => ({ value: JSON.stringify(all) })])
    records.push(...(await forwarded(value, eventOf, { decode: loose, dedup: { store: memoryStore() } })).sent);
  expect(records.map((record) => record.value)).toEqual([value, '{"n":1,"id":712345678901234600}']);
  expect(records[0].headers['idempotency-key']).toBe(records[1].headers['idempotency-key']);
});
