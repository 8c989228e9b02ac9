import { startManagedRedis } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { createClient as createRedis } from 'redis';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../src/index.ts';

const waiting = { timeout: 60_000, interval: 20 };

/** A mailer that passes a Redis client without options to the client. */
async function startMailer(library: 'ioredis' | 'node-redis' = 'ioredis') {
  const redis = await startManagedRedis();
  const client = library === 'ioredis' ? new Redis(redis.url) : await createRedis({ url: redis.url }).connect();
  client.on('error', () => {});
  const warnings: string[] = [];
  const sendonce = await createClient({
    kafka: createMemoryCluster({ topics: { orders: { partitions: 3 } } }),
    redis: client,
    logger: ({ level, code }) => void (level === 'warn' && warnings.push(code!)),
  });
  onTestFinished(async () => {
    await sendonce.close();
    await client.disconnect();
    await redis[Symbol.asyncDispose]();
  });
  const sent: string[] = [];
  await sendonce.consume({ groupId: 'mail', topics: ['orders'], handle: ({ key }) => void sent.push(String(key)) });
  const publish = (...keys: string[]) =>
    sendonce.publish(keys.map((key) => ({ topic: 'orders', key, value: key, idempotencyKey: key })));
  await publish('a', 'b');
  await sendonce.idle({ timeoutMs: waiting.timeout });
  return { redis, sendonce, warnings, sent, publish };
}

it.for([
  ['demoted', 'ioredis'],
  ['vanished', 'ioredis'],
  ['demoted', 'node-redis'],
  ['vanished', 'node-redis'],
] as const)('continues after a failover in which the primary has %s (%s)', async ([former, library]) => {
  const { redis, sendonce, warnings, sent, publish } = await startMailer(library);
  await redis.promote(former);
  redis.moveAddress();
  await publish('a', 'b', 'c', 'd');
  await sendonce.idle({ timeoutMs: waiting.timeout });
  expect(sent.sort()).toEqual(['a', 'b', 'c', 'd']);
  expect(warnings).toEqual(['SENDONCE_REDIS_STALE_CONNECTION']);
  await expect.poll(() => sendonce.health(), waiting).toMatchObject({ isLive: true, isReady: true, reasons: [] });
});

it('is not ready while the address leads to a replica, and names the remedy', async () => {
  const { redis, sendonce, sent, publish } = await startMailer();
  await redis.promote('demoted');
  await publish('c');
  const reason = expect.stringMatching(/READONLY.*primary's address/);
  await expect
    .poll(() => sendonce.health(), waiting)
    .toMatchObject({ isLive: true, isReady: false, redis: { reason } });
  redis.moveAddress();
  await expect.poll(() => sendonce.health(), waiting).toMatchObject({ isReady: true, reasons: [] });
  expect(sent.sort()).toEqual(['a', 'b', 'c']);
});
