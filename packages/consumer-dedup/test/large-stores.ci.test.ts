import { readFile } from 'node:fs/promises';
import { type PostgresService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createDeduplicator, type DedupStore } from '../src/index.ts';
import { scopedKeyPattern } from '../src/legacy/name-reader.ts';
import { postgresStore } from '../src/postgres/index.ts';
import { redisStore } from '../src/redis/index.ts';
import { messageOf } from '../src/testing/messages.ts';

async function search(store: DedupStore, namespace: string, hasTopicTenants = false): Promise<string> {
  const scopedKey = scopedKeyPattern({ scope: 'topic', tenant: undefined, hasTopicTenants, originalTopics: {} });
  const { signal } = new AbortController();
  return (await store.findLegacyKeys!({ namespace, retentionMs: 3_600_000, scopedKey, signal })).keys;
}

describe('detecting legacy idempotency keys (those without a topic prefix) in Postgres', () => {
  let postgres: PostgresService;
  let tables = 0;
  beforeAll(async () => {
    postgres = await startPostgres();
  });
  afterAll(() => postgres?.close());

  async function open() {
    const pool = new pg.Pool({ connectionString: postgres.url, max: 1, idleTimeoutMillis: 0 });
    onTestFinished(() => pool.end());
    const table = `large_${process.pid}_${tables++}`;
    const store = postgresStore({ pool, table });
    await store.ensureSchema();
    const add = (namespace: string, keys: string[]) =>
      pool.query(`INSERT INTO ${table}_keys_0 (namespace, key) SELECT $1, unnest($2::bytea[])`, [
        namespace,
        keys.map((key) => Buffer.from(key, 'latin1')),
      ]);
    return { pool, table, store, add };
  }
  const ofTenants = (count: number) => Array.from({ length: count }, (_, index) => `orders/shop-${index}/1`);

  it.for(['!', 'orders', 'orders/', 'orders/0', 'orders/shop-10', 'orders0', 'orders/\\\0\xff', '\xff'])(
    'the store finds one legacy key among keys with topic and tenant prefixes (legacy key: %j)',
    async (key) => {
      const { pool, table, store, add } = await open();
      await add('ledger', ['//1', 'orders//1', 'orders//\xff', 'orders/\\\xff/1', 'refunds//1', ...ofTenants(5)]);
      expect(await search(store, 'ledger', true)).toBe('absent');
      await add('ledger', [key]);
      await pool.query(`TRUNCATE ${table}_surveys`);
      expect(await search(store, 'ledger', true)).toBe('present');
    },
  );

  it.for(['a', 'a/b/c'])(
    'the store reports a legacy key for its own namespace, but not for an empty namespace in the same table (key: %j)',
    async (key) => {
      const { store, add } = await open();
      for (const namespace of ['audit', 'ledger']) await add(namespace, [key]);
      expect([await search(store, 'ledger'), await search(store, 'mailer')]).toEqual(['present', 'absent']);
    },
  );

  it('a namespace without legacy keys is not searched again, until the first release has run', async () => {
    const { pool, table, store, add } = await open();
    expect(await search(store, 'ledger')).toBe('absent');
    for (const namespace of ['audit', 'ledger']) await add(namespace, ['a']);
    await pool.query(`UPDATE ${table}_surveys SET surveyed_at = now() - interval '1 year'`);
    expect(await search(store, 'ledger')).toBe('absent');
    await pool.query(`INSERT INTO ${table}_versions (version) VALUES (1)`);
    expect(await search(store, 'ledger')).toBe('present');
  });

  it('the store expects legacy keys during a deploy that replaces the first release, although it has none yet', async () => {
    const { pool, table, store } = await open();
    await pool.query(`INSERT INTO ${table}_versions (version) VALUES (1)`);
    expect(await search(store, 'ledger')).toBe('present');
    await pool.query(`UPDATE ${table}_versions SET applied_at = now() - interval '1 day'`);
    expect(await search(store, 'ledger')).toBe('absent');
  });

  it('the store reports no legacy keys once they have expired', async () => {
    const { pool, table, store, add } = await open();
    await add('ledger', ['a']);
    expect(await search(store, 'ledger')).toBe('present');
    await pool.query(`TRUNCATE ${table}_keys_0; UPDATE ${table}_surveys SET surveyed_at = now() - interval '1 day'`);
    expect(await search(store, 'ledger')).toBe('absent');
  });

  it("the store finds a legacy key written with scope: 'namespace', even when another namespace has many tenants", async () => {
    const { store, add } = await open();
    await add('audit', ofTenants(500));
    await search(store, 'audit', true);
    await using dedup = createDeduplicator({ store, namespace: 'ledger', scope: 'namespace' });
    await dedup.process(messageOf('orders/x'), () => {});
    expect(await search(store, 'ledger')).toBe('present');
  });

  it('the store finds a legacy key that sorts after the keys of 500 tenants', async () => {
    const { store, add } = await open();
    await add('ledger', [...ofTenants(500), 'payment-1']);
    expect(await search(store, 'ledger', true)).toBe('present');
  });

  it.for([
    ['sendonce’s first release created the tables', "versions VALUES (1, now() - interval '1 day')"],
    ['the previous check found legacy keys', "surveys VALUES ('ledger', true, now() - interval '1 day')"],
  ])('when %s, the store finds one legacy key among 500 similar prefixed keys', async ([, row]) => {
    const { pool, table, store, add } = await open();
    await add('ledger', [...ofTenants(500), 'orders/x']);
    await pool.query(`INSERT INTO ${table}_${row}`);
    expect(await search(store, 'ledger', true)).toBe('present');
  });

  it('after the store has checked for legacy keys, claims do not scan the table, and handlers see unchanged query planner settings', async () => {
    const { pool, table, store } = await open();
    await using dedup = createDeduplicator({ store, namespace: 'ledger' });
    await pool.query(`VACUUM ANALYZE ${table}_keys_0`);
    await pool.query('SET jit = on');
    await dedup.process(messageOf('a'), () => {});
    let seen: unknown;
    // A backend reports and resets these counts only between transactions, so they include the scans of the handler's claim.
    const observe = `SELECT current_setting('enable_seqscan') AS seqscan, current_setting('jit') AS jit,
      pg_stat_get_xact_tuples_returned('${table}_keys_0'::regclass)::int AS scanned`;
    await dedup.processBatch([messageOf('a'), messageOf('b')], async (_, { client }) => {
      seen = (await client.query(observe)).rows;
    });
    expect(seen).toEqual([{ seqscan: 'on', jit: 'on', scanned: 0 }]);
  });
});

describe('detecting legacy idempotency keys (those without a topic prefix) in a large Redis database', () => {
  async function open() {
    const server = await startRedis({ own: true });
    const client = new Redis(server.url);
    onTestFinished(async () => {
      client.disconnect();
      await server.close();
    });
    await client.eval("for n = 1, 30000 do redis.call('SET', ARGV[1] .. n, '') end", 0, 'sendonce:audit\0orders//');
    return { client, store: redisStore({ client }) };
  }

  it('the store finds a namespace’s only legacy key, even after it found none in another namespace', async () => {
    const { client, store } = await open();
    await client.set('sendonce:bücher\0a', 'D');
    expect([await search(store, 'audit'), await search(store, 'bücher')]).toEqual(['absent', 'present']);
  });

  it('a namespace without legacy keys is scanned once, and each later question renews that result', async () => {
    const { client, store } = await open();
    const marker = 'sendonce:\0format1-unused:audit';
    await search(store, 'audit');
    await Promise.all([client.pexpire(marker, 60_000), client.acl('SETUSER', 'default', '-scan')]);
    expect(await search(store, 'audit')).toBe('absent');
    expect(await client.pttl(marker)).toBeGreaterThan(3_600_000);
  });

  it.for(['+script', '-script'])(
    'the store can report that there are no legacy keys even if the Redis user may not run PEXPIRE (other ACL rule: %s)',
    async (rule) => {
      const { client, store } = await open();
      await client.acl('SETUSER', 'default', '-pexpire', rule);
      expect([await search(store, 'audit'), await search(store, 'ledger')]).toEqual(['absent', 'absent']);
    },
  );

  it("after scope changes from 'namespace' to 'topic', the deduplicator skips an already handled event, even if an earlier check found no legacy keys", async () => {
    const { store } = await open();
    await search(store, 'ledger');
    const handledWith: string[] = [];
    for (const scope of ['namespace', 'topic'] as const) {
      await using dedup = createDeduplicator({ store, namespace: 'ledger', scope });
      await dedup.process(messageOf('a'), () => void handledWith.push(scope));
    }
    expect([handledWith, await search(store, 'ledger')]).toEqual([['namespace'], 'present']);
  });

  it('once the store has seen the Lua script of sendonce’s first release in Redis, it finds newly written legacy keys, even after SCRIPT FLUSH', async () => {
    const { client, store } = await open();
    await search(store, 'audit');
    const script = await readFile(new URL('fixtures/format-1-claim.json', import.meta.url), 'utf8');
    await client.script('LOAD', JSON.parse(script));
    await search(store, 'audit');
    await client.set('sendonce:ledger\0a', 'D');
    await client.script('FLUSH');
    expect(await search(store, 'ledger')).toBe('present');
  });
});
