/** The table in docs/guide/guarantees.md, with one test for each cell, and the exceptions that the manual states for it. */
import { describe, expect, it } from 'vitest';
import type { HandlerContext } from '../src/index.ts';
import { type Service, useStores } from './stores.testkit.ts';

const start = useStores();

/** Delivers the order "duplicate" twice, and the order "failed" once. The latter's first run fails after its effect. */
async function deliver({ sendonce, idle }: Service, effect: (id: string, context: HandlerContext) => unknown) {
  await sendonce.consume({
    groupId: 'billing',
    topics: ['orders'],
    async handle({ value }, context) {
      await effect(String(value), context);
      if (String(value) === 'failed' && context.attempt === 1) throw new Error('A later step has failed.');
    },
  });
  for (const id of ['duplicate', 'failed', 'duplicate'])
    await sendonce.publish({ topic: 'orders', partition: 0, value: id, idempotencyKey: id });
  await idle();
}

const once = ['duplicate', 'failed'];
const afterFailure = ['duplicate', 'failed', 'failed'];
const always = ['duplicate', 'duplicate', 'failed', 'failed'];
const idsOf = (effects: Iterable<string>) => [...effects].map((each) => each.split(' ')[0]).sort();

describe.each([
  { store: 'Postgres', covered: once, calls: once, other: afterFailure },
  { store: 'Redis', covered: afterFailure, calls: once, other: afterFailure },
  { store: 'no store', covered: always, calls: ['duplicate', 'duplicate', 'failed'], other: always },
] as const)('a duplicate and a failed run, with $store', ({ store, covered, calls, other }) => {
  it(`commit ${covered.length} SQL writes for two orders`, async () => {
    const service = await start(store);
    await deliver(service, (id) => service.db.query('INSERT INTO invoices VALUES ($1)', [id]));
    expect(await service.rows()).toEqual(covered);
  });

  it(`O4: publish ${covered.length} events, with one idempotency key for each order`, async () => {
    const service = await start(store);
    await deliver(service, (value, { publish }) => publish({ topic: 'invoices', value }));
    expect(idsOf(service.events())).toEqual(covered);
    expect(idsOf(new Set(service.events()))).toEqual(once);
    expect(new Set(service.events().map((each) => each.split(' ')[1])).size).toBe(2);
  });

  it(`send ${calls.length} requests of a call, with one call key for each order`, async () => {
    const requests: string[] = [];
    await deliver(await start(store), (id, { call }) =>
      call('charge', ({ idempotencyKey }) => requests.push(`${id} ${idempotencyKey}`)),
    );
    expect(idsOf(requests)).toEqual(calls);
    expect(idsOf(new Set(requests))).toEqual(once);
    expect(new Set(requests.map((each) => each.split(' ')[1])).size).toBe(2);
  });

  it(`have ${other.length} other effects for two orders`, async () => {
    const mails: string[] = [];
    await deliver(await start(store), (id) => mails.push(id));
    expect(idsOf(mails)).toEqual(other);
  });

  it(`O4: publish ${covered.length} distinct events if the value changes with each run`, async () => {
    const service = await start(store);
    let runs = 0;
    await deliver(service, (_, { publish }) => publish({ topic: 'invoices', value: `run-${++runs}` }));
    expect(new Set(service.events().map((each) => each.split(' ')[1])).size).toBe(covered.length);
  });
});

it('with Postgres, a request whose response is lost is sent again with the same call key', async () => {
  const requests: string[] = [];
  await deliver(await start('Postgres'), (id, { call }) =>
    call('charge', ({ idempotencyKey }) => {
      if (requests.push(`${id} ${idempotencyKey}`) === 1) throw new Error('socket hang up');
    }),
  );
  expect(idsOf(requests)).toEqual(['duplicate', 'duplicate', 'failed']);
  expect(idsOf(new Set(requests))).toEqual(once);
});

it('two deployments get the same call key, unless their groups have different names', async () => {
  const keys: string[] = [];
  for (const groupId of ['billing', 'billing', 'billing-eu']) {
    const { sendonce, idle } = await start('Postgres');
    await sendonce.consume({
      groupId,
      topics: ['orders'],
      handle: (_, { call }) => call('charge', ({ idempotencyKey }) => keys.push(idempotencyKey)),
    });
    await sendonce.publish({ topic: 'orders', value: { total: keys.length }, idempotencyKey: 'order-1' });
    await idle();
  }
  expect(keys.map((key) => key === keys[0])).toEqual([true, true, false]);
});
