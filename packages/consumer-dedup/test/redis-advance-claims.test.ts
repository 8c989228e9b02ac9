import { type RedisService, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type RedisStoreOptions, redisStore } from '../src/redis/index.ts';
import { uniqueName } from '../src/testing/messages.ts';

const times = { leaseMs: 600_000, retentionMs: 7 * 86_400_000 };
const source = { topic: 'payments', partition: 0, offset: 7n };
const request = { key: Buffer.from('clé'), fingerprint: null, source, note: null };

let service: RedisService;
beforeAll(async () => {
  service = await startRedis();
});
afterAll(() => service?.close());

function setUp(keyPrefix = '', options: Partial<RedisStoreOptions> = {}) {
  const client = new Redis(service.url, { keyPrefix });
  onTestFinished(() => client.disconnect());
  const [store, namespace] = [redisStore({ client, ...options }), uniqueName('advance')];
  const claim = async () => (await store.claim(namespace, [request], times))[0]!;
  const lease = async () => {
    const response = await claim();
    if (response.state !== 'leased') throw new Error(`the key is ${response.state}`);
    return { ...response, key: request.key, result: '"two\\nlines"' };
  };
  return { client, store, namespace, claim, lease };
}

it('D4: the Redis store does not count an attempt for a claim released before its handler ran, and ignores repeats of that release', async () => {
  const { store, namespace, claim, lease } = setUp();
  const unused = await lease();
  for (const _ of [1, 2]) await store.releaseUnused!(namespace, unused);
  const next = await lease();
  expect(next).toMatchObject({ attempt: 1, takeover: false });
  expect(next.fence).toBeGreaterThan(unused.fence);
  await store.releaseUnused!(namespace, unused);
  expect(await claim()).toMatchObject({ state: 'held' });
});

it('with unprefixedKeys: true and an ioredis keyPrefix, the store does not count an attempt for a claim released before its handler ran', async () => {
  const { store, namespace, lease } = setUp('app:', { unprefixedKeys: true });
  await store.releaseUnused!(namespace, await lease());
  expect(await lease()).toMatchObject({ attempt: 1 });
});

it.each(['before', 'after'])(
  'the Redis store’s replaceNote() attaches text to an idempotency key without losing the key’s stored result or expiry (called %s complete())',
  async (when) => {
    const { client, store, namespace, claim, lease } = setUp();
    const stale = await lease();
    await store.release(namespace, [stale]);
    const own = await lease();
    const note = () => store.replaceNote!(namespace, own, { ...request, note: 'own' });
    if (when === 'before') await note();
    expect(await store.renew(namespace, [own], times.leaseMs)).toEqual([true]);
    expect(await store.complete(namespace, [own], times.retentionMs)).toEqual([true]);
    if (when === 'after') await note();
    await store.replaceNote!(namespace, stale, { ...request, note: 'stale' });
    expect(await claim()).toMatchObject({ state: 'done', record: { note: 'own', result: own.result, source } });
    expect(await client.pttl(`sendonce:${namespace}\0clé`)).toBeGreaterThan(times.retentionMs - 600_000);
  },
);

it('the Redis store leaves nothing in Redis when it releases an event’s first claim before any handler has run', async () => {
  const { client, store, namespace, lease } = setUp();
  await store.releaseUnused!(namespace, await lease());
  expect(await client.keys(`sendonce:${namespace}*`)).toEqual([]);
});
