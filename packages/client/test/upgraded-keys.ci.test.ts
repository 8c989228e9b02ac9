/**
 * 0.12.0 has charged or published for an event, and then failed. Today's code finishes the event, and must use the same idempotency keys.
 * That release is the last in which the option `strict` decided how keys derive.
 */
import { join } from 'node:path';
import { checkOutRelease } from '@sendonce/test-services/releases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import * as current from '../src/index.ts';
import { useServers } from './stores.testkit.ts';

const { tree, remove } = checkOutRelease('3a2cdc08');
afterAll(remove);
const released: typeof current = await import(join(tree, 'packages/client/src/index.ts'));
const connect = useServers();
const anything = {
  '~standard': { version: 1, vendor: 'test', validate: (value: unknown) => ({ value: value as object }) },
} as const;
const traceparent = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`;
const effects = ['a call', 'an unanswered call', 'an event with a trace header'] as const;

describe.each([
  ['Postgres', true],
  ['Postgres', false],
  ['Redis', true],
  ['no store', true],
] as const)('with %s, after 0.12.0 with strict: %s,', (store, strict) => {
  const cases = effects.flatMap((effect) => (['has', 'lacks'] as const).map((field) => [effect, field] as const));

  it.each(cases)('%s keeps its key if the handled event %s the field of dedup.key', async (effect, field) => {
    const { pool, redis } = await connect();
    const kafka = createMemoryCluster({ brokers: 1, topics: { orders: { partitions: 1 }, invoices: {} } });
    const server = await kafka.listen();
    onTestFinished(() => server.close());
    const { brokers } = server;
    const keys: unknown[] = [];
    let failures = 0;

    async function serve(sdk: typeof current, fails: boolean) {
      const stores = { Postgres: { postgres: pool }, Redis: { redis }, 'no store': {} }[store];
      const sendonce = await sdk.createClient({ kafka: { brokers }, logger() {}, ...stores, ...(fails && { strict }) });
      onTestFinished(() => sendonce.close());
      const dedup = { key: { jsonPointer: '/paymentId' } };
      await sendonce.consume({
        groupId: 'billing',
        topics: [sdk.defineTopic('orders', { events: { placed: anything }, dedup })],
        // This is the upgrade step for a topic in which only some events have the field.
        ...(!fails && store !== 'no store' && { dedup: { onMissingKey: 'use-position' } }),
        onFailure: () => {
          failures++;
          return { outcome: 'retry', afterMs: 3_600_000 };
        },
        async handle(_, { call, publish }) {
          const charge = ({ idempotencyKey }: { idempotencyKey: string }) => {
            keys.push(idempotencyKey);
            if (fails && effect === 'an unanswered call') throw new Error('no answer');
          };
          const event = { topic: 'invoices', value: 'x', headers: { traceparent } };
          await (effect === 'an event with a trace header' ? publish(event) : call('charge', charge));
          if (fails) throw new Error('a later step fails');
        },
      });
      return sendonce;
    }

    const old = await serve(released, true);
    const value = { type: 'placed', ...(field === 'has' && { paymentId: 'payment-1' }) };
    await old.publish({ topic: 'orders', value, idempotencyKey: 'order-1' });
    await vi.waitUntil(() => failures === 1, 60_000);
    await old.close();
    await (await serve(current, false)).idle({ timeoutMs: 60_000 });

    keys.push(...kafka.records('invoices').map(({ headers }) => headers['idempotency-key']));
    const isRepeated = store !== 'Postgres' || effect === 'an unanswered call';
    expect(keys).toEqual(isRepeated ? [keys[0], keys[0]] : [expect.any(String)]);
    if (store === 'Postgres') expect((await pool.query('TABLE sendonce.sendonce_dedup_v7_calls')).rows).toEqual([]);
  });
});

it('a service on 0.12.0 that passes headers on derives one key from copies with and without a default’s header', async () => {
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: { partitions: 1 }, invoices: {} } });
  const server = await kafka.listen();
  onTestFinished(() => server.close());
  const options = { kafka: { brokers: server.brokers }, logger() {}, strict: true };
  const [old, upgraded] = [await released.createClient(options), await current.createClient(options)];
  onTestFinished(() => Promise.all([old.close(), upgraded.close()]).then(() => {}));
  const orders = current.defineTopic('orders', {
    events: { placed: z.object({ currency: z.string().default('EUR') }) },
  });
  for (const given of [{}, { currency: 'EUR' }])
    await upgraded.publish(orders.event('placed', given, { idempotencyKey: 'order-1' }));
  await old.consume({
    groupId: 'billing',
    topics: ['orders'],
    handle: ({ headers }, { publish }) => publish({ topic: 'invoices', value: 'x', headers }),
  });
  await old.idle({ timeoutMs: 60_000 });

  expect(kafka.records('orders').map(({ headers }) => Object.keys(headers).length)).toEqual([2, 1]);
  const [first, second] = kafka.records('invoices').map(({ headers }) => headers['idempotency-key']);
  expect([first, second]).toEqual([expect.any(String), first]);
});
