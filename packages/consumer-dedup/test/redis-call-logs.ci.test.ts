import { readFile } from 'node:fs/promises';
import { type RedisService, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import type { LeasedAnswer, LeaseStore } from '../src/index.ts';
import { noLog, revised, unsettledIn, withoutCalls, withRows } from '../src/model/call-logs.ts';
import { callSummaries } from '../src/model/call-rows.ts';
import { RedisCalls } from '../src/redis/calls.ts';
import { openStore } from './environments/redis.ts';

let service: RedisService;
let redis: Redis;
let store: LeaseStore;
let logs: RedisCalls;

beforeAll(async () => {
  service = await startRedis({ own: true });
  redis = new Redis(service.url);
  store = await openStore(redis);
  logs = new RedisCalls(redis, 'sendonce:');
});
beforeEach(() => redis.flushall());
afterAll(async () => {
  redis.disconnect();
  await service.close();
});

const namespace = 'pay"outs\n✓';
const times = { leaseMs: 60_000, retentionMs: 600_000 };
const eventOf = (id: string) => ({ namespace, key: Buffer.from(id, 'latin1') });
const requestOf = (id: string) => ({
  key: eventOf(id).key,
  fingerprint: null,
  note: null,
  source: { topic: 'orders', partition: 0, offset: 0n },
});
const leftMsOf = (id: string) => redis.pttl(`sendonce:${namespace}\0${id}`);

async function claim(...ids: string[]) {
  const [answer] = await store.claim(namespace, ids.map(requestOf), times);
  return { ...(answer as LeasedAnswer), key: eventOf(ids[0]!).key };
}

/** Leaves an event with a result that no run has received. */
async function leaveUnsettled(id: string): Promise<void> {
  const lease = await claim(id);
  const from = await logs.read(eventOf(id));
  const to = revised(withRows(from, [{ name: 'pay', result: '1' }], 0), { fence: lease.fence, keepMs: 900_000 });
  expect(await logs.replace({ event: eventOf(id), from, to })).toBe('changed');
  await store.release(namespace, [lease]);
}

async function forget(id: string, calls = logs): Promise<void> {
  const from = await calls.read(eventOf(id));
  expect(await calls.replace({ event: eventOf(id), from, to: withoutCalls(from, ['pay']) })).toBe('changed');
}

it('a key with an unsettled call keeps its count of claims through every kind of claim, until the call is settled', async () => {
  await leaveUnsettled('a');
  await store.releaseUnused!(namespace, await claim('a'));
  await store.release(namespace, [await claim('a', 'b')]);
  const lease = await claim('a');
  await store.renew(namespace, [lease], times.leaseMs);
  await store.replaceNote!(namespace, lease, requestOf('a'));
  await store.release(namespace, [lease]);
  expect(lease.attempt).toBe(3);
  expect(await leftMsOf('a')).toBeGreaterThan(1e14);
  await leaveUnsettled('a');
  await forget('a');
  expect(await leftMsOf('a')).toBeLessThanOrEqual(900_000);
});

it('the index lists exactly the unsettled events, reuses its gaps, and goes with the last one', async () => {
  const ids = Array.from({ length: 200 }, (_, index) => `\xff${String(index).padStart(3, '0')}`);
  const odd = ids.filter((_, index) => index % 2 === 1);
  const listed = async () => (await logs.listed()).map(({ key }) => key.toString('latin1')).sort();
  const bytes = async () => (await redis.mget(await redis.keys('*unsettled:[0-9]*'))).join('').length;
  await Promise.all(ids.map(leaveUnsettled));
  const fullBytes = await bytes();
  await Promise.all(ids.filter((id) => !odd.includes(id)).map((id) => forget(id)));
  expect(await listed()).toEqual(odd);
  await Promise.all(ids.map(leaveUnsettled));
  expect([await listed(), await bytes()]).toEqual([ids, fullBytes]);
  expect((await logs.listed())[0]!.namespace).toBe(namespace);
  await Promise.all(ids.map((id) => forget(id)));
  expect([await redis.keys('*unsettled:*'), await redis.keys('*calls:*')]).toEqual([[], []]);
});

it('on a sharded server, a slow removal does not unlist an event that a later claim has listed again', async () => {
  await leaveUnsettled('a');
  const slow = new RedisCalls(
    {
      isCluster: true,
      call: (...command) => redis.call(...command),
      async callBuffer(...command) {
        if (command.includes('unlist')) await leaveUnsettled('a');
        return redis.callBuffer(...command);
      },
    },
    'sendonce:',
  );
  await forget('a', slow);
  expect(await logs.listed()).toEqual([eventOf('a')]);
  expect(await leftMsOf('a')).toBeGreaterThan(1e14);
});

it('a change of another version than the stored one is refused, and returns the stored log', async () => {
  await leaveUnsettled('a');
  const stored = await logs.read(eventOf('a'));
  const to = revised(withRows(noLog, [{ name: 'pay', result: '2' }], 0), { fence: stored.fence });
  expect(await logs.replace({ event: eventOf('a'), from: noLog, to })).toEqual(stored);
  expect(await logs.read(eventOf('a'))).toEqual(stored);
});

it.each([1, 2])('reads the call logs and the index of format %d', async (format) => {
  const text = await readFile(new URL(`fixtures/call-logs-${format}.json`, import.meta.url), 'utf8');
  for (const [name, value] of Object.entries<string | object>(JSON.parse(text)))
    await (typeof value === 'string' ? redis.set(name, value) : redis.hset(name, value));
  const event = { namespace: 'payouts', key: Buffer.from('orders//a') };
  expect(await logs.listed()).toEqual([event]);
  const from = await logs.read(event);
  expect(unsettledIn(from)).toEqual(['quote', 'pay']);
  expect(callSummaries(from.rows)).toMatchObject([
    { name: 'quote', outcome: 'succeeded', result: '{"fee":"2 €"}' },
    { name: 'pay', outcome: 'unknown' },
  ]);
  await logs.replace({ event, from, to: withoutCalls(from, ['quote', 'pay']) });
  expect(await redis.keys('*')).toEqual([]);
});
