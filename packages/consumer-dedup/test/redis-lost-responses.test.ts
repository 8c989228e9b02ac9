import { once } from 'node:events';
import { type RedisService, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type ClaimRequest, createDeduplicator, type Lease, type LeaseStore } from '../src/index.ts';
import { type RedisClient, redisStore } from '../src/redis/index.ts';
import { messageOf, uniqueName } from '../src/testing/messages.ts';
import { openStore } from './environments/redis.ts';
import { startLossyRedis } from './lossy-redis.testkit.ts';

const times = { leaseMs: 600_000, retentionMs: 600_000 };
const source = { topic: null, partition: null, offset: null };
const requestsOf = (keys: readonly string[]): ClaimRequest[] =>
  keys.map((key) => ({ key: Buffer.from(key), fingerprint: null, source, note: null }));

let service: RedisService;
let direct: Redis;
let rival: LeaseStore;

async function claimAll(store: LeaseStore, namespace: string, keys: readonly string[], leaseMs = times.leaseMs) {
  const responses = await store.claim(namespace, requestsOf(keys), { ...times, leaseMs });
  return responses.map((response, index) => {
    if (response.state !== 'leased') throw new Error(`${keys[index]} is ${response.state}`);
    return { ...response, key: Buffer.from(keys[index]!), result: null };
  });
}

const statesOf = async (store: LeaseStore, namespace: string, keys: readonly string[]): Promise<string[]> =>
  (await store.claim(namespace, requestsOf(keys), times)).map(({ state }) => state);

/** Each leaves the keys claimable, and names how many script calls their next claim takes. */
const histories: [string, number, (namespace: string, keys: readonly string[]) => Promise<unknown>][] = [
  ['new', 1, async () => {}],
  [
    'claimed singly, then released',
    1,
    async (namespace, keys) => {
      for (const key of keys) await rival.release(namespace, await claimAll(rival, namespace, [key]));
    },
  ],
  [
    'claimed in a batch, then released',
    3,
    async (namespace, keys) => rival.release(namespace, await claimAll(rival, namespace, [...keys, 'other'])),
  ],
];
const cases = histories.flatMap(([history, calls, prepare]) =>
  [['a'], ['a', 'b', 'c']].flatMap((keys) =>
    Array.from({ length: calls }, (_, index) => ({ history, prepare, keys, nth: index + 1 })),
  ),
);

beforeAll(async () => {
  service = await startRedis({ own: true });
  direct = new Redis(service.url);
  rival = await openStore(direct);
  // Loads the scripts, so that no lost response is a NOSCRIPT error.
  for (const { prepare, keys } of cases) {
    const namespace = uniqueName('scripts');
    await prepare(namespace, keys);
    await rival.complete(namespace, await claimAll(rival, namespace, keys), times.retentionMs);
  }
});

afterAll(async () => {
  direct.disconnect();
  await service.close();
});

async function behindProxy(options: { readonly maxRetriesPerRequest?: number } = {}) {
  const proxy = await startLossyRedis(Number(new URL(service.url).port));
  const client = new Redis(proxy.port, '127.0.0.1', { retryStrategy: () => 1, ...options }).on('error', () => {});
  onTestFinished(async () => {
    client.disconnect();
    await proxy[Symbol.asyncDispose]();
  });
  await once(client, 'ready');
  return { proxy, store: await openStore(client) };
}

async function expectToHold(store: LeaseStore, namespace: string, leases: (Lease & { result: null })[]): Promise<void> {
  const keys = leases.map(({ key }) => String(key));
  expect(await statesOf(rival, namespace, keys)).toEqual(keys.map(() => 'held'));
  expect(await statesOf(store, namespace, keys)).toEqual(keys.map(() => 'held'));
  expect(await store.renew(namespace, leases, times.leaseMs)).toEqual(keys.map(() => true));
  expect(await store.complete(namespace, leases, times.retentionMs)).toEqual(keys.map(() => true));
  expect(await statesOf(rival, namespace, keys)).toEqual(keys.map(() => 'done'));
}

describe('D4: when ioredis resends a claim because Redis’s response was lost', () => {
  it.each(cases)(
    'the consumer gets its leases (idempotency keys: $keys; their earlier state: $history; number of the lost response: $nth)',
    async ({ history, prepare, keys, nth }) => {
      const { proxy, store } = await behindProxy();
      const namespace = uniqueName('resent');
      await prepare(namespace, keys);
      proxy.cutAt(nth, 'response');
      const leases = await claimAll(store, namespace, keys);
      expect(proxy.cuts).toBe(1);
      expect(leases).toMatchObject(keys.map(() => ({ attempt: history === 'new' ? 1 : 2, takeover: false })));
      await expectToHold(store, namespace, leases);
    },
  );

  it('the store still reports which idempotency keys were new, done, claimed by another consumer, or taken over from an expired lease', async () => {
    const { proxy, store } = await behindProxy();
    const namespace = uniqueName('mixed');
    await rival.complete(namespace, await claimAll(rival, namespace, ['done']), times.retentionMs);
    await claimAll(rival, namespace, ['held']);
    const [expired] = await claimAll(rival, namespace, ['expired'], 1);
    await expect.poll(Date.now).toBeGreaterThan(expired!.claimedAtMs + 2);
    proxy.cutAt(1, 'response');
    expect(await store.claim(namespace, requestsOf(['done', 'new', 'held', 'expired']), times)).toMatchObject([
      { state: 'done' },
      { state: 'leased', attempt: 1, takeover: false },
      { state: 'held' },
      { state: 'leased', attempt: 2, takeover: true },
    ]);
    expect(proxy.cuts).toBe(1);
  });

  it.each([[['a']], [['a', 'b']]])(
    'the resent claim does not take idempotency keys back from a consumer that has taken them over meanwhile (keys: %j)',
    async (keys) => {
      const namespace = uniqueName('overtaken');
      let rivals: Awaited<ReturnType<typeof claimAll>> | undefined;
      const client: RedisClient = {
        isCluster: false,
        call: (...command) => direct.call(...command),
        async callBuffer(...command) {
          if (rivals === undefined && command[0] === 'evalsha') {
            await direct.callBuffer(...command);
            const executedAtMs = Date.now();
            await expect.poll(Date.now).toBeGreaterThan(executedAtMs + 2);
            rivals = await claimAll(await openStore(direct), namespace, keys);
          }
          return direct.callBuffer(...command);
        },
      };
      const responses = await (await openStore(client)).claim(namespace, requestsOf(keys), { ...times, leaseMs: 1 });
      expect(responses.map(({ state }) => state)).toEqual(keys.map(() => 'held'));
      await expectToHold(rival, namespace, rivals!);
    },
  );
});

describe('D4: with a Redis client that does not resend lost commands', () => {
  it.each(cases)(
    'after a claim’s response is lost, the consumer can claim the same idempotency keys again at once (keys: $keys; their earlier state: $history; number of the lost response: $nth)',
    async ({ prepare, keys, nth }) => {
      const { proxy, store } = await behindProxy({ maxRetriesPerRequest: 0 });
      const namespace = uniqueName('failed');
      await prepare(namespace, keys);
      proxy.cutAt(nth, 'response');
      await expect(claimAll(store, namespace, keys)).rejects.toThrow('max retries');
      // A failed batch may be retried in other portions.
      for (const key of keys) await expectToHold(store, namespace, await claimAll(store, namespace, [key]));
    },
  );

  it.each([[['a']], [['a', 'b']]])(
    'after a request to release idempotency keys is lost, the consumer can claim them again at once (keys: %j)',
    async (keys) => {
      const { proxy, store } = await behindProxy({ maxRetriesPerRequest: 0 });
      const namespace = uniqueName('unreleased');
      const leases = await claimAll(store, namespace, keys);
      proxy.cutAt(1, 'request');
      await expect(store.release(namespace, leases)).rejects.toThrow('max retries');
      await expectToHold(store, namespace, await claimAll(store, namespace, keys));
    },
  );
});

it.each([[['a']], [['a', 'b']]])(
  'D4: when the Redis store cleans up after a failed claim, it does not release another consumer’s leases on the same idempotency keys (keys: %j)',
  async (keys) => {
    const { proxy, store } = await behindProxy({ maxRetriesPerRequest: 0 });
    const namespace = uniqueName('others');
    proxy.cutAt(1, 'request');
    await expect(claimAll(store, namespace, keys)).rejects.toThrow('max retries');
    const rivals = await claimAll(rival, namespace, keys);
    expect(await statesOf(store, namespace, keys)).toEqual(keys.map(() => 'held'));
    await expectToHold(rival, namespace, rivals);
  },
);

it.each(histories)(
  'D4: when one claim request lists an idempotency key twice, the Redis store grants a lease only for the first entry (the key’s earlier state: %s)',
  async (_, __, prepare) => {
    const namespace = uniqueName('twice');
    await prepare(namespace, ['a']);
    expect(await statesOf(rival, namespace, ['a', 'a'])).toEqual(['leased', 'held']);
  },
);

it('D4: when a claim of several idempotency keys fails because one has the wrong Redis type, the others can be claimed again at once', async () => {
  const namespace = uniqueName('wrong-type');
  const store = await openStore(direct);
  await direct.lpush(`sendonce:${namespace}\0list`, 'item');
  await expect(claimAll(store, namespace, ['list', 'a'])).rejects.toThrow('WRONGTYPE');
  await expectToHold(store, namespace, await claimAll(store, namespace, ['a']));
});

it('D4: when Redis grants a claim only after storeTimeoutMs, the deduplicator releases the claim, so the event’s retry is processed', async () => {
  const namespace = uniqueName('late');
  const client = new Redis(service.url);
  onTestFinished(() => client.disconnect());
  const options = { namespace, storeTimeoutMs: 500, legacyKeys: false, ...times } as const;
  await using dedup = createDeduplicator({ store: redisStore({ client }), ...options });
  await dedup.ready();
  // Redis runs nothing more on this connection until the list has an item.
  const blocked = client.blpop(namespace, 0);
  expect(await dedup.process(messageOf('a'), () => 'first')).toMatchObject({ status: 'failed', reason: 'store' });
  await direct.lpush(namespace, 'item');
  await blocked;
  expect(await dedup.process(messageOf('a'), () => 'second')).toMatchObject({ status: 'processed', result: 'second' });
});
