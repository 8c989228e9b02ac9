import { setTimeout as delay } from 'node:timers/promises';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import Cursor from 'pg-cursor';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import {
  createDeduplicator,
  DedupConfigError,
  type LeaseLostEvent,
  type Outcome,
  StoreUnavailableError,
} from '../src/index.ts';
import { postgresStore } from '../src/postgres/index.ts';
import { latch } from '../src/testing/latch.ts';
import { messageOf, uniqueName } from '../src/testing/messages.ts';
import { startVanishingHost } from './vanishing-host.ts';

let service: PostgresService;
let pool: pg.Pool;

beforeAll(async () => {
  service = await startPostgres({ own: true, settings: { wal_level: 'logical' } });
  pool = new pg.Pool({ connectionString: service.url, max: 10 });
  await pool.query('CREATE TABLE effects (name text NOT NULL)');
  await pool.query('CREATE TABLE accounts (id text PRIMARY KEY, balance int NOT NULL)');
  await postgresStore({ pool }).ensureSchema();
});

afterAll(async () => {
  await pool.end();
  await service.close();
});

async function effects(name: string): Promise<number> {
  const { rows } = await pool.query<{ count: number }>('SELECT count(*)::int AS count FROM effects WHERE name = $1', [
    name,
  ]);
  return rows[0]!.count;
}

function reasonOf(outcome: Outcome): string {
  return outcome.status === 'failed' ? `failed: ${outcome.reason}` : outcome.status;
}

describe('a handler that misuses its Postgres client', () => {
  it('D3: gets TRANSACTION_CLOSED if it queries after its transaction has ended, so the query cannot run in the next event’s transaction', async () => {
    const name = uniqueName('late');
    const single = new pg.Pool({ connectionString: service.url, max: 1 });
    try {
      const dedup = createDeduplicator({ store: postgresStore({ pool: single }), namespace: name });
      const kept: { query(sql: string, parameters: unknown[]): unknown }[] = [];
      await dedup.process(messageOf('a'), (_, { client }) => void kept.push(client));
      const outcome = await dedup.process(messageOf('b'), async () => {
        const late = async () => kept[0]!.query('INSERT INTO effects VALUES ($1)', [name]);
        await expect(late()).rejects.toMatchObject({ code: 'TRANSACTION_CLOSED' });
      });
      expect(outcome.status).toBe('processed');
      expect(await effects(name)).toBe(0);
    } finally {
      await single.end();
    }
  });

  it('D7: fails with TRANSACTION_MISUSED if it leaves a cursor open, and the failure is attributed to the handler, not the store', async () => {
    const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace: uniqueName('cursor') });
    for (const isolate of ['batch', 'message'] as const) {
      const opened = latch();
      const processing = dedup.processBatch(
        [messageOf('a')],
        async (_, { client }) => {
          await client.query(new Cursor('SELECT generate_series(1, 10)')).read(1);
          vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
          opened.open();
        },
        { isolate },
      );
      await opened.opened;
      await vi.advanceTimersByTimeAsync(60_000).finally(() => vi.useRealTimers());
      expect(await processing).toMatchObject([{ reason: 'handler', error: { code: 'TRANSACTION_MISUSED' } }]);
    }
  });
});

it('processes that run ensureSchema() at the same time all succeed, and leave a complete schema', async () => {
  const stores = Array.from({ length: 8 }, () => postgresStore({ pool, table: 'together.dedup' }));
  await Promise.all(stores.map((store) => store.ensureSchema()));
  expect((await stores[0]!.inspectSchema!()).missing).toEqual([]);
  const dedup = createDeduplicator({ store: stores[0]!, namespace: 'ledger' });
  expect((await dedup.process(messageOf('a'), () => undefined)).status).toBe('processed');
});

it('when handlers hold every pool connection that they are allowed to use, the store’s withTransaction() can get a reserved connection', async () => {
  const own = new pg.Pool({ connectionString: service.url, max: 2 });
  const store = postgresStore({ pool: own });
  const [entered, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const handling = createDeduplicator({ store, namespace: uniqueName('slots') }).process(messageOf('a'), () => {
    entered.resolve();
    return released.promise;
  });
  await entered.promise;
  expect(await store.withTransaction!(() => 'committed')).toBe('committed');
  released.resolve();
  await handling;
  await own.end();
});

describe('Postgres outages and exhausted pools', () => {
  it.each(['idle', 'checked out'])(
    'if Postgres drops a pool connection, the Node process does not crash, and the store’s next transaction succeeds (connection state: %s)',
    async (state) => {
      const own = new pg.Pool({ connectionString: service.url });
      const store = postgresStore({ pool: own });
      const client = await own.connect();
      const { rows } = await client.query('SELECT pg_backend_pid() AS pid');
      const ended = new Promise((resolve) => client.once('end', resolve));
      if (state === 'idle') client.release();
      await pool.query('SELECT pg_terminate_backend($1)', [rows[0].pid]);
      await ended;
      if (state !== 'idle') client.release();
      expect((await store.withTransaction!((fresh) => fresh.query('SELECT 1 AS one'))).rows).toEqual([{ one: 1 }]);
      await own.end();
    },
  );

  it('D6: while the database is down, an event fails with STORE_UNAVAILABLE without running the handler, and is processed once the database is back', async () => {
    const name = uniqueName('down');
    const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace: name });
    await service.stop();
    try {
      let ran = false;
      const outcome = await dedup.process(messageOf('a'), () => {
        ran = true;
      });
      expect(outcome).toMatchObject({
        status: 'failed',
        reason: 'store',
        error: { code: 'STORE_UNAVAILABLE', commit: 'not-done' },
      });
      expect(ran).toBe(false);
    } finally {
      await service.start();
    }
    expect(reasonOf(await dedup.process(messageOf('a'), () => undefined))).toBe('processed');
  });

  it('D3: a database crash during a handler undoes its claim and its writes, and the retry applies them once', async () => {
    const name = uniqueName('crash');
    const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace: name });
    const outcome = await dedup.process(messageOf('a'), async (_, { client }) => {
      await client.query('INSERT INTO effects VALUES ($1)', [name]);
      await service.stop('immediate');
      await client.query('SELECT 1');
    });
    await service.start();
    expect(outcome).toMatchObject({ status: 'failed', reason: 'store', error: { commit: 'not-done' } });
    expect(await effects(name)).toBe(0);
    const retry = await dedup.process(messageOf('a'), (_, { client }) =>
      client.query('INSERT INTO effects VALUES ($1)', [name]),
    );
    expect(reasonOf(retry)).toBe('processed');
    expect(await effects(name)).toBe(1);
  });

  it("D6: a connection lost at COMMIT fails the event with commit: 'unknown', and after a retry the effect exists exactly once", async () => {
    const name = uniqueName('commit');
    const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace: name });
    const apply = async (_: unknown, { client }: { client: pg.PoolClient }) => {
      await client.query('INSERT INTO effects VALUES ($1)', [name]);
    };
    await pool.query(`CREATE TABLE fatal ();
      CREATE FUNCTION die() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(10); RETURN NULL; END $$;
      CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON fatal INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION die()`);
    const outcome = await dedup.process(messageOf('a'), async (message, context) => {
      await apply(message, context);
      await context.client.query('INSERT INTO fatal DEFAULT VALUES');
    });
    const { error } = outcome as Extract<Outcome, { status: 'failed' }>;
    expect(error).toBeInstanceOf(StoreUnavailableError);
    expect((error as StoreUnavailableError).commit).toBe('unknown');
    await dedup.process(messageOf('a'), apply);
    expect(await effects(name)).toBe(1);
  });

  it('D6, D7: if handlers ask an exhausted pool for a second connection, their events fail instead of hanging, and no claim or connection leaks', async () => {
    const small = new pg.Pool({ connectionString: service.url, max: 1, connectionTimeoutMillis: 100 });
    const dedup = createDeduplicator({ store: postgresStore({ pool: small }), namespace: uniqueName('nested') });
    const keys = Array.from({ length: 10 }, (_, index) => messageOf(`k${index}`));
    await dedup.ready();
    const outcomes = await Promise.all(
      keys.map((message) =>
        dedup.process(message, async () => {
          const other = await small.connect();
          other.release();
        }),
      ),
    );
    expect(outcomes.filter(({ status }) => status !== 'failed')).toEqual([]);
    for (const message of keys) {
      expect((await dedup.process(message, () => undefined)).status).toBe('processed');
    }
    expect([small.totalCount - small.idleCount, small.waitingCount]).toEqual([0, 0]);
    await small.end();
  });

  it('D6: if the pool has no free connection within storeTimeoutMs, the event fails with STORE_UNAVAILABLE, and no connection leaks', async () => {
    const small = new pg.Pool({ connectionString: service.url, max: 1 });
    const held = await small.connect();
    const store = postgresStore({ pool: small });
    const namespace = uniqueName('pool');
    const shortTimeout = createDeduplicator({ store, namespace, storeTimeoutMs: 100 });
    const outcome = await shortTimeout.process(messageOf('a'), () => undefined);
    expect(outcome).toMatchObject({ status: 'failed', reason: 'store', error: { code: 'STORE_UNAVAILABLE' } });
    held.release();
    const dedup = createDeduplicator({ store, namespace });
    expect(reasonOf(await dedup.process(messageOf('a'), () => undefined))).toBe('processed');
    await small.end();
  });
});

describe('a pg pool that the store shares with the handlers’ own queries', () => {
  /** Each handler queries the pool. Resolves to the outcomes, and to how many handlers ran at once. */
  async function crowd(max: number, options: { reservedConnections?: number }, expected: number) {
    const shared = new pg.Pool({ connectionString: service.url, max });
    const dedups = [1, 2].map(() =>
      createDeduplicator({ store: postgresStore({ pool: shared, ...options }), namespace: uniqueName('crowd') }),
    );
    const full = latch();
    let [running, most] = [0, 0];
    const outcomes = await Promise.all(
      Array.from({ length: 30 }, (_, index) =>
        dedups[index % 2]!.process(messageOf(`k${index}`), async () => {
          most = Math.max(most, ++running);
          if (running === expected) full.open();
          await full.opened;
          await shared.query('SELECT 1');
          running--;
        }),
      ),
    );
    await Promise.all(dedups.map((dedup) => dedup.close()));
    await shared.end();
    return [new Set(outcomes.map(reasonOf)), most];
  }

  it.each([
    [10, {}, 8],
    [3, {}, 2],
    [2, {}, 1],
    [10, { reservedConnections: 6 }, 4],
  ])(
    'D6: two stores on one pool limit their combined concurrency, so every event is processed (pool size: %i; store options: %j; concurrent handlers: %i)',
    async (max, options, most) => {
      expect(await crowd(max, options, most)).toEqual([new Set(['processed']), most]);
    },
  );

  it('D6: time spent waiting for another handler to free its connection does not count towards storeTimeoutMs', async () => {
    const small = new pg.Pool({ connectionString: service.url, max: 2 });
    const dedup = createDeduplicator({
      store: postgresStore({ pool: small }),
      namespace: uniqueName('turn'),
      leaseMs: 3_600_000,
    });
    const [inHandler, finish] = [latch(), latch()];
    const first = dedup.process(messageOf('a'), () => {
      inHandler.open();
      return finish.opened;
    });
    await inHandler.opened;
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const second = dedup.process(messageOf('b'), () => undefined);
    await vi.advanceTimersByTimeAsync(600_000).finally(() => vi.useRealTimers());
    finish.open();
    expect([reasonOf(await first), reasonOf(await second)]).toEqual(['processed', 'processed']);
    await dedup.close();
    await small.end();
  });

  it('D6: a handler that calls a second deduplicator on the same small pool does not deadlock', async () => {
    const small = new pg.Pool({ connectionString: service.url, max: 2 });
    const [outer, inner] = [1, 2].map(() =>
      createDeduplicator({ store: postgresStore({ pool: small }), namespace: uniqueName('inside') }),
    );
    const outcomes = await Promise.all(
      ['a', 'b', 'c'].map((key) =>
        outer!.process(messageOf(key), (message) => inner!.process(message, () => undefined)),
      ),
    );
    expect(outcomes).toMatchObject(Array(3).fill({ status: 'processed', result: { status: 'processed' } }));
    await Promise.all([outer!.close(), inner!.close()]);
    await small.end();
  });

  it('given a pool of one connection, the store warns by default, and throws if reservedConnections would leave no connection for handlers', async () => {
    const single = new pg.Pool({ connectionString: service.url, max: 1 });
    expect(await postgresStore({ pool: single }).open(60_000)).toEqual([expect.stringMatching(/has one connection/)]);
    expect(await postgresStore({ pool: single, reservedConnections: 0 }).open(60_000)).toEqual([]);
    for (const reservedConnections of [1, -1, 0.5]) {
      expect(() => postgresStore({ pool: single, reservedConnections })).toThrow(DedupConfigError);
    }
    await single.end();
  });
});

describe('when a handler’s Postgres transaction is idle', () => {
  const statusAndReason = (outcome: Outcome) => [reasonOf(outcome), outcome.status === 'failed' ? outcome.error : null];

  it('D3: if the consumer’s host drops off the network, another consumer can process the event after leaseMs', async () => {
    const name = uniqueName('vanished');
    await using host = await startVanishingHost([Number(new URL(service.url).port)]);
    const behind = new URL(service.url);
    behind.port = String(host.ports[0]);
    const remote = new pg.Pool({ connectionString: behind.href });
    remote.on('error', () => {});
    const inHandler = latch();
    const vanished = createDeduplicator({ store: postgresStore({ pool: remote }), namespace: name, leaseMs: 500 });
    void vanished.process(messageOf('a'), async (_, { client }) => {
      await client.query('INSERT INTO effects VALUES ($1)', [name]);
      inHandler.open();
      await new Promise(() => {});
    });
    await inHandler.opened;
    host.vanish();
    const outcome = await createDeduplicator({ store: postgresStore({ pool }), namespace: name }).process(
      messageOf('a'),
      (_, { client }) => client.query('INSERT INTO effects VALUES ($1)', [name]),
    );
    expect(reasonOf(outcome)).toBe('processed');
    expect(await effects(name)).toBe(1);
  });

  it.each([
    ['during the store’s keep-alive query', 300],
    ['after the store has given up on the connection', 1_200],
  ])(
    'D6: if the database stops responding, the handler’s next query rejects instead of hanging (query sent: %s)',
    async (_, afterMs) => {
      await using host = await startVanishingHost([Number(new URL(service.url).port)]);
      const behind = new URL(service.url);
      behind.port = String(host.ports[0]);
      const remote = new pg.Pool({ connectionString: behind.href });
      remote.on('error', () => {});
      const name = uniqueName('gone');
      const dedup = createDeduplicator({ store: postgresStore({ pool: remote }), namespace: name, leaseMs: 600 });
      const outcome = await dedup.process(messageOf('a'), async (_, { client }) => {
        host.vanish();
        await delay(afterMs);
        await client.query('SELECT 1');
      });
      expect(outcome).toMatchObject({ status: 'failed', reason: 'store' });
    },
  );

  it('if the handler opens a cursor during the store’s keep-alive query, the cursor returns its rows, and pg emits no warning', async () => {
    const own = new pg.Pool({ connectionString: service.url });
    const renewing = latch();
    own.on('connect', (client) => {
      const { query } = client;
      client.query = (...args: unknown[]) => {
        if (String(args[0]).endsWith('SHOW role')) renewing.open();
        return Reflect.apply(query, client, args);
      };
    });
    const warned = vi.fn();
    process.on('warning', warned);
    const store = postgresStore({ pool: own });
    const dedup = createDeduplicator({ store, namespace: uniqueName('renewing'), leaseMs: 1_500 });
    const outcome = await dedup.process(messageOf('a'), async (_, { client }) => {
      await client.query('SELECT 1');
      await renewing.opened;
      expect(await client.query(new Cursor('SELECT 1 AS one')).read(2)).toEqual([{ one: 1 }]);
    });
    process.off('warning', warned);
    await dedup.close();
    await own.end();
    expect([reasonOf(outcome), warned.mock.calls]).toEqual(['processed', []]);
  });

  it('D3: a handler that takes many times leaseMs without a query is allowed to finish', async () => {
    const name = uniqueName('slow');
    const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace: name, leaseMs: 800 });
    const outcome = await dedup.process(messageOf('a'), async (_, { client }) => {
      await delay(2_500);
      await client.query('INSERT INTO effects VALUES ($1)', [name]);
      // This query outlasts the renewal interval, so a renewal has to wait behind it.
      await client.query('SELECT pg_sleep(1)');
      await client.query('SELECT 1 / 0').catch(() => undefined);
      await delay(1_200);
      throw new Error('its own');
    });
    expect(statusAndReason(outcome)).toEqual(['failed: handler', new Error('its own')]);
    expect(reasonOf(await dedup.process(messageOf('a'), () => delay(1_200)))).toBe('processed');
  });

  it('D3, D7: a handler that blocks the event loop for longer than leaseMs loses its claim, and its retry is processed', async () => {
    const name = uniqueName('blocked');
    const lost: string[] = [];
    const hooks = { onLeaseLost: ({ keys }: LeaseLostEvent) => void lost.push(String(keys)) };
    const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace: name, leaseMs: 300, hooks });
    const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 900);
    const effect = ({ client }: { client: pg.PoolClient }) => client.query('INSERT INTO effects VALUES ($1)', [name]);
    const handlers: Record<string, (context: { client: pg.PoolClient }) => unknown> = {
      'blocks last': (context) => effect(context).then(block),
      'continues with the client': (context) =>
        effect(context)
          .then(block)
          .then(() => effect(context)),
      'looks at the clock first': (context) =>
        effect(context)
          .then(block)
          .then(() => delay(50)),
    };
    for (const [key, handler] of Object.entries(handlers)) {
      const outcome = await dedup.process(messageOf(key), (_, context) => handler(context));
      expect(outcome, key).toMatchObject({ status: 'failed', reason: 'lease-lost', error: { code: 'LEASE_LOST' } });
    }
    expect(lost).toEqual(Object.keys(handlers));
    expect(await effects(name)).toBe(0);
    for (const key of lost) expect(reasonOf(await dedup.process(messageOf(key), () => undefined))).toBe('processed');
  });
});

describe('the handler’s Postgres transaction', () => {
  it('D7: a deferred constraint that fails at COMMIT is reported as a handler failure', async () => {
    await pool.query('CREATE TABLE deferred (id int UNIQUE DEFERRABLE INITIALLY DEFERRED)');
    const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace: uniqueName('deferred') });
    const outcome = await dedup.process(messageOf('a'), (_, { client }) =>
      client.query('INSERT INTO deferred VALUES (1), (1)'),
    );
    expect(outcome).toMatchObject({
      status: 'failed',
      reason: 'handler',
      error: { code: 'TRANSACTION_ENDED', cause: { code: '23505' } },
    });
  });

  it('D3: after a serialization failure, the deduplicator runs the handler again in a new transaction, and its writes are applied once', async () => {
    const name = uniqueName('serializable');
    await pool.query('INSERT INTO accounts VALUES ($1, 0)', [name]);
    let retries = 0;
    const dedup = createDeduplicator({
      store: postgresStore({ pool, isolationLevel: 'serializable', maxAttempts: 50 }),
      namespace: name,
      hooks: { onTransactionRetry: () => retries++ },
    });
    const outcomes = await Promise.all(
      Array.from({ length: 40 }, (_, index) =>
        dedup.process(messageOf(`k${index % 20}`), async (_, { client }) => {
          const { rows } = await client.query<{ balance: number }>('SELECT balance FROM accounts WHERE id = $1', [
            name,
          ]);
          await client.query('UPDATE accounts SET balance = $2 WHERE id = $1', [name, rows[0]!.balance + 1]);
        }),
      ),
    );
    expect(outcomes.map(reasonOf).toSorted()).toEqual([...Array(20).fill('duplicate'), ...Array(20).fill('processed')]);
    const { rows } = await pool.query<{ balance: number }>('SELECT balance FROM accounts WHERE id = $1', [name]);
    expect(rows[0]!.balance).toBe(20);
    expect(retries).toBeGreaterThan(0);
  });

  it('D5: when two handlers deadlock, the deduplicator runs one of them again, and both events are processed', async () => {
    const name = uniqueName('deadlock');
    await pool.query('INSERT INTO accounts VALUES ($1, 0), ($2, 0)', [`${name}-a`, `${name}-b`]);
    const attempts: number[] = [];
    const dedup = createDeduplicator({
      store: postgresStore({ pool }),
      namespace: name,
    });
    const bothHoldOne = latch();
    let holding = 0;
    const take = (key: string, first: string, second: string) =>
      dedup.process(messageOf(key), async (_, { client, attempt }) => {
        attempts.push(attempt);
        const add = (id: string) => client.query('UPDATE accounts SET balance = balance + 1 WHERE id = $1', [id]);
        await add(`${name}-${first}`);
        if (++holding === 2) bothHoldOne.open();
        await bothHoldOne.opened;
        await add(`${name}-${second}`);
      });
    const outcomes = await Promise.all([take('x', 'a', 'b'), take('y', 'b', 'a')]);
    expect(outcomes.map(reasonOf)).toEqual(['processed', 'processed']);
    expect(attempts.filter((attempt) => attempt > 1)).not.toEqual([]);
    const { rows } = await pool.query('SELECT balance FROM accounts WHERE id LIKE $1', [`${name}%`]);
    expect(rows).toEqual([{ balance: 2 }, { balance: 2 }]);
  });

  it('when waitMs limits how long a claim waits for a lock, the handler’s queries still run with the session’s original lock_timeout', async () => {
    const dedup = createDeduplicator({
      store: postgresStore({ pool }),
      namespace: uniqueName('lock-timeout'),
      waitMs: 1234,
    });
    const outcome = await dedup.process(messageOf('a'), async (_, { client }) => {
      const { rows } = await client.query<{ lock_timeout: string }>('SHOW lock_timeout');
      return rows[0]!.lock_timeout;
    });
    expect(outcome).toMatchObject({ status: 'processed', result: '0' });
  });
});

describe('clock skew', () => {
  it('D8: a consumer whose clock is an hour off still detects duplicates, because the database’s clock dates the keys', async () => {
    const name = uniqueName('clock');
    const consumer = () =>
      createDeduplicator({ store: postgresStore({ pool }), namespace: name, retentionMs: 600_000 });
    await consumer().process(messageOf('a'), () => undefined);
    for (const offMs of [3_600_000, -3_600_000]) {
      vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + offMs });
      try {
        const dedup = consumer();
        await dedup.maintain();
        const outcome = await dedup.process(messageOf('a'), () => undefined);
        expect(outcome.status).toBe('duplicate');
        const fresh = await dedup.process(messageOf(`at ${offMs}`), () => undefined);
        expect(fresh.status).toBe('processed');
      } finally {
        vi.useRealTimers();
      }
    }
    const { rows } = await pool.query<{ off: number }>(
      'SELECT max(abs(extract(epoch FROM now() - processed_at)))::float8 AS off FROM sendonce_dedup_keys WHERE namespace = $1',
      [name],
    );
    expect(rows[0]!.off).toBeLessThan(60);
  });
});

describe('the durability of Postgres commits', () => {
  it('D3: the store runs the handler’s transaction with synchronous_commit=on, unless the session has the stronger setting remote_apply', async () => {
    const seen: Record<string, string> = {};
    for (const setting of ['off', 'local', 'remote_write', 'on', 'remote_apply']) {
      const own = new pg.Pool({ connectionString: service.url, max: 1, options: `-c synchronous_commit=${setting}` });
      const dedup = createDeduplicator({ store: postgresStore({ pool: own }), namespace: uniqueName('commit') });
      const outcome = await dedup.process(messageOf('a'), async (_, { client }) => {
        const { rows } = await client.query<{ synchronous_commit: string }>('SHOW synchronous_commit');
        return rows[0]!.synchronous_commit;
      });
      if (outcome.status === 'processed') seen[setting] = outcome.result;
      await own.end();
    }
    expect(seen).toEqual({ off: 'on', local: 'on', remote_write: 'on', on: 'on', remote_apply: 'remote_apply' });
  });

  it('D9: asynchronous replicas cause a warning at startup, and logical replication slots do not', async () => {
    const warningsAtStart = async (): Promise<string[]> => {
      const warnings: string[] = [];
      const logger = { warn: (message: string) => void warnings.push(message) };
      await createDeduplicator({ store: postgresStore({ pool }), namespace: 'n', logger }).ready();
      return warnings;
    };
    const follower = async (replication: 'database' | 'true') => {
      const options: pg.ClientConfig & { replication: string } = {
        connectionString: service.url,
        replication,
      };
      const client = new pg.Client(options);
      await client.connect();
      return client;
    };
    const reader = await follower('database');
    await reader.query('CREATE_REPLICATION_SLOT reader TEMPORARY LOGICAL test_decoding');
    expect(await warningsAtStart()).toEqual([]);
    const replica = await follower('true');
    expect(await warningsAtStart()).toEqual([expect.stringMatching(/synchronous_standby_names is empty/)]);
    await replica.end();
    await reader.end();
  });
});

describe('the Postgres store’s tables', () => {
  it('a table name that is invalid or could inject SQL is refused when the store is created', () => {
    for (const table of [
      '',
      'a"; DROP TABLE effects; --',
      'a b',
      'a.b.c',
      '1a',
      'é',
      'x'.repeat(51),
      'a\0',
      '.a',
      'a.',
    ]) {
      expect(() => postgresStore({ pool, table }), table).toThrow(DedupConfigError);
    }
  });

  it('the store keeps idempotency keys and offsets in tables whose names need quoting or include a schema', async () => {
    await pool.query('CREATE SCHEMA "Order"');
    for (const table of ['Select', 'Order.user', 'x'.repeat(50)]) {
      const store = postgresStore({ pool, table });
      await store.ensureSchema();
      const dedup = createDeduplicator({ store, namespace: 'n', commitOffsets: true });
      const message = messageOf('a', { offset: 3n });
      expect(reasonOf(await dedup.process(message, () => undefined))).toBe('processed');
      expect(reasonOf(await dedup.process(message, () => undefined))).toBe('duplicate');
      expect(await dedup.offsets(['payments'])).toEqual([
        { topic: 'payments', topicId: null, partition: 0, nextOffset: 4n, reader: null },
      ]);
    }
  });

  it('ensureSchema() succeeds when many processes run it at once, and when it is repeated', async () => {
    await Promise.all(Array.from({ length: 8 }, () => postgresStore({ pool, table: 'at_once' }).ensureSchema()));
    await postgresStore({ pool, table: 'at_once' }).ensureSchema();
  });

  it('when the tables are missing, ready() says to run ensureSchema(), and events fail with STORE_SETUP', async () => {
    const dedup = createDeduplicator({ store: postgresStore({ pool, table: 'nowhere' }), namespace: 'n' });
    await expect(dedup.ready()).rejects.toThrow(/ensureSchema/);
    expect(await dedup.process(messageOf('a'), () => undefined)).toMatchObject({
      reason: 'store',
      error: { code: 'STORE_SETUP' },
    });
  });

  it('D8: when deduplicators with different retentionMs share the tables, the store applies the longest retention until no deduplicator needs it any more', async () => {
    const store = postgresStore({ pool, table: 'longest' });
    await store.ensureSchema();
    for (const days of [10, 3]) {
      await createDeduplicator({ store, namespace: `n${days}`, retentionMs: days * 86_400_000 }).ready();
    }
    const inForce = async () =>
      (await pool.query('SELECT retention_ms::float8 / 86400000 AS days FROM longest_state')).rows;
    expect(await inForce()).toEqual([{ days: 10 }]);
    await pool.query("UPDATE longest_retentions SET promised_until = promised_until - interval '12 days'");
    await createDeduplicator({ store, namespace: 'n3', retentionMs: 3 * 86_400_000 }).maintain();
    // This process still asks for ten days, and asks again.
    expect(await inForce()).toEqual([{ days: 10 }]);
    await pool.query("UPDATE longest_retentions SET promised_until = promised_until - interval '12 days'");
    const later = postgresStore({ pool, table: 'longest' });
    await createDeduplicator({ store: later, namespace: 'n1', retentionMs: 86_400_000 }).maintain();
    expect(await inForce()).toEqual([{ days: 1 }]);
  });
});
