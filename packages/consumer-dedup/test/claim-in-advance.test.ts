import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { createDeduplicator, type DeduplicatorOptions } from '../src/index.ts';
import { type PostgresStore, postgresStore } from '../src/postgres/index.ts';

let service: PostgresService;
let direct: pg.Pool;
beforeAll(async () => {
  service = await startPostgres();
  direct = new pg.Pool({ connectionString: service.url });
  await direct.query(
    'CREATE TABLE effects (namespace text, key text, UNIQUE (namespace, key) DEFERRABLE INITIALLY DEFERRED)',
  );
  await postgresStore({ pool: direct }).ensureSchema();
}, 120_000);
afterAll(async () => {
  await direct.end();
  await service.close();
});

// How long a connection has been held must not depend on this machine's speed.
beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

let namespaces = 0;
const messageOf = (key: string, offset: number) => ({ offset, value: key, headers: { 'idempotency-key': key } });

describe.each(['Postgres', 'PgBouncer'])(
  'on %s, where the store can send offsets and the next event’s claim with a COMMIT',
  (target) => {
    let pool: pg.Pool;
    /** Has one slot for handlers. */
    let smallPool: pg.Pool;
    let requests: string[] = [];
    beforeAll(async () => {
      // `query` is wrapped on the prototype, as tracers do. A client whose own `query` is wrapped gets one statement with values per request.
      class Client extends pg.Client {
        override query(...args: unknown[]): never {
          requests.push((args[0] as { text?: string }).text ?? String(args[0]));
          return Reflect.apply(super.query, this, args) as never;
        }
      }
      const connectionString = target === 'Postgres' ? service.url : await service.startPgBouncer();
      pool = new pg.Pool({ connectionString, Client });
      smallPool = new pg.Pool({ connectionString, Client, max: 2 });
    }, 60_000);
    afterAll(() => Promise.all([pool.end(), smallPool.end()]));

    const untilIdle = () =>
      vi.waitUntil(
        () => [pool, smallPool].every((each) => each.waitingCount === 0 && each.idleCount === each.totalCount),
        { timeout: 30_000 },
      );

    async function setUp(options: Partial<DeduplicatorOptions<PostgresStore<pg.PoolClient>>> = {}) {
      const namespace = options.namespace ?? `ahead-${namespaces++}`;
      const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace, commitOffsets: true, ...options });
      // The first message starts a retention check, which needs a connection too.
      await dedup.process(messageOf('first', 0), () => {}, { topic: 'other', partition: 0 });
      await untilIdle();
      requests = [];
      const process = (key: string, offset: number, next?: string, sql?: string, expectedOffset?: bigint) =>
        dedup.process(
          messageOf(key, offset),
          async (_, { client }) => {
            await client.query('INSERT INTO effects VALUES ($1, $2)', [namespace, key]);
            if (sql !== undefined) await client.query(sql).catch(() => {});
          },
          { topic: 'payments', partition: 0, expectedOffset, next: next ? messageOf(next, offset + 1) : undefined },
        );
      const stored = async () => {
        const { rows } = await direct.query('SELECT key FROM effects WHERE namespace = $1 ORDER BY 1', [namespace]);
        return [rows.map(({ key }) => key).join(''), (await dedup.offsets(['payments']))[0]?.nextOffset];
      };
      return { dedup, namespace, process, stored };
    }

    it('D3: among consecutive events, each new event takes two round trips, and each duplicate takes one', async () => {
      const { process, stored } = await setUp();
      const keys = [...'abbcd'];
      let statuses = '';
      for (const [offset, key] of keys.entries()) statuses += (await process(key, offset, keys[offset + 1])).status[0];
      expect(statuses).toBe('ppdpp');
      expect(requests).toHaveLength(1 + 4 * 2 + 1);
      expect(pool.idleCount).toBe(pool.totalCount);
      expect(await stored()).toEqual(['abcd', 5n]);
    });

    it.each([
      [1n, 'processed', [2n, 8n]],
      [5n, 'STORE_BEHIND', [1n]],
    ])(
      'processBatch() checks a stored offset of 1 against expectedOffset even if the batch spans two partitions (expectedOffset: %s, outcome: %s)',
      async (expected, result, offsets) => {
        const { dedup } = await setUp();
        const messages = [
          { ...messageOf('a', Number(expected)), topic: 'other', partition: 0 },
          { ...messageOf('b', 7), topic: 'other', partition: 1 },
        ];
        const at = { topic: 'other', partition: 0, expectedOffset: expected };
        const outcomes = await dedup.processBatch(messages, () => {}, { at });
        const outcome = result === 'processed' ? { status: result } : { status: 'failed', error: { code: result } };
        expect(outcomes).toMatchObject([outcome, outcome]);
        expect(requests[1]).toMatch(/COMMIT$/);
        expect((await dedup.offsets(['other'])).map(({ nextOffset }) => nextOffset)).toEqual(offsets);
      },
    );

    it('D7: the store releases the claim that it sent in advance if a different event comes next', async () => {
      const { process, stored } = await setUp();
      await process('a', 0, 'b');
      expect((await process('c', 1)).status).toBe('processed');
      await untilIdle();
      expect((await process('b', 2)).status).toBe('processed');
      expect(await stored()).toEqual(['abc', 3n]);
    });

    it('D2: the current event commits even if another consumer has claimed the next event’s idempotency key', async () => {
      const { process, stored, dedup } = await setUp();
      const [entered, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const hold = () => {
        entered.resolve();
        return released.promise;
      };
      const holding = dedup.process(messageOf('b', 0), hold, { topic: 'payments', partition: 1 });
      await entered.promise;
      expect((await process('a', 0, 'b')).status).toBe('processed');
      expect(requests.at(-1)).toBe('ROLLBACK');
      const waiting = process('b', 1);
      released.resolve();
      expect([(await holding).status, (await waiting).status]).toEqual(['processed', 'duplicate']);
      expect(await stored()).toEqual(['a', 2n]);
    });

    it.each([
      ['swallows an SQL error', 'SELECT 1 / 0'],
      ['violates a deferred constraint', 'INSERT INTO effects SELECT * FROM effects'],
    ])(
      'D7: when a handler %s, the store commits neither the event, its offset nor the next event’s claim',
      async (_, sql) => {
        const { process, stored } = await setUp();
        const outcome = await process('a', 0, 'b', sql);
        expect(outcome).toMatchObject({ status: 'failed', reason: 'handler', error: { code: 'TRANSACTION_ENDED' } });
        expect(pool.idleCount).toBe(pool.totalCount);
        expect(await stored()).toEqual(['', undefined]);
        expect([(await process('a', 0, 'b')).status, (await process('b', 1)).status]).toEqual([
          'processed',
          'processed',
        ]);
      },
    );

    it('D6: an offset that cannot be stored fails the event as a store failure, and nothing commits', async () => {
      const { process, stored } = await setUp();
      await process('a', 0);
      expect(await process('f', 5, 'g', undefined, 5n)).toMatchObject({
        reason: 'store',
        error: { code: 'STORE_BEHIND', expected: 5n, stored: 1n },
      });
      const outcome = await process('b', 1, 'c', 'ALTER TABLE sendonce_dedup_offsets RENAME TO gone');
      expect(outcome).toMatchObject({ reason: 'store', error: { code: 'STORE_SETUP' } });
      expect(await stored()).toEqual(['a', 1n]);
    });

    it('the store sends a COMMIT without the next claim once it has held one pool connection for too long', async () => {
      const { process } = await setUp();
      await process('a', 0, 'b');
      vi.advanceTimersByTime(target === 'Postgres' ? 1_000 : 50);
      await process('b', 1, 'c');
      expect(requests.at(-1)).toMatch(/COMMIT$/);
    });

    it.each(['acquire', 'release'] as const)(
      "the connection pool’s '%s' listeners are called once for each handled event",
      async (event) => {
        const { process } = await setUp();
        const listener = vi.fn();
        pool.on(event, listener);
        await process('a', 0, 'b');
        await process('b', 1);
        pool.off(event, listener);
        expect(listener).toHaveBeenCalledTimes(2);
      },
    );

    describe('when events wait for a pool connection', () => {
      async function setUpWaiting() {
        const parts = await setUp({ store: postgresStore({ pool: smallPool }) });
        const all = (keys: string, sqlOf: Record<string, string> = {}) =>
          [...keys].map((key, offset) => parts.process(key, offset, undefined, sqlOf[key]));
        return { ...parts, all };
      }
      const statusesOf = async (outcomes: Promise<{ status: string }>[]) =>
        (await Promise.all(outcomes)).map(({ status }) => status[0]).join('');

      it('D3: each new event takes two round trips, and each duplicate takes one', async () => {
        const { all, stored } = await setUpWaiting();
        expect(await statusesOf(all('abbcd'))).toBe('ppdpp');
        expect(requests).toHaveLength(1 + 4 * 2 + 1);
        expect(smallPool.idleCount).toBe(smallPool.totalCount);
        expect((await stored())[0]).toBe('abcd');
      });

      it('D7: when one event’s COMMIT fails, the events that wait behind it are still processed', async () => {
        const { all, stored } = await setUpWaiting();
        expect(await statusesOf(all('abc', { a: 'INSERT INTO effects SELECT * FROM effects' }))).toBe('fpp');
        expect((await stored())[0]).toBe('bc');
      });

      it('D2: an event commits without delay even if another consumer has claimed the next event', async () => {
        const { all, stored, namespace } = await setUpWaiting();
        const other = createDeduplicator({ store: postgresStore({ pool }), namespace });
        const [entered, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
        const hold = () => {
          entered.resolve();
          return released.promise;
        };
        const holding = other.process(messageOf('b', 0), hold, { topic: 'payments', partition: 1 });
        await entered.promise;
        const outcomes = all('abc');
        expect((await outcomes[0]!).status).toBe('processed');
        released.resolve();
        expect(await statusesOf([holding, ...outcomes])).toBe('ppdp');
        expect((await stored())[0]).toBe('ac');
      });

      it('a waiting batch is not overtaken by a later single event', async () => {
        const { dedup, process } = await setUpWaiting();
        const order: string[] = [];
        const at = { topic: 'payments', partition: 0 };
        await Promise.all([
          process('a', 0),
          dedup.processBatch([messageOf('b', 1), messageOf('c', 2)], () => void order.push('batch'), { at }),
          dedup.process(messageOf('d', 3), () => void order.push('single'), at),
        ]);
        expect(order).toEqual(['batch', 'single']);
      });
    });

    it('when the `key` option is a function, the deduplicator does not call it in advance for the next event', async () => {
      const key = vi.fn(({ value }) => value);
      const { process } = await setUp({ key });
      await process('a', 0, 'b');
      expect(key.mock.calls.map(([{ value }]) => value)).toEqual(['first', 'a']);
    });
  },
);
