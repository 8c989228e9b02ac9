/** With Postgres, what has finished behind a failing event stays finished after a deploy, whatever the new version's options are. */
import { UnprocessableError } from '@sendonce/consumer';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it, vi } from 'vitest';
import { billing, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();

const eventOf = (value: string) => ({ topic: 'orders', key: value[0], value: `"${value}"` });
const consuming = { ...billing, handle: undefined, deadLetterTopic: 'billing.dlq' };
const insert = ({ value }, { client }) => client.query('INSERT INTO invoices VALUES ($1, txid_current())', [value]);
const rows = async () => (await db.query('SELECT id, total AS transaction FROM invoices ORDER BY ctid')).rows;
const ids = async () => (await rows()).map(({ id }) => id);

async function handleBatch(messages, context): Promise<void> {
  for (const message of messages) await insert(message, context);
}

/** Leaves `b-1` and `b-2` unfinished, `a-1` dead-lettered and `a-2` handled. */
async function runOldVersion(options: object) {
  const kafka = createMemoryCluster({ topics: { orders: {}, 'billing.dlq': {} } });
  const { sendonce } = await start({ kafka, postgres: db });
  const handle = async (message, context): Promise<void> => {
    if (message.value === 'b-1') throw new Error('try again');
    if (message.value === 'a-1') throw new UnprocessableError('unknown product');
    await insert(message, context);
  };
  await sendonce.consume({ ...consuming, ...options, handle });
  await sendonce.publish(['b-1', 'b-2', 'a-1', 'a-2'].map(eventOf));
  await vi.waitFor(async () => expect(await ids()).toEqual(['a-2']), 30_000);
  await sendonce.close();
  return kafka;
}

describe.each([
  ['concurrency', { concurrency: 3 }],
  ['holdKeys', { holdKeys: true }],
])('H2: after a version with %s', (_, before) => {
  it.each([
    ['the same options', { ...before, handle: insert }],
    ['no options', { handle: insert }],
    ['handleBatch', { handleBatch }],
    ['messagesPerTransaction', { handle: insert, messagesPerTransaction: 10 }],
  ])('one with %s does not run a dead letter after a later event of its record key', async (_, after) => {
    const kafka = await runOldVersion(before);
    const { sendonce, warnings } = await start({ kafka, postgres: db });
    await sendonce.consume({ ...consuming, ...after });
    await sendonce.idle();
    expect([await ids(), kafka.records('billing.dlq').length, warnings()]).toEqual([['a-2', 'b-1', 'b-2'], 1, []]);
  });

  it.each([
    ['handleBatch', { handleBatch }],
    ['messagesPerTransaction', { handle: insert, messagesPerTransaction: 10 }],
  ])('one with %s shares transactions once it has passed the finished events', async (_, after) => {
    const kafka = await runOldVersion(before);
    const { sendonce } = await start({ kafka, postgres: db });
    await sendonce.consume({ ...consuming, ...after });
    await sendonce.idle();
    const later = ['c-1', 'c-2', 'c-3', 'c-4', 'c-5', 'c-6'];
    await sendonce.publish(later.map(eventOf));
    await sendonce.idle();
    expect(await ids()).toEqual(['a-2', 'b-1', 'b-2', ...later]);
    const transactions = new Set((await rows()).slice(3).map(({ transaction }) => transaction));
    expect(transactions.size).toBeLessThan(later.length);
  });

  it('one with handleBatch handles the finished events again if a failover has lost them', async () => {
    const kafka = await runOldVersion(before);
    await db.exec('DELETE FROM invoices');
    const { rows: tables } = await db.query(
      "SELECT tablename FROM pg_tables WHERE schemaname = 'sendonce' AND tablename ~ '(keys|offsets)'",
    );
    for (const { tablename } of tables) await db.exec(`DELETE FROM sendonce.${tablename}`);
    const { sendonce } = await start({ kafka, postgres: db });
    await sendonce.consume({ ...consuming, handleBatch });
    await sendonce.idle();
    expect(await ids()).toEqual(kafka.records('orders').map(({ value }) => JSON.parse(value)));
  });
});
