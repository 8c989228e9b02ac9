/** A schema's default, such as the time, differs in each copy of an event. The next service must still take the copies for duplicates. */
import { memoryStore } from '@sendonce/consumer-dedup';
import { deriveIdempotencyKey } from '@sendonce/outbox';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
let clock = 0;
const issued = z.object({ id: z.string(), total: z.number().optional(), at: z.number().default(() => ++clock) });
const define = (name = 'invoices', options = {}) => defineTopic(name, { events: { issued }, ...options });
const invoices = define();
const retryOnce = ({ attempt }) => (attempt === 1 ? { outcome: 'retry', afterMs: 1 } : { outcome: 'skipped' });

/** Returns the IDs that the next service handles, and the codes of its failures. */
async function ledger({ sendonce }, topic = invoices, options = { dedup: { store: memoryStore() } }) {
  const [booked, failures] = [[], []];
  const onFailure = ({ error }) => {
    failures.push(error.code);
    return { outcome: 'skipped' };
  };
  const handle = ({ value }) => void booked.push(value.id);
  await sendonce.consume({ groupId: 'ledger', topics: [topic], onFailure, handle, ...options });
  await sendonce.idle();
  return [booked, failures];
}

describe.each([
  ['no store', {}, () => ({})],
  ['a lease store', {}, () => ({ dedup: { store: memoryStore() } })],
  ['an outbox and dedup: false', { postgres: db }, () => ({ dedup: false })],
])('a handler with %s', (_, clientOptions, options) => {
  it.each([
    ['a derived key', invoices, {}],
    ['its own key', invoices, { idempotencyKey: 'invoice-a' }],
    ['the key of its definition', define('invoices', { dedup: { key: { jsonPointer: '/id' } } }), {}],
  ])('repeats an event with %s, which the next service skips', async (_, topic, more) => {
    const service = await start(clientOptions);
    await service.sendonce.publish({ topic: 'orders', value: 'a' });
    const handle = async (_, { publish, attempt }) => {
      await publish(topic.event('issued', { id: 'a' }, { key: 'a', ...more }));
      if (attempt === 1) throw new Error('a later step fails');
    };
    await service.sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      onFailure: retryOnce,
      handle,
      ...options(),
    });
    await service.sendonce.idle();
    expect(new Set(service.kafka.records('invoices').map(({ value }) => String(value))).size).toBe(2);
    const store = clientOptions.postgres ? {} : undefined;
    expect(await ledger(service, topic, store)).toEqual([['a'], []]);
  });
});

class Invoice {
  id = 'a';
  #total;
  constructor(total) {
    this.#total = total;
  }
  get total() {
    return this.#total;
  }
}

const once = { key: 'a', idempotencyKey: 'invoice-a' };
const changed = (total) => {
  const event = invoices.event('issued', { id: 'a' }, once);
  event.value.total = total;
  return event;
};

it.each([
  ['a given field', (total) => invoices.event('issued', { id: 'a', total }, once)],
  ['a field that has a default, and is given', (at) => invoices.event('issued', { id: 'a', at }, once)],
  ['a getter’s value', (total) => invoices.event('issued', new Invoice(total), once)],
  ['a field that was changed after event()', changed],
])('two events under one key still conflict if they differ in %s', async (_, eventOf) => {
  const service = await start();
  await service.sendonce.publish([eventOf(1), eventOf(2)]);
  expect(await ledger(service)).toEqual([['a'], ['CONFLICT']]);
});

/** Returns the header that an event of `topic` gets. */
async function inputHeaderOf({ sendonce, kafka }, topic) {
  await sendonce.publish(topic.event('issued', { id: 'a' }, once));
  return { 'sw8-sendonce-input': String(kafka.records(topic.name)[0].headers['sw8-sendonce-input']) };
}

it('the header matches its vector, which must never change', async () => {
  const headers = await inputHeaderOf(await start(), invoices);
  expect(headers).toEqual({ 'sw8-sendonce-input': 'invoices iU-gtiAjBl8f1vS8j12icT' });
});

it('a header that a stream processor has copied from another topic hides no conflict', async () => {
  const service = await start();
  const headers = { ...(await inputHeaderOf(service, define('orders'))), 'idempotency-key': 'copied' };
  for (const id of 'ab') {
    const value = JSON.stringify({ type: 'issued', id, at: 1 });
    await service.sendonce.producer.send({ topic: 'invoices', key: 'a', value, headers });
  }
  expect(await ledger(service)).toEqual([['a'], ['CONFLICT']]);
});

it('a header that is passed on within its topic hides no conflict', async () => {
  const service = await start();
  const headers = await inputHeaderOf(service, invoices);
  await service.sendonce.publish(invoices.event('issued', { id: 'b', at: 1 }, { ...once, headers }));
  expect(await ledger(service)).toEqual([['a'], ['CONFLICT']]);
});

it.each([{}, { 'sw8-sendonce-input': `invoices ${'x'.repeat(22)}` }])(
  'neither an event’s own header nor the given headers %o enter its derived key',
  async (headers) => {
    const { sendonce, kafka } = await start();
    await sendonce.publish({ topic: 'orders', value: 'a' });
    let expected: string | null = null;
    const handle = (_, { publish, attempt }) => {
      if (attempt > 1) return publish(invoices.event('issued', { id: 'a' }, { headers }));
      expected = deriveIdempotencyKey({ topic: 'invoices', value: '{"type":"issued","id":"a"}' });
      throw new Error('the retry publishes');
    };
    await sendonce.consume({ groupId: 'billing', topics: ['orders'], onFailure: retryOnce, handle });
    await sendonce.idle();
    expect(kafka.records('invoices').map(({ headers }) => headers['idempotency-key'])).toEqual([expected]);
  },
);
