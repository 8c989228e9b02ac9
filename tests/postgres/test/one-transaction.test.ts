/** What commits with a transaction, and in which order. These are the guarantee's tests, so CI does not retry them. */
import { joined, outside } from '@sendonce/client';
import { describe, expect, it } from 'vitest';
import { start, useDatabases } from '../../../packages/client/test/databases.testkit.ts';

const newDatabase = useDatabases();
const event = (value: string) => ({ topic: 'orders', key: 'one', value });

/** Starts a client without a relay, so that its events stay in the outbox. */
async function setUp() {
  const { pool } = await newDatabase();
  const { sendonce } = await start(pool, { relay: false });
  const column = async (sql: string) => (await pool.query({ text: sql, rowMode: 'array' })).rows.flat().map(String);
  return {
    sendonce,
    db: joined(pool),
    events: () => column('SELECT value FROM sendonce.sendonce_outbox ORDER BY id'),
    invoices: () => column('SELECT id FROM invoices ORDER BY id'),
    rollBack: (work: () => Promise<unknown>) =>
      expect(sendonce.transaction(() => work().then(() => Promise.reject('undo')))).rejects.toBe('undo'),
  };
}

describe('in a transaction,', { retry: 0 }, () => {
  it('O1: an event that names no transaction commits or rolls back with it', async () => {
    const { sendonce, events, rollBack } = await setUp();
    await rollBack(() => sendonce.publish(event('rolled back')));
    await sendonce.transaction(() => sendonce.publish(event('committed')));
    expect(await events()).toEqual(['committed']);
  });

  it('D3: a joined pool’s write rolls back with it, unless the write is made in `outside`', async () => {
    const { db, invoices, rollBack } = await setUp();
    await rollBack(async () => {
      await db.query("INSERT INTO invoices VALUES ('inside')");
      await outside(() => db.query("INSERT INTO invoices VALUES ('outside')"));
    });
    expect(await invoices()).toEqual(['outside']);
  });

  it('O3: an event that is written ahead of the COMMIT still follows one that commits earlier', async () => {
    const { sendonce, events } = await setUp();
    await sendonce.transaction(async ({ client, publish }) => {
      await publish(event('commits second'));
      // A statement that names the outbox has the waiting events written first.
      await client.query('SELECT FROM sendonce.sendonce_outbox');
      await outside(() => sendonce.publish(event('commits first')));
    });
    expect(await events()).toEqual(['commits first', 'commits second']);
  });
});
