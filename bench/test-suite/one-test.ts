/** A test file with the set-up that its argument names. Each turn is one test, in which an order is sent twice and invoiced once. */
import assert from 'node:assert/strict';
import { serveTurns } from '../side-by-side/turns.ts';
import { type SetUpName, setUps, type TestRun } from './set-ups.ts';

export interface TestTimes {
  /** For the first test, this includes starting the database and migrating it. */
  readonly totalMs: number;
  /** The part of the total until the test has its client, most of it for creating sendonce's tables. */
  readonly startMs: number;
  /** The main thread's CPU time, which leaves out a Postgres server's. A busy machine inflates it far less than the total. */
  readonly cpuMs: number;
  /** The time in which the event loop waited for a timer or a Postgres server. On a busy machine, slow work hides short waits. */
  readonly waitingMs: number;
}

let beginTest: (() => Promise<TestRun>) | undefined;

async function invoiceOrder({ kafka, sendonce, postgres, idle }: TestRun): Promise<void> {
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
  await idle();
  assert.equal((await postgres.query('TABLE invoices')).rows.length, 1);
  assert.equal(kafka.records('invoices').length, 1);
}

await serveTurns(async (): Promise<TestTimes> => {
  const before = performance.eventLoopUtilization();
  const cpuBefore = process.threadCpuUsage();
  const beganAtMs = performance.now();
  beginTest ??= await setUps[process.argv[2] as SetUpName]();
  const run = await beginTest();
  const startMs = performance.now() - beganAtMs;
  await invoiceOrder(run);
  const { user, system } = process.threadCpuUsage(cpuBefore);
  const waitingMs = performance.eventLoopUtilization(before).idle;
  return { totalMs: performance.now() - beganAtMs, startMs, cpuMs: (user + system) / 1_000, waitingMs };
});
