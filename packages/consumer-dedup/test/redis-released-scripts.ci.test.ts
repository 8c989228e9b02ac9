/** During a rolling deploy, the Lua scripts of two releases work on the same leases. An older release may have left some too. */
import { join } from 'node:path';
import { startRedis } from '@sendonce/test-services/databases';
import { checkOutRelease, lastRelease } from '@sendonce/test-services/releases';
import { Redis } from 'ioredis';
import { afterAll, describe, expect, test } from 'vitest';
import type { LeasedAnswer } from '../src/model/store.ts';
import { uniqueName } from '../src/testing/messages.ts';
import { openStore } from './environments/redis.ts';
import { expectLeaseToSurviveLateClaim, longLease, requests } from './redis-late-claims.testkit.ts';

async function load(commit: string) {
  const { tree, remove } = checkOutRelease(commit);
  afterAll(remove);
  return (await import(join(tree, 'packages/consumer-dedup/src/redis/index.ts'))).redisStore;
}
/** 0.9.0 stored its leases without the ID of their claim. */
const [withoutIds, last] = [await load('2bdfef96'), await load(lastRelease)];
const service = await startRedis({ own: true });
const client = new Redis(service.url);
const open = {
  current: () => openStore(client),
  '0.9.0': () => openStore(client, withoutIds),
  last: () => openStore(client, last),
};

afterAll(async () => {
  client.disconnect();
  await service.close();
});

describe.each([
  ['one key', ['a'], 17],
  ['several keys', ['a', 'b', 'c'], 10],
])('D4: a lease on %s', (_, keys, leaseEndsAt) => {
  const each = <T>(value: T): T[] => keys.map(() => value);

  test('that 0.9.0 holds is not shortened by a late claim', async () => {
    await expectLeaseToSurviveLateClaim(await open['0.9.0'](), await open.current(), keys);
  });

  describe.each([
    ['0.9.0', 'current'],
    ['last', 'current'],
    ['current', 'last'],
  ] as const)('that the %s store holds, while the %s store waits,', (holding, waiting) => {
    async function start(times: typeof longLease) {
      await client.flushall();
      const [holder, waiter, namespace] = [await open[holding](), await open[waiting](), uniqueName('mixed')];
      const leased = (await holder.claim(namespace, requests(keys), times)) as LeasedAnswer[];
      const leases = leased.map((lease, index) => ({ ...lease, key: Buffer.from(keys[index]!), result: null }));
      const claim = () => waiter.claim(namespace, requests(keys), times);
      return { namespace, claim, complete: () => holder.complete(namespace, leases, times.retentionMs) };
    }

    test('is held until it is completed', async () => {
      const { claim, complete } = await start(longLease);
      expect(await claim()).toMatchObject(each({ state: 'held' }));
      expect(await complete()).toEqual(each(true));
      expect(await claim()).toMatchObject(each({ state: 'done' }));
    });

    test('is taken over after its length, although Redis’s clock was set back by an hour', async () => {
      const { namespace, claim, complete } = await start({ ...longLease, leaseMs: 200 });
      const [record] = await client.keys(keys.length === 1 ? `sendonce:${namespace}*` : 'sendonce:\0*');
      const anHourLater = Buffer.alloc(8);
      anHourLater.writeDoubleBE(Date.now() + 3_600_000);
      await client.setrange(record!, leaseEndsAt, anHourLater);
      expect(await claim()).toEqual(each({ state: 'held', remainingMs: 200 }));
      await expect
        .poll(claim, { timeout: 30_000 })
        .toMatchObject(each({ state: 'leased', takeover: true, attempt: 2 }));
      expect(await complete()).toEqual(each(false));
    });
  });
});
