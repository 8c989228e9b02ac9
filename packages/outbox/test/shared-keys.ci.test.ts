/** Delayed events whose topics or tenants share an idempotency key. */
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import type pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { OutboxCancelOptions, OutboxRecord } from '../src/index.ts';
import { tenantMark } from '../src/internal.ts';
import { begin, eventually, inTransaction, openPool, setUp } from './setup.testkit.ts';

let service: PostgresService;
let pool: pg.Pool;

beforeAll(async () => {
  service = await startPostgres({ settings: { fsync: 'off' } });
  pool = openPool(service.url);
});

afterAll(async () => {
  await pool.end();
  await service.close();
});

/** The digest of the idempotency key `shared`. */
const shared = 'a4d26868017c0ccffe2efe50944ef4211834660cca834c6e9f86dec6a88246fa';

/** `scope` is a topic, or a topic and a tenant as in `a/north`. */
function later(scope: string, value: string, more: Partial<OutboxRecord> = {}): OutboxRecord {
  const [topic, tenant] = scope.split('/') as [string, string?];
  const marked = tenant && { [tenantMark]: Buffer.from(tenant) };
  return { topic, key: 'k', value, headers: { 'idempotency-key': 'shared' }, at: 4e12, ...marked, ...more };
}

type Transact = <T>(work: (client: pg.PoolClient) => Promise<T>) => Promise<T>;
const transactions: [string, Transact][] = [
  ['sendonce’s', (work) => postgresStore({ pool }).withTransaction!(work)],
  ['the application’s', (work) => inTransaction(pool, work)],
];

describe.each(transactions)('in %s transaction', (_, transact) => {
  async function start() {
    const setup = await setUp(pool);
    const { table, outbox } = setup;
    return {
      ...setup,
      add: (...records: OutboxRecord[]) => transact((client) => outbox.add(client, records)),
      cancel: (options?: OutboxCancelOptions) => transact((client) => outbox.cancel(client, 'shared', options)),
      /** Inserts the row that 0.12.0 stored for `later('a', 'old')`. It identified a delayed event by its idempotency key alone. */
      addOld: () =>
        pool.query(`INSERT INTO ${table}_v4_delayed (digest, due_at, topic, key, value, headers)
          VALUES (decode('${shared}', 'hex'), to_timestamp(4e9), 'a', 'k', 'old', '[["idempotency-key","shared"]]')`),
      async waiting(): Promise<string[]> {
        const sql = `SELECT encode(value, 'escape') AS value FROM ${table}_v4_delayed ORDER BY due_at, position`;
        return (await pool.query(sql)).rows.map(({ value }) => value);
      },
    };
  }

  const scopes = ['a/north', 'a/south', 'b/north', 'b/south', 'c'];
  it.each(['together', 'one by one'])('events that are written %s replace only their own, in order', async (how) => {
    const { add, waiting } = await start();
    for (const [version, order] of [scopes, scopes.toReversed()].entries()) {
      const records = order.map((scope) => later(scope, `${scope} ${version}`));
      if (how === 'together') await add(...records);
      else for (const record of records) await add(record);
      expect(await waiting()).toEqual(records.map(({ value }) => value));
    }
  });

  it('an event is still replaced after the first with its idempotency key has gone', async () => {
    const { add, cancel, waiting } = await start();
    await add(later('a', 'first'), later('b', 'old'));
    await cancel({ topic: 'a' });
    await add(later('b', 'new'));
    expect(await waiting()).toEqual(['new']);
  });

  it('cancel rejects while several events match, and leaves the transaction usable', async () => {
    const { outbox, add, cancel, waiting } = await start();
    await add(...scopes.map((scope) => later(scope, scope)));
    await transact(async (client) => {
      for (const options of [{}, { topic: 'a' }, { tenant: 'north' }])
        await expect(outbox.cancel(client, 'shared', options)).rejects.toThrow('Pass { topic, tenant }');
      expect(await outbox.cancel(client, 'shared', { topic: 'a', tenant: 'south' })).toBe(true);
    });
    expect([await cancel({ topic: 'a', tenant: 'south' }), await cancel({ topic: 'd' })]).toEqual([false, false]);
    expect(await waiting()).toEqual(['a/north', 'b/north', 'b/south', 'c']);
    // Only one event of this topic is left, but it is a tenant's.
    await expect(cancel({ topic: 'a' })).rejects.toThrow('Pass { topic, tenant }');
    for (const options of [{ tenant: 'south' }, { topic: 'a', tenant: 'north' }, { tenant: 'north' }, {}])
      expect(await cancel(options)).toBe(true);
    expect(await waiting()).toEqual([]);
  });

  it('cancel refuses a topic or tenant that is missing', async () => {
    const { add, cancel, waiting } = await start();
    await add(later('a/north', 'kept'));
    for (const options of [{ topic: undefined }, { tenant: undefined }, { tenant: '' }, { topics: 'a' }])
      await expect(cancel(options as never)).rejects.toMatchObject({ code: 'CONFIG' });
    expect(await waiting()).toEqual(['kept']);
  });

  it('an event does not replace one with another record key, unless that is cancelled first', async () => {
    const { outbox, add, cancel, waiting } = await start();
    const refusal = { code: 'CONFIG', message: expect.stringContaining('another record key') };
    await expect(add(later('a', 'ann'), later('a', 'bob', { key: 'bob' }))).rejects.toMatchObject(refusal);
    await add(later('a', 'ann'), later('b', 'ann'));
    for (const topic of ['a', 'b'])
      for (const key of ['bob', null]) {
        const adding = add({ topic, value: 'plain' }, later('c', 'beside'), later(topic, 'bob', { key }));
        await expect(adding).rejects.toMatchObject(refusal);
      }
    expect([await waiting(), (await outbox.stats()).backlog]).toEqual([['ann', 'ann'], 0]);
    await cancel({ topic: 'a' });
    await add(later('a', 'bob', { key: 'bob' }));
    expect(await waiting()).toEqual(['ann', 'bob']);
  });

  it('the stored digests and the tenant match their vectors, which must never change', async () => {
    const { add, table } = await start();
    await add(later('b', 'first'), later('a/north', 'second'));
    const sql = `SELECT encode(digest, 'hex') AS digest, headers FROM ${table}_v4_delayed ORDER BY position`;
    const north = 'dc365e79d41cfae1c3c0d969319ae62165b81b1815a86c32bbc6c64cbdf2311b';
    expect((await pool.query(sql)).rows).toEqual([
      { digest: shared, headers: '[["idempotency-key","shared"]]' },
      {
        digest: `${shared}008ff3591e345c7e26c5e25d0c5561282af86b010f90bd53483a3e671d640f4a82`,
        headers: `[["idempotency-key","shared",{"tenant":"${north}"}]]`,
      },
    ]);
  });

  it('headers cannot pass for a tenant, whatever they hold', async () => {
    const { add, waiting } = await start();
    const headers = (text: string) => ({ [text]: text, 'idempotency-key': 'shared' });
    await add(later('a/north', 'old', { headers: headers('{"tenant":"x"}\0é') }), later('a/south', 'other'));
    await add(later('a/north', 'new', { headers: headers('{"tenant":"y') }));
    expect(await waiting()).toEqual(['other', 'new']);
  });

  it.each([
    ['another topic', later('b', 'second'), ['first', 'second']],
    ['another tenant', later('a/south', 'second'), ['first', 'second']],
    ['the same event', later('a/north', 'second'), ['second']],
    ['another record key', later('a/north', 'second', { key: 'bob' }), ['first']],
  ])('an open transaction’s event is respected by one for %s', async (kind, second, expected) => {
    const { outbox, add, waiting } = await start();
    const first = await begin(pool);
    await outbox.add(first, later('a/north', 'first'));
    const adding = add(second).catch(({ code }) => code);
    const blocked = "SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'";
    await eventually(async () => expect((await pool.query(blocked)).rowCount).toBe(1));
    await first.query('COMMIT');
    expect([await adding, await waiting()]).toEqual([kind === 'another record key' ? 'CONFIG' : undefined, expected]);
  });

  it.each(['a', 'a/north'])('an event of 0.12.0 is replaced and cancelled as one of %s', async (scope) => {
    const { addOld, add, cancel, waiting } = await start();
    await addOld();
    await add(later('b', 'other'), later(scope, 'new'));
    expect(await waiting()).toEqual(['other', 'new']);
    for (const options of [{ topic: 'b' }, { topic: 'a', tenant: 'north' }]) await cancel(options);
    for (const options of [{}, { topic: 'a' }, { topic: 'a', tenant: 'north' }]) {
      await addOld();
      expect([await cancel(options), await waiting()]).toEqual([true, []]);
    }
  });

  it('an event without a tenant neither replaces a tenant’s, nor is cancelled in its place', async () => {
    const { add, cancel, waiting } = await start();
    await add(later('a/north', 'north'));
    await add(later('a', 'nobody'));
    expect([await cancel({ tenant: 'north' }), await waiting()]).toEqual([true, ['nobody']]);
  });

  it('the relay sends every tenant’s event, with its own headers only', async () => {
    const { outbox, add, relay, cluster, backlog } = await start();
    await add(later('a/north', 'north'), later('a/south', 'south'));
    expect(await outbox.makeDue()).toBe(2);
    await relay();
    await backlog(0);
    expect(cluster.records('a').map(({ value, headers }) => [value, headers])).toEqual(
      ['north', 'south'].map((value) => [value, { 'idempotency-key': 'shared' }]),
    );
  });
});
