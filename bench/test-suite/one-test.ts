/** One test as the guide's set-up runs it: a new cluster, schema and client on a shared PGlite, one order sent twice, and `close`. */
import assert from 'node:assert/strict';
import { PGlite } from '@electric-sql/pglite';
import { createClient } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { serveTurns } from '../side-by-side/turns.ts';

export interface TestTimes {
  readonly totalMs: number;
  /** The part of the total that `createClient` takes, most of it for creating sendonce's tables. */
  readonly startMs: number;
  /** The main thread's CPU time. A busy machine inflates it far less than the total. */
  readonly cpuMs: number;
  /** The time in which the event loop had nothing to do. On a busy machine, slow work hides short waits. */
  readonly waitingMs: number;
}

const warmUpTests = 5;
const postgres = new PGlite();
await postgres.exec('CREATE TABLE invoices (id text, total int)');

async function test(): Promise<TestTimes> {
  const before = performance.eventLoopUtilization();
  const cpuBefore = process.threadCpuUsage();
  const beganAtMs = performance.now();
  await postgres.query('TRUNCATE invoices');
  const kafka = createMemoryCluster();
  const schema = `test_${crypto.randomUUID().slice(0, 8)}`;
  const sendonce = await createClient({ kafka, postgres, schema, rerunHandlers: true, logger: () => {} });
  const startMs = performance.now() - beganAtMs;
  await sendonce.ensureTopics({ orders: { partitions: 6 }, invoices: {}, 'billing.dlq': {} });
  await sendonce.consume({
    groupId: 'billing',
    topics: ['orders'],
    deadLetterTopic: 'billing.dlq',
    async handle(_, { client, publish }) {
      await client.query("INSERT INTO invoices VALUES ('order-1', 20)");
      await publish({ topic: 'invoices', key: 'order-1', value: { order: 'order-1' } });
    },
  });
  const event = { topic: 'orders', key: 'order-1', value: { total: 20 }, idempotencyKey: 'placed-order-1' };
  await sendonce.publish([event, event]);
  await sendonce.idle();
  assert.equal((await postgres.query('TABLE invoices')).rows.length, 1);
  assert.equal(kafka.records('invoices').length, 1);
  await sendonce.close();
  const { user, system } = process.threadCpuUsage(cpuBefore);
  const waitingMs = performance.eventLoopUtilization(before).idle;
  return { totalMs: performance.now() - beganAtMs, startMs, cpuMs: (user + system) / 1_000, waitingMs };
}

for (let count = 0; count < warmUpTests; count++) await test();
await serveTurns(test);
await postgres.close();
