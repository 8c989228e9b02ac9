import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { createDeduplicator } from '../src/index.ts';
import { type PostgresStore, postgresStore } from '../src/postgres/index.ts';
import { type Latch, latch } from '../src/testing/latch.ts';
import { messageOf } from '../src/testing/messages.ts';
import { startVanishingHost } from './vanishing-host.ts';

let service: PostgresService;
let pool: pg.Pool;
let table: string;
let store: PostgresStore<pg.PoolClient>;
let tables = 0;

beforeAll(async () => {
  service = await startPostgres();
  pool = new pg.Pool({ connectionString: service.url, max: 40 });
  await pool.query('CREATE TABLE effects (name text NOT NULL)');
});

afterAll(async () => {
  await pool.end();
  await service.close();
});

beforeEach(async () => {
  table = `generations_${tables++}`;
  store = postgresStore({ pool, table });
  await store.ensureSchema();
});

/** Simulates a consumer process, which caches its own epoch. Only the test rotates the tables. */
function consumer(options: { keepResult?: boolean } = {}) {
  const own = Object.assign(postgresStore({ pool, table }), { maintain: async () => 'none' as const });
  return createDeduplicator({ store: own, namespace: 'n', ...options });
}

/** Makes the next generation due. */
async function letTimePass(): Promise<void> {
  await pool.query(`UPDATE ${table}_state SET rotated_at = rotated_at - retention_ms * interval '1 ms'`);
}

async function effects(): Promise<number> {
  const { rows } = await pool.query<{ count: number }>('SELECT count(*)::int AS count FROM effects WHERE name = $1', [
    table,
  ]);
  return rows[0]!.count;
}

interface Held {
  readonly inHandler: Latch;
  readonly finish: Latch;
  readonly done: ReturnType<ReturnType<typeof consumer>['process']>;
}

/** A handler that stays open until released, with its transaction. */
function hold(key: string): Held {
  const inHandler = latch();
  const finish = latch();
  const done = consumer().process(messageOf(key), async (_, { client }) => {
    inHandler.open();
    await finish.opened;
    await client.query('INSERT INTO effects VALUES ($1)', [table]);
  });
  return { inHandler, finish, done };
}

describe('D8: the Postgres store’s table rotation, which expires old idempotency keys', () => {
  it('a claim made during a rotation waits for an open claim of the same key from before the rotation, and the effect happens once', async () => {
    const before = hold('a');
    await before.inHandler.opened;
    await letTimePass();
    expect(await store.maintain()).toBe('overlap-begun');
    const after = consumer().process(messageOf('a'), (_, { client }) =>
      client.query('INSERT INTO effects VALUES ($1)', [table]),
    );
    before.finish.open();
    expect([(await before.done).status, (await after).status]).toEqual(['processed', 'duplicate']);
    expect(await effects()).toBe(1);
  });

  it('a claim made after a rotation waits for an open claim of the same key made during the rotation, and the effect happens once', async () => {
    await letTimePass();
    expect(await store.maintain()).toBe('overlap-begun');
    const before = hold('a');
    await before.inHandler.opened;
    expect(await store.maintain()).toBe('advanced');
    const after = consumer().process(messageOf('a'), (_, { client }) =>
      client.query('INSERT INTO effects VALUES ($1)', [table]),
    );
    before.finish.open();
    expect([(await before.done).status, (await after).status]).toEqual(['processed', 'duplicate']);
    expect(await effects()).toBe(1);
  });

  it('a rotation does not finish while an earlier transaction is open, and new events are processed meanwhile', async () => {
    const before = hold('a');
    await before.inHandler.opened;
    await letTimePass();
    expect(await store.maintain()).toBe('overlap-begun');
    expect(await store.maintain()).toBe('busy');
    expect((await consumer().process(messageOf('b'), () => undefined)).status).toBe('processed');
    before.finish.open();
    await before.done;
    expect(await store.maintain()).toBe('advanced');
    for (const key of ['a', 'b'])
      expect((await consumer().process(messageOf(key), () => undefined)).status).toBe('duplicate');
  });

  it('when a consumer drops off the network while it holds the rotation’s table lock, another consumer finishes the rotation', async () => {
    await letTimePass();
    expect(await store.maintain()).toBe('overlap-begun');
    await using host = await startVanishingHost([Number(new URL(service.url).port)]);
    const remote = new pg.Pool({ connectionString: service.url.replace(/:\d+\//, `:${host.ports[0]}/`) });
    remote.on('error', () => {});
    const locked = latch();
    const connect = async () => {
      const client = await remote.connect();
      const query = client.query.bind(client) as (...args: unknown[]) => Promise<unknown>;
      return Object.assign(client, {
        async query(...args: unknown[]) {
          const result = await query(...args);
          if (/LOCK TABLE .* EXCLUSIVE/.test((args[0] as pg.QueryConfig).text)) {
            host.vanish();
            locked.open();
          }
          return result;
        },
      });
    };
    void postgresStore({ pool: { connect }, table })
      .maintain()
      .catch(() => undefined);
    await locked.opened;
    let step = await store.maintain();
    expect(step).toBe('busy');
    while (step === 'busy') step = await store.maintain();
    expect(step).toBe('advanced');
  });

  it('during a rotation, a consumer reports a duplicate even if the key is only in the new table', async () => {
    await letTimePass();
    await store.maintain();
    const inOverlap = consumer();
    await inOverlap.ready();
    const client = await pool.connect();
    // As a consumer of the next epoch would, while one of the overlap is still under way.
    await client.query('BEGIN');
    await client.query(`INSERT INTO ${table}_keys_1 (namespace, key) VALUES ('n', 'payments//a')`);
    const claiming = inOverlap.process(messageOf('a'), () => undefined);
    await client.query('COMMIT');
    client.release();
    expect((await claiming).status).toBe('duplicate');
    const { rows } = await pool.query(`SELECT count(*)::int AS count FROM ${table}_keys_0`);
    expect(rows).toEqual([{ count: 0 }]);
  });

  it('a key is still a duplicate after one rotation, and is forgotten after the second', async () => {
    const dedup = consumer();
    await dedup.process(messageOf('a', { offset: 7n }), () => 'kept');
    const statuses: string[] = [];
    const steps: string[] = [];
    for (let generation = 1; generation <= 2; generation++) {
      await letTimePass();
      for (let step = await store.maintain(); step !== 'none'; step = await store.maintain()) {
        steps.push(step);
        if (step === 'advanced') statuses.push((await dedup.process(messageOf('a'), () => undefined)).status);
      }
    }
    expect(statuses).toEqual(['duplicate', 'processed']);
    const rotation = ['overlap-begun', 'advanced', 'cleared'];
    expect(steps).toEqual([...rotation, ...rotation]);
  });

  it('the store starts a rotation only when it is due by both the database’s clock and the consumer’s clock', async () => {
    const dedup = consumer();
    await dedup.process(messageOf('a'), () => undefined);
    const week = 604_800_000;
    const steps: string[] = [];
    const step = async (state: string) => steps.push(`${state}: ${await store.maintain()}`);
    // Setting the consumer's clock back by a week is equivalent to the database's clock jumping ahead.
    const ownClock = vi.spyOn(performance, 'now');
    const real = performance.now();
    ownClock.mockReturnValue(real - 1.1 * week);
    await letTimePass();
    await step('the database’s alone is past the end');
    ownClock.mockReturnValue(real + 1.1 * week);
    await pool.query(`UPDATE ${table}_state SET rotated_at = clock_timestamp()`);
    await step('the consumer’s alone is past the end');
    ownClock.mockRestore();
    await pool.query(`UPDATE ${table}_state SET rotated_at = clock_timestamp() + interval '100 years'`);
    await step('it began in the future');
    await letTimePass();
    await step('both are past the end');
    expect(steps).toEqual([
      'the database’s alone is past the end: none',
      'the consumer’s alone is past the end: none',
      'it began in the future: none',
      'both are past the end: overlap-begun',
    ]);
  });

  it('claims use the index throughout two rotations, even though Postgres planned their queries for empty tables', async () => {
    const dedup = consumer();
    const batch = (from: number) => Array.from({ length: 100 }, (_, index) => messageOf(`k${from + index}`));
    for (let generation = 0; generation < 2; generation++) {
      for (let from = 0; from < 1000; from += 50) await dedup.processBatch(batch(from), () => undefined);
      await letTimePass();
      await store.maintain();
      await dedup.processBatch(batch(950), () => undefined);
      await store.maintain();
    }
    // A connection's statistics are sure to appear in the view only once it has ended.
    await pool.end();
    pool = new pg.Pool({ connectionString: service.url, max: 40 });
    const { rows } = await pool.query(
      `SELECT sum(seq_tup_read)::int AS read_without_index, sum(idx_scan)::int > 0 AS by_index FROM pg_stat_user_tables WHERE relname LIKE $1`,
      [`${table}_keys_%`],
    );
    expect(rows).toEqual([{ read_without_index: 0, by_index: true }]);
  });

  it('a key stored during a rotation keeps its result and fingerprint afterwards', async () => {
    const dedup = consumer({ keepResult: true });
    await letTimePass();
    await store.maintain();
    await dedup.process(messageOf('a'), () => ({ id: 7 }));
    expect(await dedup.process(messageOf('a'), () => undefined)).toMatchObject({ first: { result: { id: 7 } } });
    await store.maintain();
    expect(await dedup.process(messageOf('a'), () => undefined)).toMatchObject({ first: { result: { id: 7 } } });
    expect((await dedup.process(messageOf('a', { value: 'other' }), () => undefined)).status).toBe('conflict');
  });

  it("with isolate: 'message', an event that fails during a rotation can be claimed again", async () => {
    await letTimePass();
    await store.maintain();
    const dedup = consumer();
    const outcomes = await dedup.processBatch(
      [messageOf('a'), messageOf('poison')],
      (fresh) => {
        if (fresh.some(({ headers }) => headers['idempotency-key'] === 'poison')) throw new Error('poison');
      },
      { isolate: 'message' },
    );
    expect(outcomes.map(({ status }) => status)).toEqual(['processed', 'failed']);
    expect((await dedup.process(messageOf('poison'), () => undefined)).status).toBe('processed');
  });

  it('consumers that race for the same keys during constant rotations apply each effect once', async () => {
    const consumers = Array.from({ length: 4 }, consumer);
    await Promise.all(consumers.map((dedup) => dedup.ready()));
    const steps = new Map<string, number>();
    // One round of keys never sees more than one new generation, so that no key of it may be forgotten.
    const changeGeneration = async () => {
      for (let taken = 0; taken < 3;) {
        await letTimePass();
        const step = await store.maintain();
        steps.set(step, (steps.get(step) ?? 0) + 1);
        if (step !== 'busy') taken++;
      }
    };
    const keys = 600;
    for (let from = 0; from < keys; from += 10) {
      const messages = Array.from({ length: 10 }, (_, index) => messageOf(`k${from + index}`));
      const change = changeGeneration();
      await Promise.all(
        consumers.map((dedup, index) =>
          index % 2 === 0
            ? dedup.processBatch(messages, async (fresh, { client }) => {
                for (const _ of fresh) await client.query('INSERT INTO effects VALUES ($1)', [table]);
              })
            : Promise.all(
                messages.map((message) =>
                  dedup.process(message, (_, { client }) => client.query('INSERT INTO effects VALUES ($1)', [table])),
                ),
              ),
        ),
      );
      await change;
    }
    expect(steps.get('advanced')).toBe(keys / 10);
    expect(await effects()).toBe(keys);
  });
});
