import { startTwemproxy } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createClient } from '../src/index.ts';

const ids = Array.from({ length: 200 }, (_, index) => `${index}-order`);

describe.each([
  [{}, ''],
  [{}, 'shop:'],
  [{ hash_tag: '{}' }, ''],
  [{ hash_tag: '{}' }, '{shop}'],
  [{ hash_tag: '::' }, ''],
  [{ hash_tag: '::' }, 'shop:'],
  [{ hash_tag: ':-' }, ''],
])(
  'D4: with the settings of docs/reference/redis.md, behind twemproxy with %j and the keyPrefix %j,',
  (pool, keyPrefix) => {
    it.each(['handle', 'concurrency', 'handleBatch', 'markDone'])('each event has one effect with %s', async (form) => {
      const proxy = await startTwemproxy(pool);
      onTestFinished(() => proxy.close());
      const problems: string[] = [];
      const redis = new Redis(proxy.url, { protocol: 2, enableReadyCheck: false, disableClientInfo: true, keyPrefix });
      redis.on('close', () => problems.push('The connection was closed.'));
      onTestFinished(() => redis.disconnect());
      await using sendonce = await createClient({
        kafka: createMemoryCluster({ topics: { orders: { partitions: form === 'markDone' ? 4 : 1 } } }),
        redis,
        store: { allowEviction: true, unprefixedKeys: false },
        logger: ({ level, message }) => void (/warn|error/.test(level) && problems.push(message)),
      });
      const effects: string[] = [];
      const handle = ({ key }: { readonly key: unknown }): void => void effects.push(String(key));
      const group = { groupId: 'emails', topics: ['orders'], dedup: { legacyKeys: false } };
      if (form === 'handleBatch') await sendonce.consume({ ...group, handleBatch: (events) => events.forEach(handle) });
      else if (form === 'markDone')
        await sendonce.consume({
          ...group,
          async handleBatch(events, { markDone }) {
            for (const event of events) {
              handle(event);
              await markDone(event);
            }
          },
        });
      else await sendonce.consume({ ...group, concurrency: form === 'concurrency' ? 16 : 1, handle });
      // The duplicates come in other orders, so that a script with several keys would reach another shard.
      for (const order of [ids, ids.toSorted(), ids.toReversed()]) {
        await sendonce.publish(order.map((id) => ({ topic: 'orders', key: id, idempotencyKey: id, value: id })));
        await sendonce.idle({ timeoutMs: 60_000 });
      }
      expect(effects.toSorted()).toEqual(ids.toSorted());
      expect(sendonce.health()).toMatchObject({ isReady: true, redis: { isAvailable: true } });
      expect(await redis.set('own', 'value')).toBe('OK');
      expect(problems).toEqual([]);
    });
  },
);
