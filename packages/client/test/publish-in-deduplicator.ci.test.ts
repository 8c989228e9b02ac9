import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { withResolvers } from '@sendonce/foundation';
import type { PoolClient } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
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

describe('a separate transaction that writes', () => {
  const insert = "INSERT INTO invoices VALUES ('a')";
  const write = (sendonce: Client) => sendonce.transaction(({ client }) => client.query(insert));
  const failCommit = (client: PoolClient) =>
    client.query('CREATE TABLE pair (id int UNIQUE DEFERRABLE INITIALLY DEFERRED); INSERT INTO pair VALUES (1), (1)');

  it('is reported by each client that has committed one, once the handler’s COMMIT fails', async () => {
    const { sendonce, warnings, dedup } = await startFunction();
    const logger = vi.fn();
    const other = await start((await newDatabase()).pool, { relay: false, logger });
    await dedup.process(message, async (_, { client }) => {
      await Promise.all([write(sendonce), write(other.sendonce)]);
      await failCommit(client);
    });
    expect(warnings).toEqual(['SENDONCE_ESCAPED_WRITE']);
    expect(logger).toHaveBeenCalledWith(
      expect.objectContaining({ message: expect.stringContaining('has outlived a rollback') }),
    );
  });

  it('warns if it commits only after the handler’s COMMIT has failed', async () => {
    const { sendonce, warnings, dedup } = await startFunction();
    const [begun, failed] = [withResolvers<void>(), withResolvers<void>()];
    let writing: Promise<unknown> | undefined;
    await dedup.process(message, async (_, context) => {
      writing = sendonce.transaction(async ({ client }) => {
        begun.resolve();
        await failed.promise;
        await client.query(insert);
      });
      await begun.promise;
      await failCommit(context.client);
    });
    expect(warnings).toEqual([]);
    failed.resolve();
    await writing;
    expect(warnings).toEqual(['SENDONCE_ESCAPED_WRITE']);
  });

  it.each([
    ['bad', 1],
    ['good', 0],
  ])('for the %s event of a batch that is retried event by event warns %i times', async (writer, count) => {
    const { sendonce, warnings, dedup } = await startFunction();
    const outcomes = await dedup.processBatch(
      ['good', 'bad'].map((value) => ({ value, headers: { 'idempotency-key': value } })),
      async (fresh) => {
        if (fresh.length === 1 && fresh[0]!.value === writer) await write(sendonce);
        if (fresh.some(({ value }) => value === 'bad')) throw new Error('no');
      },
      { isolate: 'message' },
    );
    expect(outcomes).toMatchObject([{ status: 'processed' }, { status: 'failed' }]);
    expect(warnings).toEqual(Array(count).fill('SENDONCE_ESCAPED_WRITE'));
  });
});
