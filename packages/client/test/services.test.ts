import { type KafkaCluster, startKafka } from '@sendonce/test-services';
import { type PostgresService, type RedisService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { until } from '@sendonce/test-services/until';
import { Redis } from 'ioredis';
import { Pool } from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { type Client, createClient } from '../src/index.ts';

let kafka: KafkaCluster;
let postgres: PostgresService;
let redis: RedisService;
beforeAll(async () => {
  [kafka, postgres, redis] = await Promise.all([startKafka(), startPostgres({ own: true }), startRedis({ own: true })]);
});
afterAll(() => Promise.all([kafka?.stop(), postgres?.close(), redis?.close()]));

const logger = { info() {}, warn() {} };
const unique = (name: string) => `${name}-${crypto.randomUUID()}`;

it('survives a Postgres restart with every effect once, and health() follows it', async () => {
  const pool = new Pool({ connectionString: postgres.url });
  await pool.query(
    'DROP TABLE IF EXISTS orders, invoices; CREATE TABLE orders (id text); CREATE TABLE invoices (id text)',
  );
  const sendonce: Client = await createClient({ kafka: { brokers: kafka.bootstrap }, postgres: pool, logger });
  onTestFinished(() => sendonce.close().then(() => pool.end()));
  const [orders, invoices, groupId] = [unique('orders'), unique('invoices'), unique('billing')];
  await sendonce.ensureTopics({ [orders]: { partitions: 3 }, [invoices]: {} });
  const [entered, crashed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await sendonce.consume({
    groupId,
    topics: [orders],
    decode: z.object({ id: z.string() }),
    handle: async ({ value: { id } }, { client, publish }) => {
      await client.query('INSERT INTO invoices VALUES ($1)', [id]);
      await publish({ topic: invoices, key: id, value: { id } });
      if (id !== '10') return;
      entered.resolve();
      await crashed.promise;
    },
  });
  const placeOrder = (id: string) =>
    sendonce.transaction(async ({ client, publish }) => {
      await client.query('INSERT INTO orders VALUES ($1)', [id]);
      await publish({ topic: orders, key: id, value: { id } });
    });
  const ids = Array.from({ length: 30 }, (_, index) => String(10 + index));
  await Promise.all(ids.map(placeOrder));
  await entered.promise;

  await postgres.stop('immediate');
  crashed.resolve();
  await until(() => expect(sendonce.health()).toMatchObject({ isLive: true, isReady: false }));
  expect(sendonce.health().reasons[0]).toMatch(/^Postgres/);
  await expect(placeOrder('lost')).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  const audited: string[] = [];
  await sendonce.consume({
    groupId: unique('started-during-outage'),
    topics: [orders],
    handle: ({ key }) => audited.push(String(key)),
  });
  await postgres.start();
  await until(() => expect(sendonce.health().isReady).toBe(true));
  await sendonce.idle({ timeoutMs: 60_000 });

  expect((await pool.query('SELECT id FROM invoices ORDER BY id')).rows.map(({ id }) => id)).toEqual(ids);
  expect(audited.toSorted()).toEqual(ids);
  // The relay may send a row again, but under the same key.
  const published = (await kafka.readAll(invoices)).map(({ headers }) => String(headers['idempotency-key']));
  expect(new Set(published).size).toBe(ids.length);
});

it('deduplicates in Redis, and is not ready while Redis is down', async () => {
  const client = new Redis(redis.url, { maxRetriesPerRequest: 0 }).on('error', () => {});
  const sendonce = await createClient({ kafka: { brokers: kafka.bootstrap }, redis: client, logger });
  onTestFinished(() => sendonce.close().then(() => client.disconnect()));
  const [topic, receipts] = [unique('emails'), unique('receipts')];
  await sendonce.ensureTopics({ [topic]: {}, [receipts]: {} });
  await sendonce.consume({
    groupId: unique('mailer'),
    topics: [topic],
    handle: async ({ value }, { publish, attempt, fence }) => {
      expect(fence).toBeGreaterThan(0);
      await publish({ topic: receipts, value });
      if (attempt === 1) throw new Error('after its effect');
    },
  });
  const event = { topic, value: 'hello', idempotencyKey: 'mail-1' };
  await sendonce.publish([event, event]);
  await sendonce.idle({ timeoutMs: 60_000 });
  const keys = (await kafka.readAll(receipts)).map(({ headers }) => String(headers['idempotency-key']));
  expect(keys).toEqual([keys[0], keys[0]]);

  await redis.stop();
  await until(() => expect(sendonce.health()).toMatchObject({ isReady: false, redis: { isAvailable: false } }));
  await redis.start();
});
