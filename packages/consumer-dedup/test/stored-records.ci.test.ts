/** The stores' own records, as they are stored beside the idempotency keys. Never change these texts: add one for each new format. */
import { startPostgres, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { storeOwners } from '../src/groups/owners.ts';
import { postgresStore } from '../src/postgres/index.ts';
import { tableNames } from '../src/postgres/names.ts';
import { permitRequest } from '../src/postgres/rate-limits.ts';
import { refuseDataLoss } from '../src/redis/durability.ts';
import { redisStore } from '../src/redis/index.ts';
import { RedisInspector } from '../src/redis/inspection.ts';
import { takePermit } from '../src/redis/rate-limits.ts';

const prefix = 'sendonce:';
const turn = { provider: 'bank', intervalMs: 100, pauseMs: 0, horizonMs: 0 };
/** 2100-01-01, so that a wait is far longer than a test. */
const freeAtMs = 4_102_444_800_000;
const expectWaitUntilFree = (waitMs: number): void => expect(Date.now() + waitMs).toBeCloseTo(freeAtMs, -6);

async function emptyRedis(): Promise<Redis> {
  const server = await startRedis({ own: true });
  const client = new Redis(server.url);
  onTestFinished(() => {
    client.disconnect();
    return server.close();
  });
  return client;
}

it('reads a rate limit of format 1 in Redis', async () => {
  const redis = await emptyRedis();
  await redis.set('sendonce:\0rate:bank', '4102444800000.000');
  expectWaitUntilFree(await takePermit(redis, prefix, turn));
});

it('reads a rate limit of format 1 in Postgres', async () => {
  await using server = await startPostgres();
  const pool = new pg.Pool({ connectionString: server.url });
  try {
    await postgresStore({ pool }).ensureSchema();
    await pool.query(`INSERT INTO sendonce_dedup_v7_calls (namespace, key, name, result, recorded_at)
      VALUES ('', 'bank', 'rate', '0', '2100-01-01 00:00:00+00')`);
    const { sql, values } = permitRequest(tableNames(), turn).at(-1)!;
    expectWaitUntilFree(Number((await pool.query(sql, [...values!])).rows[0].result));
  } finally {
    await pool.end();
  }
});

it('accepts a Redis without an append-only file or a replica once it has the key `durable`', async () => {
  const redis = await emptyRedis();
  await redis.config('SET', 'appendonly', 'no');
  await expect(refuseDataLoss(redis, prefix)).rejects.toMatchObject({ code: 'STORE_SETUP' });
  await redis.set('sendonce:\0durable', '1');
  await expect(refuseDataLoss(redis, prefix)).resolves.toBeUndefined();
});

it('reads the announcements of formats 2 and 3 in Redis', async () => {
  const redis = await emptyRedis();
  const nowMs = Date.now();
  const list = (...entries: string[]) =>
    JSON.stringify(Object.fromEntries(entries.map((each) => [each, `${nowMs}.000`])));
  await redis.mset({
    'sendonce:\0groups:sendonce new groups': list('{"groupId":"mail","isFirst":true}', '{"groupId":"billing"}'),
    'sendonce:\0groups:sendonce readers orders one': list(
      '{}',
      '{"groupId":"mail"}',
      '{"groupId":"billing","namespace":"shop"}',
    ),
  });
  const topics = [{ topic: 'orders', topicId: 'one' }];
  expect(await new RedisInspector(redis, prefix).readers(topics)).toEqual([
    { groupId: 'mail', namespace: 'mail' },
    { groupId: 'billing', namespace: 'shop' },
  ]);
  const store = redisStore({ client: redis });
  const owners = storeOwners(store, { commitOffsets: false, namespace: 'audit' }, (request) => request())!;
  expect(await owners.announceNew('audit')).toEqual(new Map([['mail', nowMs]]));
  expect((await owners.readers('audit', topics)).toSorted()).toEqual(['billing', 'mail']);
});
