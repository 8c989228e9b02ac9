import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { startPostgres, startRedis, startRedisCluster } from '@sendonce/test-services/databases';
import { Cluster, Redis } from 'ioredis';
import { Cluster as OldestCluster, default as OldestRedis } from 'ioredis-oldest';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createDeduplicator, type DeduplicatorOptions, type DedupStore, type Outcome } from '../src/index.ts';
import { postgresStore } from '../src/postgres/index.ts';
import { type RedisClient, redisStore } from '../src/redis/index.ts';
import { latch } from '../src/testing/latch.ts';
import { messageOf } from '../src/testing/messages.ts';
import { type Fixture, storedMessages, withoutTopic } from './fixtures/stored-messages.ts';

type Format = 1 | 2;
type Options = Partial<DeduplicatorOptions<DedupStore>>;

const read = (...path: string[]): Promise<string> => readFile(join(import.meta.dirname, ...path), 'utf8');
const fixtureOf = async (format: Format): Promise<Fixture> =>
  JSON.parse(await read('fixtures', `format-${format}.json`));
const nothing = (): undefined => undefined;
const statuses = (outcomes: readonly Outcome[]): string[] => outcomes.map(({ status }) => status);
const ledger = (store: DedupStore, options: Options = {}) =>
  createDeduplicator({ store, namespace: 'ledger', keepResult: true, logger: { warn: nothing }, ...options });
const run = async (store: DedupStore, message: object, options?: Options): Promise<string> => {
  await using dedup = ledger(store, options);
  return (await dedup.process(message, () => 'new')).status;
};

const cleanup: (() => unknown)[] = [];
let pool: pg.Pool;
let redisUrl: string;
let nodes: { host: string; port: number }[];
let redis: Redis;
let cluster: Cluster;
let stores = 0;

function closing<T extends { disconnect(): void }>(client: T): T {
  cleanup.push(() => client.disconnect());
  return client;
}

beforeAll(async () => {
  const services = await Promise.all([startPostgres(), startRedis({ own: true }), startRedisCluster()]);
  cleanup.push(...services.map((service) => () => service.close()), () => pool.end());
  pool = new pg.Pool({ connectionString: services[0].url });
  redisUrl = services[1].url;
  nodes = [...services[2].nodes];
  redis = closing(new Redis(redisUrl));
  cluster = closing(new Cluster(nodes));
}, 120_000);
afterAll(async () => {
  for (const close of cleanup.reverse()) await close();
});

async function inPostgres(format: Format | null): Promise<{ store: DedupStore; count(): Promise<number> }> {
  const table = `stored_${stores++}`;
  if (format !== null) {
    await pool.query(
      (await read('..', 'migrations', 'postgres', `00${format}.sql`)).replaceAll('sendonce_dedup', table),
    );
    for (const [name, rows] of Object.entries((await fixtureOf(format)).postgres)) {
      const own = name.replace('sendonce_dedup', table);
      await pool.query(`TRUNCATE ${own}`);
      await pool.query(`INSERT INTO ${own} SELECT * FROM json_populate_recordset(NULL::${own}, $1)`, [
        JSON.stringify(rows),
      ]);
    }
    // The generation begins now, whatever day it is.
    await pool.query(`UPDATE ${table}_state SET rotated_at = now()`);
  }
  const store = postgresStore({ pool, table });
  await store.ensureSchema();
  return { store, count: async () => (await pool.query(`SELECT FROM ${table}_keys`)).rows.length };
}

/** Returns the prefix that the fixture's keys have. */
async function restore(client: Redis | Cluster, format: Format | null): Promise<string> {
  const own = `[${stores++}]`;
  for (const [name, value] of format === null ? [] : (await fixtureOf(format)).redis) {
    await client.set(Buffer.concat([Buffer.from(own), Buffer.from(name, 'base64')]), Buffer.from(value, 'base64'));
  }
  return `${own}sendonce:`;
}

async function namesIn(client: Redis | Cluster, start: string): Promise<string[]> {
  const servers = client instanceof Cluster ? client.nodes('master') : [client];
  return (await Promise.all(servers.map((each) => each.keys('*')))).flat().filter((name) => name.startsWith(start));
}

const inRedis = (client: () => Redis | Cluster) => async (format: Format | null) => {
  const prefix = await restore(client(), format);
  /** Leaves out the released claims of aliases, which expire within minutes. */
  const count = async () => {
    const leftMs = await Promise.all((await namesIn(client(), `${prefix}ledger\0`)).map((name) => client().pttl(name)));
    return leftMs.filter((ms) => ms < 0 || ms > 600_000).length;
  };
  return { store: redisStore({ client: client(), prefix }), count };
};

async function expectReplayToCount(store: DedupStore): Promise<void> {
  await using dedup = ledger(store, { onMissingKey: 'use-position' });
  const messages = [...storedMessages, withoutTopic];
  const expected = messages.map(({ offset }) => ({ status: 'duplicate', first: { result: offset } }));
  expect(await dedup.processBatch(messages, nothing)).toMatchObject(expected);
  for (const [index, message] of messages.entries()) {
    expect(await dedup.process(message, nothing)).toMatchObject(expected[index]!);
  }
  await using mailer = ledger(store, { namespace: 'mailer' });
  expect(statuses(await mailer.processBatch(storedMessages.slice(0, 4), nothing))).toEqual(Array(4).fill('duplicate'));
}

describe.each([
  ['Postgres', inPostgres],
  ['Redis', inRedis(() => redis)],
  ['Redis Cluster', inRedis(() => cluster)],
])('upgrading a %s store (legacy idempotency keys have no topic prefix)', (_, open) => {
  const payment = storedMessages[0]!;
  /** Names keys as the release of format 1 does. */
  const format1: Options = { scope: 'namespace' };
  const format2: Options = { legacyKeys: false };

  describe.each([1, 2] as const)('with an earlier release’s data (storage version: %i)', (format) => {
    it('the deduplicator reports already handled events as duplicates with their stored results, and keeps any stored offsets', async () => {
      const { store } = await open(format);
      await expectReplayToCount(store);
      if (store.kind === 'lease') return;
      await using dedup = ledger(store, { commitOffsets: true });
      expect(await dedup.offsets(['payments'])).toMatchObject([{ partition: 0, nextOffset: 15n }]);
    });

    it('the deduplicator tells duplicates and conflicts from new events that reuse a key in another topic or tenant', async () => {
      const { store } = await open(format);
      const later = { ...payment, offset: 100 };
      expect(await run(store, later)).toBe('duplicate');
      expect(await run(store, { ...later, value: '{ "to": "anna", "amount": 0 }' })).toBe('duplicate');
      expect(await run(store, { ...later, topic: 'retry' }, { originalTopics: { retry: 'payments' } })).toBe(
        'duplicate',
      );
      expect(await run(store, { ...later, value: 'other' })).toBe('conflict');
      expect(await run(store, { ...payment, topic: 'refunds' })).toBe('processed');
      expect(await run(store, { ...payment, topic: 'refunds' })).toBe('duplicate');
      expect(await run(store, later, { tenant: () => 'ben' })).toBe('processed');
      const blank = { ...storedMessages[14]!, offset: 101 };
      expect(await run(store, blank, { onMissingKey: 'use-position' })).toBe('processed');
    });
  });

  it('when the store has no legacy keys, the deduplicator stores one key for a new event', async () => {
    const { store, count } = await open(2);
    const before = await count();
    await run(store, messageOf('a'));
    expect(await count()).toBe(before + 1);
  });

  it('when the store has legacy keys, the deduplicator keeps no legacy copy of a new key', async () => {
    const { store, count } = await open(1);
    const before = await count();
    await using dedup = ledger(store);
    await dedup.process(messageOf('a'), nothing);
    await dedup.processBatch([messageOf('b'), messageOf('c')], nothing);
    expect(await count()).toBe(before + 3);
    for (const key of 'abc') expect(await run(store, messageOf(key), format1)).toBe('processed');
  });

  it('while the deduplicator also reads legacy keys, it treats the same key in different topics or tenants as different events', async () => {
    const { store } = await open(1);
    const inTopic = (topic: string, key: string) => ({ ...messageOf(key), topic });
    const batch = [
      inTopic('payments', 'a'),
      inTopic('refunds', 'a'),
      inTopic('payments', 'refunds//b'),
      inTopic('refunds', 'b'),
    ];
    await using dedup = ledger(store);
    expect(statuses(await dedup.processBatch(batch, nothing))).toEqual(Array(4).fill('processed'));
    expect(statuses(await dedup.processBatch(batch, nothing))).toEqual(Array(4).fill('duplicate'));
    expect(await run(store, inTopic('payments', 'refunds//c'))).toBe('processed');
    expect(await run(store, inTopic('refunds', 'c'))).toBe('processed');
    for (const tenant of ['anna', 'ben'])
      expect(await run(store, messageOf('d'), { tenant: () => tenant })).toBe('processed');
  });

  it('the deduplicator waits for the holder of a legacy key, and then gets its result', async () => {
    const { store } = await open(1);
    const [started, finish] = [latch(), latch()];
    await using holder = ledger(store, format1);
    const holding = holder.process(messageOf('a'), async () => {
      started.open();
      await finish.opened;
      return 'first';
    });
    await started.opened;
    const meanwhile = await run(store, messageOf('a'), { onInProgress: 'report' });
    finish.open();
    expect([meanwhile, (await holding).status]).toEqual(['in-progress', 'processed']);
    await using dedup = ledger(store);
    expect(await dedup.process(messageOf('a'), nothing)).toMatchObject({
      status: 'duplicate',
      first: { result: 'first' },
    });
  });

  it('the deduplicator releases both the legacy key and the prefixed key of a failed event, so consumers of either kind can process the event', async () => {
    const { store } = await open(1);
    await using dedup = ledger(store);
    const failing = () => Promise.reject(new Error('declined'));
    await dedup.processBatch([messageOf('a'), messageOf('b')], failing, { isolate: 'message' });
    expect([await run(store, messageOf('a'), format1), await run(store, messageOf('b'), format2)]).toEqual([
      'processed',
      'processed',
    ]);
  });

  it('the store does not mistake the claims of legacyKeys: true for an earlier release’s keys', async () => {
    const { store } = await open(null);
    await using dedup = ledger(store, { legacyKeys: true });
    await dedup.process(messageOf('a'), nothing);
    await dedup.processBatch([messageOf('b'), messageOf('c')], nothing);
    const query = { retentionMs: 60_000, scopedKey: '^[a-z]*//', signal: new AbortController().signal };
    expect(await store.findLegacyKeys!({ ...query, namespace: 'ledger' })).toMatchObject({ keys: 'absent' });
  });
});

it('the deduplicator skips an event that sendonce’s first release stored in Postgres during a temporary downgrade', async () => {
  const store = postgresStore({ pool, table: 'downgraded' });
  await store.ensureSchema();
  await run(store, messageOf('a'));
  await pool.query((await read('..', 'migrations', 'postgres', '001.sql')).replaceAll('sendonce_dedup', 'downgraded'));
  await run(store, messageOf('b'), { scope: 'namespace', legacyKeys: false });
  await store.ensureSchema();
  expect(await run(store, messageOf('b'))).toBe('duplicate');
});

describe.each<[string, () => Redis | Cluster]>([
  ['Redis', () => redis],
  ['a Redis Cluster', () => cluster],
])('an empty namespace in %s', (_, clientOf) => {
  /** The release of format 1 leaves its script on the one server that it has claimed a key on. */
  async function useWithFormat1(): Promise<void> {
    const client = clientOf();
    const server = client instanceof Cluster ? client.nodes('master').at(-1)! : client;
    await server.script('LOAD', JSON.parse(await read('fixtures', 'format-1-claim.json')));
    onTestFinished(async () => void (await server.script('FLUSH')));
  }

  it('the deduplicator skips an event that sendonce’s first release handled during a temporary downgrade', async () => {
    const { store } = await inRedis(clientOf)(null);
    await run(store, messageOf('a'));
    await useWithFormat1();
    await run(store, messageOf('b'), { scope: 'namespace' });
    expect(await run(store, messageOf('b'))).toBe('duplicate');
  });
});

it('when an ACL denies SCRIPT, the deduplicator still finds the legacy keys in Redis', async () => {
  await redis.call('ACL', 'SETUSER', 'no-script', 'on', 'nopass', '~*', '+@all', '-script');
  const restricted = closing(new Redis(redisUrl, { username: 'no-script', password: 'any' }));
  await expectReplayToCount((await inRedis(() => restricted)(1)).store);
});

describe.each<[string, () => Redis | Cluster, (options: object) => RedisClient]>([
  ['the newest ioredis', () => redis, (options) => closing(new Redis(redisUrl, options))],
  ['the oldest ioredis', () => redis, (options) => closing(new OldestRedis.default(redisUrl, options))],
  [
    'the newest ioredis on a Cluster',
    () => cluster,
    (options) => closing(new Cluster(nodes, { ...options, redisOptions: options })),
  ],
  [
    'the oldest ioredis on a Cluster',
    () => cluster,
    (options) => closing(new OldestCluster(nodes, { ...options, redisOptions: options })),
  ],
])('a Redis store with %s', (_, plain, connect) => {
  const batch = [messageOf('a'), messageOf(Buffer.of(255, 1)), messageOf(Buffer.of(254, 1))];

  it('does not share idempotency keys between clients with different values of keyPrefix', async () => {
    const prefix = await restore(plain(), null);
    const seen = async (client: RedisClient) => {
      await using dedup = ledger(redisStore({ client, prefix }));
      return new Set(statuses(await dedup.processBatch(batch, nothing)));
    };
    expect(await seen(connect({ keyPrefix: 'one:' }))).toEqual(new Set(['processed']));
    expect(await namesIn(plain(), prefix)).toEqual([]);
    expect(await seen(connect({}))).toEqual(new Set(['processed']));
    expect(await seen(connect({ keyPrefix: 'two:' }))).toEqual(new Set(['processed']));
    await using upgraded = ledger(redisStore({ client: plain(), prefix: `one:${prefix}` }));
    expect(statuses(await upgraded.processBatch(batch, nothing))).toEqual(Array(3).fill('duplicate'));
  });

  it.each([1, 2] as const)(
    'recognises idempotency keys that an earlier release stored without the ioredis keyPrefix, and warns about them (storage version: %i)',
    async (format) => {
      const prefix = await restore(plain(), format);
      const store = redisStore({ client: connect({ keyPrefix: 'one:' }), prefix });
      await expectReplayToCount(store);
      const warnings: string[] = [];
      await run(store, messageOf('new'), { logger: { warn: (line) => warnings.push(line) } });
      expect(warnings).toEqual([expect.stringContaining('unprefixedKeys: false')]);
      const other = connect({ keyPrefix: 'two:' });
      expect(await run(redisStore({ client: other, prefix }), messageOf('new'))).toBe('processed');
      expect(await run(redisStore({ client: other, prefix }), { ...storedMessages[0], value: 'its own' })).toBe(
        'processed',
      );
      expect(await run(redisStore({ client: other, prefix, unprefixedKeys: false }), storedMessages[1]!)).toBe(
        'processed',
      );
      // No key is written without the prefix.
      const unprefixed = await run(redisStore({ client: plain(), prefix }), messageOf('new'), { legacyKeys: false });
      expect(unprefixed).toBe('processed');
    },
  );

  it('detects duplicates, and renews and releases claims, when the ioredis option stringNumbers is set', async () => {
    const store = redisStore({ client: connect({ stringNumbers: true }), prefix: await restore(plain(), null) });
    await using dedup = ledger(store);
    expect((await dedup.process(batch[1]!, nothing)).status).toBe('processed');
    expect(statuses(await dedup.processBatch(batch, nothing))).toEqual(['processed', 'duplicate', 'processed']);
    const request = {
      key: Buffer.from('k'),
      fingerprint: null,
      source: { topic: null, partition: null, offset: null },
      note: null,
    };
    const [claim] = await store.claim('n', [request], { leaseMs: 60_000, retentionMs: 60_000 });
    const lease = { ...(claim as { fence: number }), key: request.key };
    expect([await store.renew('n', [lease], 60_000), await store.release('n', [lease])]).toEqual([[true], [true]]);
  });
});
