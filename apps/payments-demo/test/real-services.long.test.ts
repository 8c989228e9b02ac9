import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { type KafkaCluster, pickPorts, startKafka } from '@sendonce/test-services';
import { type PostgresService, type RedisService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { kafkaPaymentsCluster } from '../src/system/cluster/kafka-payments-cluster.ts';
import type { ConsumerName } from '../src/system/events.ts';
import { order, post, recognised, settledBooks } from '../src/system/memory-system.testkit.ts';
import { type PaymentSystem, startPaymentSystem } from '../src/system/payment-system.ts';

/** A busy machine needs some time for a burst; the test of a Kafka that is down waits for all of it. */
const deliveryTimeoutMs = 6_000;

let kafka: KafkaCluster;
let postgres: PostgresService;
let redis: RedisService;
let system: PaymentSystem;

beforeAll(async () => {
  [kafka, postgres, redis] = await Promise.all([
    // Its own, since it is frozen below.
    startKafka({ brokers: 1, config: { 'log.retention.hours': 1 } }),
    startPostgres({ own: true }),
    startRedis({ own: true }),
  ]);
  system = await startPaymentSystem({
    cluster: kafkaPaymentsCluster({ brokers: kafka.bootstrap }),
    database: { postgresUrl: postgres.url },
    notifications: { redisUrl: redis.url },
    port: 0,
    logger: false,
    times: { maxBlockMs: 3_000, requestTimeoutMs: 1_000, deliveryTimeoutMs },
  });
});

afterAll(async () => {
  await system?.close();
  await Promise.all([kafka?.stop(), postgres?.close(), redis?.close()]);
});

/** As a client should: the same again, with the same key, until it gets a response. */
async function payUntilAccepted(key: string): Promise<void> {
  await expect
    .poll(async () => (await post(system, order, { 'idempotency-key': key })).status, { timeout: 60_000 })
    .toBe(201);
}

/** Resolves with the reason when this consumer could not process a record; the other one may meet the same. */
function paused(name: ConsumerName): Promise<string> {
  return new Promise((resolve) => {
    system.events.on('consumer-paused', ({ consumer, reason }) => {
      if (consumer === name) resolve(reason);
    });
  });
}

function resumed(name: ConsumerName): Promise<void> {
  return new Promise((resolve) => {
    system.events.on('consumer-resumed', ({ consumer }) => {
      if (consumer === name) resolve();
    });
  });
}

const keys = (name: string, count: number): string[] => Array.from({ length: count }, (_, index) => `${name}-${index}`);

it('payments are accepted, stored, applied and notified, once each, on Kafka, Postgres and Redis', async () => {
  await Promise.all(keys('first', 100).map(payUntilAccepted));
  expect(await settledBooks(system)).toMatchObject({
    accepted: 100,
    paymentsInLog: 100,
    applied: 100,
    charged: 100,
    notified: 100,
    differences: [],
    isBalanced: true,
  });
});

it('what a restarted producer sends again, and a crashed consumer reads again, is applied once', async () => {
  const before = await system.reconcile();
  await system.producer.restartProducer();
  const duplicates = keys('first', 10).map((key) => recognised(system, key));
  await Promise.all(keys('first', 10).map((key) => system.resend({ client: order.from, key })));
  await Promise.all(duplicates);
  const crashed = system.crashConsumer();
  await Promise.all(keys('second', 20).map((key) => system.pay(order, key)));
  await crashed;
  const readAgain = recognised(system);
  await system.restartConsumer();
  // At least the record that it died of.
  await readAgain;
  const books = await settledBooks(system);
  expect(books).toMatchObject({
    recordsInLog: before.recordsInLog + 30,
    applied: before.applied + 20,
    duplicatesCaughtByKey: 10,
    isBalanced: true,
  });
});

it('while Kafka is down payments are accepted, and they are applied when it is back', async () => {
  const [brokerId] = kafka.brokerIds as [number];
  kafka.freeze(brokerId);
  const failed = once(system.events, 'payment-failed');
  const responses = await Promise.all(keys('third', 5).map((key) => post(system, order, { 'idempotency-key': key })));
  expect(responses.map(({ status }) => status)).toEqual([201, 201, 201, 201, 201]);
  await failed;
  kafka.resume(brokerId);
  const books = await settledBooks(system);
  expect(books).toMatchObject({ pending: 0, isBalanced: true });
  expect(books.applied).toBe(books.accepted);
});

it('while Postgres is down nothing is accepted, the consumer waits, and it skips nothing when it resumes', async () => {
  const { applied } = await settledBooks(system);
  const crashed = system.crashConsumer();
  await system.pay(order, 'fourth');
  await crashed;
  await Promise.all(keys('fourth', 20).map((key) => system.pay(order, key)));
  await expect.poll(() => system.reconcile(), { timeout: 60_000 }).toMatchObject({ paymentsInLog: applied + 21 });
  await postgres.stop();
  const waits = paused('ledger');
  await system.restartConsumer();
  expect(await waits).toMatch(/is unreachable/);
  const { status, body } = await post(system, order, { 'idempotency-key': 'fifth' });
  expect([status, body.error]).toEqual([503, { code: 'DATABASE_UNAVAILABLE', message: expect.any(String) }]);
  expect((await fetch(`${system.url}/readyz`)).status).toBe(503);
  expect((await fetch(`${system.url}/healthz`)).status).toBe(200);
  const resumes = resumed('ledger');
  await postgres.start();
  await resumes;
  expect(await settledBooks(system)).toMatchObject({ applied: applied + 21, pending: 0, isBalanced: true });
});

it('while Redis is down payments continue, and everybody is notified afterwards', async () => {
  await redis.stop();
  const waits = paused('notifications');
  await Promise.all(keys('sixth', 10).map((key) => system.pay(order, key)));
  await waits;
  await redis.start();
  const books = await settledBooks(system);
  expect(books).toMatchObject({ isBalanced: true });
  expect(books.notified).toBe(books.accepted);
});

it('on SIGTERM in the middle of a burst, the process finishes its open requests, and every payment it accepted is applied', async () => {
  const before = await settledBooks(system);
  const [port] = await pickPorts(1);
  const env = {
    ...process.env,
    PORT: String(port),
    KAFKA_BROKERS: kafka.bootstrap.join(','),
    DATABASE_URL: postgres.url,
    REDIS_URL: redis.url,
  };
  const program = ['--conditions=@sendonce/source', join(import.meta.dirname, '../src/real.ts')];
  const child = spawn(process.execPath, program, { env, stdio: 'ignore' });
  onTestFinished(() => void child.kill('SIGKILL'));
  const exited = once(child, 'exit');
  const service = { url: `http://127.0.0.1:${port}` };
  await vi.waitFor(async () => expect((await fetch(`${service.url}/readyz`)).ok).toBe(true), { timeout: 100_000 });
  let accepted = 0;
  await Promise.all(
    keys('seventh', 400).map(async (key) => {
      const response = await post(service, order, { 'idempotency-key': key }).catch(() => null);
      if (response?.status === 201 && ++accepted === 50) child.kill('SIGTERM');
    }),
  );
  expect(await exited).toEqual([0, null]);
  const books = await settledBooks(system);
  expect(books).toMatchObject({ differences: [], isBalanced: true });
  // What was accepted and could not be acknowledged any more is applied as well; nothing that was acknowledged is missing.
  expect(books.accepted - before.accepted).toBeGreaterThanOrEqual(accepted);
  expect(books.applied).toBeGreaterThanOrEqual(books.accepted);
  expect(accepted).toBeGreaterThanOrEqual(50);
});

it('with the guards off, a payment that is stored twice has every effect twice, and with them on again once', async () => {
  const payTwice = async (key: string): Promise<void> => {
    let outcomes = 0;
    system.events.on('message-outcome', (outcome) => {
      if (outcome.key === key && outcome.status !== 'failed') outcomes += 1;
    });
    await payUntilAccepted(key);
    await settledBooks(system);
    await system.resend({ client: order.from, key });
    await vi.waitFor(() => expect(outcomes).toBe(4), { timeout: 60_000 });
  };
  const harm = { missing: 0, extraCharges: 1, extraBookings: 1, extraEmails: 1 };
  await system.switchGuards(false);
  await payTwice('unguarded');
  expect((await system.reconcile()).harm).toEqual(harm);
  await system.switchGuards(true);
  await payTwice('guarded');
  expect((await system.reconcile()).harm).toEqual(harm);
});
