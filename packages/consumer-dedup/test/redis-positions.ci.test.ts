import { startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import type { LeaseStore } from '../src/index.ts';
import { redisStore } from '../src/redis/index.ts';
import { redisCluster } from './environments/redis.ts';

const billing = { namespace: 'shop', groupId: 'billing' };
const position = { topic: 'orders', topicId: 'one', partition: 0, offset: 7, leaderEpoch: 2, metadata: 'm' };

it('in a Cluster, each group has its own positions', async () => {
  const environment = await redisCluster.start();
  onTestFinished(() => environment.close());
  const positions = (environment.store() as LeaseStore).positions!;
  const all = Array.from({ length: 20 }, (_, partition) => ({ ...position, partition }));
  const renamed = { ...billing, groupId: 'invoicing' };
  await positions.write(billing, all);
  await positions.write(renamed, [{ ...position, offset: 1 }]);
  expect(await positions.read(billing, all)).toEqual(all);
  expect(await positions.read(renamed, all)).toEqual([{ ...position, offset: 1 }]);
  expect(await positions.read({ ...billing, namespace: 'other' }, all)).toEqual([]);
}, 120_000);

it('reads a position in format 1', async () => {
  await using server = await startRedis({ own: true });
  const client = new Redis(server.url);
  onTestFinished(() => client.disconnect());
  await client.set(
    'sendonce:\0position:0:orders\0shop\0billing',
    '{"topic":"orders","topicId":"one","partition":0,"offset":7,"leaderEpoch":2,"metadata":"m"}',
  );
  const positions = redisStore({ client }).positions!;
  expect(await positions.read(billing, [position])).toEqual([position]);
});
