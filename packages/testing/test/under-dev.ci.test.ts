/** Tests that run in a terminal of `sendonce dev` inherit its variable, and must still reach their bed's servers. */
// Own process: `environment()` takes over the process’s variables and sockets.
import { createClient } from '@sendonce/client';
import { testBeds } from '@sendonce/foundation';
import { createOutbox } from '@sendonce/outbox';
import { createProducer } from '@sendonce/producer-core';
import { startPostgres } from '@sendonce/test-services/databases';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { Pool } from 'pg';
import { afterAll, afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { createTestBed, type TestBed } from '../src/index.ts';

const server = await startPostgres();
afterAll(() => server.close());

const order = { topic: 'orders', value: 'placed' };
const logger = () => {};
let bed: TestBed;
beforeEach(() => {
  vi.stubEnv(
    'SENDONCE_DEV',
    JSON.stringify({ brokers: '127.0.0.1:0', clusterId: 'memory-dev-1', password: 'made-up', database: '1/' }),
  );
  bed = createTestBed({ topics: { orders: {} }, postgres: server.url });
});
afterEach(async () => {
  await bed.close();
  testBeds.environment.host = null;
  vi.unstubAllEnvs();
});

test("under sendonce dev, a bed's client and a bare outbox use the bed's database", async () => {
  const [pool, other] = [await bed.database(), await bed.database()];
  await (await bed.client({ postgres: pool })).publish(order);
  await bed.idle();
  expect(bed.kafka.records('orders')).toHaveLength(1);
  const outbox = createOutbox({ pool: other, table: 'bare_outbox' });
  await outbox.ensureSchema();
  expect(await outbox.stats()).toMatchObject({ backlog: 0 });
});

test("under sendonce dev, a bed's address is accepted while it listens, with a pool of the service's own", async () => {
  const { url } = await bed.database();
  const address = await bed.kafka.listen();
  const brokers = [...address.brokers];
  {
    await using producer = await createProducer({ transport: createKafkaTransport({ brokers }) });
    await producer.send(order);
    const postgres = new Pool({ connectionString: url }).on('error', () => {});
    await using _pool = { [Symbol.asyncDispose]: () => postgres.end() };
    await using client = await createClient({ kafka: { brokers }, postgres, logger });
    await client.publish(order);
    await client.idle();
  }
  expect(bed.kafka.records('orders')).toHaveLength(2);
  await address.close();
  expect(() => createKafkaTransport({ brokers })).toThrow(/sendonce dev/);
});

test('under sendonce dev, environment() takes over a service', async () => {
  await bed.environment();
  const postgres = new Pool({ connectionString: process.env.DATABASE_URL }).on('error', () => {});
  onTestFinished(() => postgres.end());
  await (await createClient({ postgres, logger })).publish(order);
  await bed.idle();
  expect(bed.kafka.records('orders')).toHaveLength(1);
});
