/** Calls beside another client’s or an ORM’s transaction, which take a real pool. CI does not retry these tests. */
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Kysely, PostgresDialect, sql } from 'kysely';
import type { Pool } from 'pg';
import { describe, expect, it } from 'vitest';
import { type Client, joined, outside } from '../src/index.ts';
import { newCluster, start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();
const event = { topic: 'orders', value: 'a' };
const keyed = { ...event, idempotencyKey: 'a' };
const insert = "INSERT INTO invoices VALUES ('a')";
const undo = () => Promise.reject(new Error('undo'));
const ignore = () => {};

type Call = (sendonce: Client, message: object) => Promise<unknown>;
/** A call, the number of events that it leaves in the outbox, and whether it is refused. */
type Case = readonly [name: string, call: Call, events: number, isRefused: boolean];

/** Runs each call with a new client. `around` runs it in a transaction that rolls back. */
async function expectOutcomes(
  pool: Pool,
  around: (call: (message: object) => unknown) => Promise<unknown>,
  cases: Case[],
) {
  for (const [name, call, events, isRefused] of cases) {
    const { sendonce } = await start(pool, { relay: false });
    await sendonce.publish({ ...event, idempotencyKey: 'later', delayMs: 3_600_000 });
    let code = '';
    await around((message) => call(sendonce, message).catch((error) => (code = error.code)));
    const { rowCount } = await pool.query('DELETE FROM sendonce.sendonce_outbox');
    expect([rowCount, /^(?:TRANSACTION_OMITTED|OUTSIDE_TRANSACTION)$/.test(code)], name).toEqual([events, isRefused]);
    expect((await pool.query('TABLE invoices')).rows, name).toEqual([]);
    await sendonce.close();
  }
}

const everywhere: Case[] = [
  ['publish', (sendonce) => sendonce.publish(event), 0, true],
  ['publish of no events', (sendonce) => sendonce.publish([]), 0, false],
  ['publish in outside', (sendonce) => outside(() => sendonce.publish(event)), 1, false],
  ['a transaction that publishes', (sendonce) => sendonce.transaction(({ publish }) => publish(event)), 0, true],
  ['a transaction that writes', (sendonce) => sendonce.transaction(({ client }) => client.query(insert)), 0, true],
];

describe('a call that would outlive a rollback is refused', { retry: 0 }, () => {
  it('in an ORM’s transaction', async () => {
    const { pool } = await newDatabase();
    const orm = joined(new Kysely({ dialect: new PostgresDialect({ pool: joined(pool) }) }));
    const around = (call: (message: object) => unknown) =>
      orm
        .transaction()
        .execute((tx) => sql.raw(insert).execute(tx).then(call).then(undo))
        .catch(ignore);
    await expectOutcomes(pool, around, [...everywhere, ['cancel', (sendonce) => sendonce.cancel('later'), 0, true]]);
  });

  it('in the handler of a client with another outbox', async () => {
    const { pool } = await newDatabase();
    const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {}, dead: {} } });
    const { sendonce: first } = await start(pool, { kafka, outbox: { table: 'sendonce.first_outbox' } });
    let work: (message: object) => unknown = ignore;
    await first.consume({
      ...{ groupId: 'billing', topics: ['orders'], attempts: 1, deadLetterTopic: 'dead' },
      handle: async (message) => Promise.resolve(work(message)).then(undo),
    });
    const around = async (call: typeof work) => {
      work = call;
      await first.publish(event);
      await first.idle();
    };
    const write = () => joined(pool).query(insert);
    await expectOutcomes(pool, around, [
      ...everywhere,
      [
        'a transaction that reads',
        (sendonce) => sendonce.transaction(({ client }) => client.query('SELECT')),
        0,
        false,
      ],
      ['publish with a key', (sendonce) => sendonce.publish(keyed), 1, false],
      ['publish with a key and without', (sendonce) => sendonce.publish([keyed, event]), 0, true],
      ['publish with { message }', (sendonce, message) => sendonce.publish(event, { message }), 1, false],
      ['cancel', (sendonce) => sendonce.cancel('later'), 0, false],
      ['cancel after a write', (sendonce) => write().then(() => sendonce.cancel('later')), 0, true],
    ]);
  });
});

it('a call cannot join its transaction through that of another client', { retry: 0 }, async () => {
  const { pool } = await newDatabase();
  const options = { kafka: newCluster(), relay: false } as const;
  const [{ sendonce }, other] = [await start(pool, options), await start(pool, options)];
  const through = (work: () => Promise<unknown>) => other.sendonce.transaction(work);
  const nested = { code: 'NESTED_TRANSACTION' };
  await expect(sendonce.transaction(() => through(() => sendonce.publish(event)))).rejects.toMatchObject(nested);
  await expect(sendonce.transaction(() => through(() => sendonce.transaction(ignore)))).rejects.toMatchObject(nested);
  await sendonce.transaction(({ publish }) => through(() => publish(event)).then(undo)).catch(ignore);
  expect((await sendonce.outbox!.stats()).backlog).toBe(0);
  await sendonce.transaction(({ publish }) => through(() => publish(event)));
  expect((await sendonce.outbox!.stats()).backlog).toBe(1);
});

it('a transaction in `outside` ends by itself, and each `publish` stays with its own', { retry: 0 }, async () => {
  const { pool } = await newDatabase();
  const { sendonce, warnings } = await start(pool, { relay: false });
  for (const outerCommits of [true, false]) {
    const ending = sendonce.transaction(async (outer) => {
      const separate = outside(() =>
        sendonce.transaction(async (inner) => {
          await outer.publish({ ...event, value: `outer ${outerCommits}` });
          await inner.publish({ ...event, value: `inner ${!outerCommits}` });
          if (outerCommits) await undo();
        }),
      );
      await separate.catch(ignore);
      if (!outerCommits) await undo();
    });
    await ending.catch(ignore);
  }
  const { rows } = await pool.query('SELECT value FROM sendonce.sendonce_outbox ORDER BY id');
  expect([rows.map(({ value }) => String(value)), warnings]).toEqual([['outer true', 'inner true'], []]);
});

it('nothing commits if an inner transaction has passed another’s lock', { retry: 0 }, async () => {
  const { pool } = await newDatabase();
  const { sendonce } = await start(pool, { relay: false });
  const orm = joined(new Kysely({ dialect: new PostgresDialect({ pool: joined(pool) }) }));
  const locking = (work: () => Promise<unknown>) =>
    orm.transaction().execute((tx) => sql.raw('SELECT pg_advisory_xact_lock(1)').execute(tx).then(work));
  const overlapping = sendonce.transaction(({ publish }) => locking(() => locking(() => publish(event))));
  await expect(overlapping).rejects.toMatchObject({ code: 'TRANSACTIONS_OVERLAP' });
  expect((await sendonce.outbox!.stats()).backlog).toBe(0);
});
