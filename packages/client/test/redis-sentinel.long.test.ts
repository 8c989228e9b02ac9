import { once } from 'node:events';
import { startRedisSentinel } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../src/index.ts';

async function startMailer() {
  const service = await startRedisSentinel();
  const redis = new Redis({ sentinels: [...service.sentinels], name: service.name, failoverDetector: true }).on(
    'error',
    () => {},
  );
  const warnings: string[] = [];
  const sendonce = await createClient({
    kafka: createMemoryCluster({ topics: { orders: {} } }),
    redis,
    logger: ({ level, message }) => void (level === 'warn' && warnings.push(message)),
  });
  onTestFinished(async () => {
    await sendonce.close();
    redis.disconnect();
    await service.close();
  });
  const sent: string[] = [];
  await sendonce.consume({ groupId: 'mail', topics: ['orders'], handle: ({ key }) => void sent.push(String(key)) });
  const publish = async (...keys: string[]): Promise<void> => {
    await sendonce.publish(keys.map((key) => ({ topic: 'orders', key, value: key, idempotencyKey: key })));
    await sendonce.idle({ timeoutMs: 60_000 });
  };
  return { service, redis, warnings, sent, publish };
}

it('refuses a Sentinel client without failoverDetector', async () => {
  const redis = new Redis({ sentinels: [{ host: '127.0.0.1', port: 1 }], name: 'main', lazyConnect: true });
  await expect(createClient({ kafka: createMemoryCluster(), redis })).rejects.toThrow('pass failoverDetector: true');
});

it('with failoverDetector, keeps its keys through a planned failover, without a warning', async () => {
  const { service, redis, warnings, sent, publish } = await startMailer();
  await publish('before');
  await service.replicate();
  await Promise.all([once(redis, 'close'), service.switchOver()]);
  await publish('after');
  await publish('before', 'after');
  expect([sent, warnings]).toEqual([['before', 'after'], []]);
  expect(await redis.info('replication')).toContain('role:master');
});
