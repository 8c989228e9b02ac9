import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import type { PoolClient } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { type Client, outside } from '../src/index.ts';
import { start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();
const event = { topic: 'orders', value: 'a' };
const message = { value: 'a', headers: { 'idempotency-key': 'a' } };

async function startFunction() {
  const { pool } = await newDatabase();
  const { sendonce, warnings } = await start(pool, { relay: false });
  const store = postgresStore({ pool, table: 'sendonce.sendonce_dedup' });
  const dedup = createDeduplicator({ store, namespace: 'billing' });
  onTestFinished(() => dedup.close());
  return { sendonce, warnings, dedup };
}

it.each<[string, number, number, (sendonce: Client, transaction: PoolClient) => Promise<unknown>]>([
  ['publish', 2, 1, (sendonce) => sendonce.publish(event)],
  ['cancel', 0, 1, (sendonce) => sendonce.cancel('a')],
  ['a transaction that publishes', 2, 1, (sendonce) => sendonce.transaction(({ publish }) => publish(event))],
  ['publish in a transaction', 2, 1, (sendonce) => sendonce.transaction(() => sendonce.publish(event))],
  ['publish with { transaction }', 1, 0, (sendonce, transaction) => sendonce.publish(event, { transaction })],
  ['publish of no events', 0, 0, (sendonce) => sendonce.publish([])],
  ['publish in outside()', 2, 0, (sendonce) => outside(() => sendonce.publish(event))],
  ['a transaction in outside()', 2, 0, ({ transaction }) => outside(() => transaction((tx) => tx.publish(event)))],
  ['a transaction that reads', 0, 0, (sendonce) => sendonce.transaction(({ client }) => client.query('SELECT 1'))],
])('in a dedup.process that fails once, %s leaves %i events and %i warnings', async (_, backlog, count, work) => {
  const { sendonce, warnings, dedup } = await startFunction();
  for (const status of ['failed', 'processed']) {
    const outcome = await dedup.process(message, async (_message, { client }) => {
      await work(sendonce, client);
      if (status === 'failed') throw new Error('a passing failure');
    });
    expect(outcome).toMatchObject({ status });
  }
  expect(await sendonce.outbox!.stats()).toMatchObject({ backlog });
  expect(warnings).toEqual(Array(count).fill('SENDONCE_ESCAPED_WRITE'));
});

it('publish does not warn after dedup.process has ended, or if its store has no transaction', async () => {
  const { sendonce, warnings, dedup } = await startFunction();
  let late: Promise<void> | undefined;
  const processing: Promise<unknown> = dedup.process(message, () => {
    late = processing.then(() => sendonce.publish(event));
  });
  await processing;
  await late;
  await using inMemory = createDeduplicator({ store: memoryStore(), namespace: 'billing' });
  await inMemory.process(message, () => sendonce.publish(event));
  expect(await sendonce.outbox!.stats()).toMatchObject({ backlog: 2 });
  expect(warnings).toEqual([]);
});

it('the warning does not advise moving the event to the outbox of another database', async () => {
  const { dedup } = await startFunction();
  const logger = vi.fn();
  const { sendonce } = await start((await newDatabase()).pool, { relay: false, logger });
  await dedup.process(message, () => sendonce.publish(event));
  expect(logger).toHaveBeenCalledWith(
    expect.objectContaining({ message: expect.stringContaining('in another database, wrap the call in outside()') }),
  );
});
