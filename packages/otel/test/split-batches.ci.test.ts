import { randomUUID } from 'node:crypto';
import { createClient } from '@sendonce/client';
import { type PostgresService, type RedisService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { Pool } from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { observed } from '../src/testkit/observed.testkit.ts';

let servers: [PostgresService, RedisService];
beforeAll(async () => {
  servers = await Promise.all([startPostgres(), startRedis({ own: true })]);
});
afterAll(() => Promise.all(servers.map((server) => server.close())));

describe.each(['Postgres', 'Redis'])('with %s', (store) => {
  /** Consumes one batch of six new events, one duplicate and one conflict. */
  async function consume(options: { deadLetterTopic?: string }) {
    const name = `split_${randomUUID().slice(0, 8)}`;
    const postgres = new Pool({ connectionString: servers[0].url });
    const redis = new Redis(servers[1].url);
    const { telemetry, collect } = observed();
    const kafka = createMemoryCluster({ topics: { orders: { partitions: 1 }, dlq: {} } });
    const stores: object = store === 'Redis' ? { redis } : { postgres, schema: name };
    const sendonce = await createClient({ kafka, telemetry, logger() {}, ...stores });
    onTestFinished(async () => {
      await sendonce.close();
      redis.disconnect();
      await postgres.end();
    });
    await sendonce.publish(
      [...'abacdBef'].map((value) => ({ topic: 'orders', key: 'ann', value, idempotencyKey: value.toLowerCase() })),
    );
    const idle = () => sendonce.idle({ timeoutMs: 60_000 });
    await idle();
    const consumer = await sendonce.consume({ groupId: name, topics: ['orders'], handleBatch() {}, ...options });
    const counts = async () => {
      const collected = await collect();
      const of = (outcome: string) =>
        collected.sum('sendonce.consumer.dedup.messages', { 'sendonce.dedup.outcome': outcome });
      return { processed: of('processed'), duplicate: of('duplicate'), conflict: of('conflict') };
    };
    return { consumer, idle, counts };
  }

  test('each event of a batch with a conflict is counted once for each delivery', async () => {
    const { consumer, idle, counts } = await consume({ deadLetterTopic: 'dlq' });
    await idle();
    expect(await counts()).toEqual({ processed: 6, duplicate: 1, conflict: 1 });
    await consumer.seek({ topic: 'orders', partition: 0, to: 0n });
    await expect.poll(counts, { timeout: 30_000 }).toEqual({ processed: 6, duplicate: 8, conflict: 2 });
  });

  test('a conflict that blocks its partition is counted at each retry, so that its alert keeps firing', async () => {
    const { counts } = await consume({});
    await vi.waitUntil(async () => (await counts()).conflict >= 3, 30_000);
    expect(await counts()).toMatchObject({ processed: 4, duplicate: 1 });
  });
});
