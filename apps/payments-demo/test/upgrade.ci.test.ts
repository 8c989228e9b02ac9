import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createProducer, type ProducerRecord } from '@sendonce/producer-core';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { memoryPaymentsCluster } from '../src/system/cluster/memory-payments-cluster.ts';
import { migrations } from '../src/system/database/migrations.ts';
import { order, post, settledBooks } from '../src/system/memory-system.testkit.ts';
import { paymentsPartitions, paymentsTopic, tryPaymentId } from '../src/system/payment.ts';
import { type PaymentSystem, startPaymentSystem } from '../src/system/payment-system.ts';

/**
 * Each fixture was written by its release (see `fixtures/record.ts`): payments 1 to 3 are applied, 4 to 6 only accepted. From format 3 on,
 * payment 6 is still in the outbox.
 */
const fixture = (name: string): string => readFileSync(new URL(`fixtures/${name}`, import.meta.url), 'utf8');
const recordsOf = (format: number): Record<'consumed' | 'unconsumed', ProducerRecord[]> =>
  JSON.parse(fixture(`format-${format}.json`));
const orderOf = (number: number) => ({ ...order, from: `account-${number}`, to: 'account-0' });

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres({ own: true });
});
afterAll(() => postgres?.close());

async function query(url: string, sql: string): Promise<unknown[]> {
  const client = new pg.Client(url);
  await client.connect();
  try {
    return (await client.query(sql)).rows;
  } finally {
    await client.end();
  }
}

/** Returns the URL of a new database with the fixture's content. */
async function restore(format: number): Promise<string> {
  const url = new URL(`/upgrade_${randomUUID().slice(0, 8)}`, postgres.url);
  await query(postgres.url, `CREATE DATABASE ${url.pathname.slice(1)}`);
  await query(url.href, fixture(`format-${format}.sql`));
  return url.href;
}

/** A topic in which both consumer groups have committed the first records, and not the second. */
async function topicWith(committed: ProducerRecord[], uncommitted: ProducerRecord[]): Promise<MemoryCluster> {
  const cluster = createMemoryCluster({ topics: { [paymentsTopic]: { partitions: paymentsPartitions } } });
  await using producer = await createProducer({ transport: cluster.transport() });
  await producer.sendBatch(committed);
  for (const groupId of committed.length > 0 ? ['ledger', 'notifications'] : []) {
    await using consumer = cluster.consumer({ groupId, topics: [paymentsTopic] });
    let left = committed.length;
    for await (const _ of consumer) if (--left === 0) break;
    await consumer.commit();
  }
  await producer.sendBatch(uncommitted);
  return cluster;
}

async function start(postgresUrl: string, cluster = createMemoryCluster({ brokers: 3 })): Promise<PaymentSystem> {
  const system = await startPaymentSystem({
    cluster: memoryPaymentsCluster(cluster),
    database: { postgresUrl },
    notifications: 'memory',
    port: 0,
    logger: false,
  });
  onTestFinished(() => system.close());
  return system;
}

async function expectAppliedOnce(system: PaymentSystem, url: string, payments: number): Promise<void> {
  expect(await settledBooks(system)).toMatchObject({ accepted: payments, applied: payments, differences: [] });
  const totals = await query(
    url,
    `SELECT (SELECT balance_minor::int FROM accounts WHERE account = 'account-0') AS received,
       (SELECT count(*)::int FROM notifications) AS notifications, (SELECT count(*)::int FROM refusals) AS refusals`,
  );
  expect(totals).toEqual([{ received: payments * order.amountMinor, notifications: payments, refusals: 0 }]);
}

it.each([1, 2, 3])('a database of format %i opens, and its unconsumed payments are applied once', async (format) => {
  const { consumed, unconsumed } = recordsOf(format);
  const url = await restore(format);
  const system = await start(url, await topicWith(consumed, unconsumed));
  expect((await fetch(`${system.url}/readyz`)).status).toBe(200);

  const { paymentId } = (await post(system, orderOf(1), { 'idempotency-key': 'order-1' })).body;
  expect(consumed.map(({ value }) => JSON.parse(String(value)).paymentId)).toContain(paymentId);
  expect(await (await fetch(`${system.url}/payments/${paymentId}`)).json()).toMatchObject({ status: 'applied' });
  // Another client may use the same key.
  expect((await post(system, orderOf(7), { 'idempotency-key': 'order-1' })).status).toBe(201);
  await expectAppliedOnce(system, url, 7);

  await system.close();
  await start(url);
  expect(await query(url, 'SELECT version FROM schema_migrations ORDER BY version')).toEqual(
    migrations.map((_, index) => ({ version: index + 1 })),
  );
});

it.each([1, 2])('payments that the release of format %i stored and did not send are sent', async (format) => {
  const { consumed, unconsumed } = recordsOf(format);
  const url = await restore(format);
  await query(url, "UPDATE payment_requests SET accepted_at = NULL WHERE idempotency_key >= 'order-3'");
  const system = await start(url, await topicWith(consumed, unconsumed.slice(0, 1)));
  await expectAppliedOnce(system, url, 6);
});

it('the keys of format 3 still suppress redelivered payments, and its tables stay where a rollback finds them', async () => {
  const { consumed, unconsumed } = recordsOf(3);
  const url = await restore(3);
  expect(await query(url, 'SELECT FROM sendonce_outbox')).toHaveLength(1);
  const system = await start(url, await topicWith([], [...consumed, ...unconsumed]));
  await expect.poll(() => system.reconcile(), { timeout: 60_000 }).toMatchObject({ applied: 6 });
  await expect.poll(() => system.outboxBacklog(), { timeout: 60_000 }).toBe(0);
  const { differences, charged } = await settledBooks(system);
  // Payments 1 to 3 were applied before.
  expect(charged).toBe(3);
  // The notifier's keys were in the memory of the recording process.
  expect(differences.filter(({ kind }) => kind !== 'notified-twice')).toEqual([]);
  expect(await query(url, "SELECT FROM pg_namespace WHERE nspname = 'sendonce'")).toEqual([]);
});

describe('payments of format 1', () => {
  const { consumed, unconsumed } = recordsOf(1);

  it('are not applied again when they are redelivered or sent again', async () => {
    const url = await restore(1);
    const system = await start(url, await topicWith([], [...consumed, ...unconsumed]));
    for (const number of [1, 4]) await system.resend({ client: `account-${number}`, key: `order-${number}` });
    await expectAppliedOnce(system, url, 6);
    expect((await system.reconcile()).charged).toBe(3);
  });

  it('are applied after the release of format 2 refused them', async () => {
    const url = await restore(1);
    const reason = 'the message names no tenant where the option `tenant` looks';
    for (const [offset, { value }] of unconsumed.entries()) {
      const paymentId = tryPaymentId(Buffer.from(String(value)));
      await query(url, `INSERT INTO refusals VALUES ('payments', 0, ${offset}, '${paymentId}', '${reason}')`);
    }
    const system = await start(url, await topicWith([...consumed, ...unconsumed], []));
    await expect.poll(() => system.reconcile(), { timeout: 60_000 }).toMatchObject({ applied: 6, notified: 6 });
    await expectAppliedOnce(system, url, 6);
  });
});

it.each([
  ['ALTER TABLE payment_requests DROP COLUMN client', 'column "client" does not exist'],
  ['INSERT INTO schema_migrations VALUES (1000)', 'has version 1000'],
])('after %s the service is not ready, and does not start', async (damage, problem) => {
  const url = await restore(2);
  const system = await start(url);
  await query(url, damage);
  const response = await fetch(`${system.url}/readyz`);
  expect(response.status).toBe(503);
  expect(await response.json()).toMatchObject({ database: expect.stringContaining(problem) });
  await system.close();
  await expect(start(url)).rejects.toThrow(problem);
});
