import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { describeTransactions } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { Kafka } from 'kafkajs';
import { expect, onTestFinished } from 'vitest';
import { createKafkaTransport } from '../src/index.ts';
import { until } from './steady-sending.testkit.ts';

const program = fileURLToPath(new URL('../examples/consume-process-produce.ts', import.meta.url));
const killer = new URL('./kill-at-request.testkit.ts', import.meta.url).href;

const orders = Array.from({ length: 20 }, (_, index) => `order ${index}`);

function start(brokers: readonly string[], killAt: string) {
  return spawn(process.execPath, ['--conditions=@sendonce/source', `--import=${killer}`, program], {
    env: { ...process.env, BROKERS: brokers.join(','), KILL_AT: killAt, KAFKAJS_NO_PARTITIONER_WARNING: '1' },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
}

/** Reads the committed invoices until `isDone`, and for one second more. */
async function readInvoices(
  brokers: readonly string[],
  isDone: (invoices: readonly string[]) => boolean,
): Promise<string[]> {
  const consumer = new Kafka({ brokers: [...brokers], logLevel: 0 }).consumer({ groupId: `audit-${Math.random()}` });
  const invoices: string[] = [];
  await consumer.connect();
  await consumer.subscribe({ topics: ['invoices'], fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => void invoices.push(String(message.value)) });
  while (!isDone(invoices)) await setTimeout(100);
  // A duplicate invoice would arrive within this second.
  await setTimeout(1_000);
  await consumer.disconnect();
  return invoices;
}

/**
 * Kills the program over each step, starts it once more, and looks for one invoice for each order. A step is Kafka's number of a request, and whether
 * it left: `26 before`.
 */
export async function dieAtEveryStep(brokers: readonly string[], steps: readonly string[]): Promise<void> {
  await using producer = await createProducer({ transport: createKafkaTransport({ brokers }) });
  await producer.sendBatch(orders.map((value) => ({ topic: 'orders', value })));
  for (const step of steps) {
    const [, signal] = await once(start(brokers, step), 'exit');
    expect([step, signal]).toEqual([step, 'SIGKILL']);
  }
  const last = start(brokers, '');
  const invoices = await readInvoices(brokers, (found) => new Set(found).size === orders.length);
  last.kill('SIGKILL');
  expect(invoices.sort()).toEqual(orders.map((order) => `invoice for ${order}`).sort());
}

/** Suspends the program in mid-transaction until the single broker has timed that out, and looks for one invoice for each order. */
export async function outlastTransactionTimeout(brokers: readonly string[]): Promise<void> {
  const transport = createKafkaTransport({ brokers });
  await using producer = await createProducer({ transport });
  await producer.sendBatch(orders.map((value) => ({ topic: 'orders', value })));
  const running = start(brokers, '28 freeze');
  onTestFinished(() => void running.kill('SIGKILL'));
  const isAborted = async (): Promise<boolean> => {
    const options = { timeoutMs: 30_000, connection: 'admin' };
    const { body } = await transport.request(
      null,
      describeTransactions,
      { transactionalIds: ['billing-1-0'] },
      options,
    );
    return body.transactionStates[0]?.transactionState === 'CompleteAbort';
  };
  await until('the coordinator aborts the transaction', isAborted, 200_000);
  running.kill('SIGCONT');
  const invoices = await readInvoices(brokers, (found) => new Set(found).size === orders.length);
  expect(invoices.sort()).toEqual(orders.map((order) => `invoice for ${order}`).sort());
}
