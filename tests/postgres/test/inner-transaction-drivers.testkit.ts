import type { PGlite, Transaction } from '@electric-sql/pglite';
import { raw } from '@electric-sql/pglite/template';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { pgliteStore, postgresStore } from '@sendonce/consumer-dedup/postgres';
import type { PostgresService } from '@sendonce/test-services/databases';
import type pg from 'pg';
import Cursor from 'pg-cursor';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { messageOf, uniqueName } from '../../../packages/consumer-dedup/src/testing/messages.ts';
import {
  book,
  committed,
  createLegs,
  type Ledger,
  nothing,
  summaryOf,
  testInnerTransactions,
} from './inner-transactions.testkit.ts';

const misused = nothing('handler: TRANSACTION_MISUSED');
const ended = nothing('handler: TRANSACTION_ENDED');

export function testPg(name: string, driver: typeof pg, service: () => PostgresService, bounced = false): void {
  let url: string;
  let pool: pg.Pool;
  let ledger: Ledger<pg.PoolClient>;
  /** The pool's own clients, to get around the handler's client as an unrecognised statement would. */
  const acquired = new Set<pg.PoolClient>();
  const rawClientOf = (client: pg.PoolClient) =>
    [...acquired].find(({ connection }) => connection === client.connection)!;

  beforeAll(async () => {
    url = bounced ? await service().startPgBouncer() : service().url;
    pool = new driver.Pool({ connectionString: url });
    pool.on('error', () => {}).on('acquire', (client) => acquired.add(client));
    const store = postgresStore({ pool });
    await pool.query(createLegs);
    await store.ensureSchema();
    ledger = { store, database: pool };
  });
  afterAll(() => pool.end());

  testInnerTransactions(name, () => ledger);

  it.each([
    'COMMIT',
    'COMMIT AND CHAIN',
    'COMMIT; BEGIN',
    "PREPARE TRANSACTION 'a'",
    'ROLLBACK',
    'ROLLBACK; BEGIN',
    'ROLLBACK AND CHAIN',
  ])(
    'D3: when a handler bypasses its client and sends %s on the underlying connection, the event fails and nothing is committed',
    async (sql) => {
      const booked = await book(ledger, async ({ client, send }) => {
        await send('+debit');
        await rawClientOf(client)
          .query(sql)
          .catch(() => rawClientOf(client).query(';'));
        await send('+credit');
      });
      expect(booked).toEqual(ended);
    },
  );

  it('D3: BEGIN and COMMIT become savepoints in every form of client.query, including query objects and callbacks', async () => {
    const commands: unknown[] = [];
    const booked = await book(ledger, async ({ client, send }) => {
      const withCallback = (start: (done: (error: Error | null, result: pg.QueryResult) => void) => void) =>
        new Promise<pg.QueryResult>((resolve, reject) =>
          start((error, result) => (error ? reject(error) : resolve(result))),
        );
      const forms = [
        (text: string) => client.query({ text, name: text, rowMode: 'array' }),
        (text: string) => client.query(text, []),
        (text: string) => withCallback((done) => client.query(text, done)),
        (text: string) => withCallback((done) => client.query(text, [], done)),
        (text: string) => withCallback((callback) => void client.query({ text, callback } as pg.QueryConfig)),
      ];
      for (const form of forms) {
        commands.push((await form('BEGIN')).command);
        await send('+debit');
        commands.push((await form('COMMIT')).command);
      }
      commands.push((await forms.at(-1)!('SELECT 1')).command);
      const results = (await client.query('BEGIN; SELECT 1; ROLLBACK')) as unknown as pg.QueryResult[];
      commands.push(...results.map(({ command }) => command));
      throw new Error('declined');
    });
    expect(booked).toEqual(nothing('handler: declined'));
    expect(commands.join(' ')).toBe(`${'BEGIN COMMIT '.repeat(5)}SELECT BEGIN SELECT ROLLBACK`);
  });

  it('D3: a handler can read with a cursor, but cannot commit through one', async () => {
    const read = async (client: pg.PoolClient, cursor: Cursor) => {
      const rows = await client.query(cursor).read(10);
      await cursor.close();
      return rows;
    };
    const booked = await book(ledger, async ({ client, run, send }) => {
      await send('+debit');
      expect(await read(client, new Cursor('SELECT leg FROM legs WHERE run = $1', [run]))).toEqual([{ leg: 'debit' }]);
      await send('+credit');
    });
    expect(booked).toEqual(committed('credit', 'debit'));
    expect(await book(ledger, ({ client }) => read(client, new Cursor('COMMIT')))).toEqual(misused);
  });

  it.each(['COMMIT', 'ROLLBACK'])(
    'D3: when a handler’s custom query object (a pg Submittable) sends %s instead of its declared SQL, the event fails and nothing is committed',
    async (sql) => {
      const booked = await book(ledger, async ({ client, send }) => {
        await send('+debit');
        const hidden = new driver.Query('SELECT 1').on('error', () => {});
        hidden.submit = (connection) => connection.query(sql);
        void client.query(hidden);
        await send('+credit');
      });
      expect(booked).toEqual(ended);
    },
  );

  it('D3: a cursor that is opened after the connection died fails the event with STORE_UNAVAILABLE', async () => {
    const booked = await book(ledger, async ({ client }) => {
      await client.query('SELECT pg_terminate_backend(pg_backend_pid())').catch(() => undefined);
      const cursor = client.query(new Cursor('SELECT 1'));
      await cursor.read(1).finally(() => cursor.close());
    });
    expect(booked).toEqual(nothing('store: STORE_UNAVAILABLE'));
  });

  it("D7: with isolate: 'message', a handler that ends the batch’s transaction fails only its own event", async () => {
    const dedup = createDeduplicator({ store: ledger.store, namespace: uniqueName('ended') });
    const outcomes = await dedup.processBatch(
      ['a', 'b', 'c'].map((key) => messageOf(key)),
      async (fresh, { client }) => {
        if (fresh.some(({ headers }) => headers['idempotency-key'] === 'b'))
          await rawClientOf(client).query('ROLLBACK');
      },
      { isolate: 'message' },
    );
    expect(outcomes.map(summaryOf)).toEqual(['processed', 'handler: TRANSACTION_ENDED', 'processed']);
  });

  it('D3: release() and end() on the handler’s client do nothing, so its writes still commit', async () => {
    const booked = await book(ledger, async ({ client, send }) => {
      await send('+debit');
      client.release();
      client.release(true);
      await (client as unknown as pg.Client).end();
      await send('+credit');
    });
    expect(booked).toEqual(committed('credit', 'debit'));
  });

  it('D6: a connection that dies in the handler is a store failure, even if the handler swallows or replaces the error', async () => {
    const die = 'SELECT pg_terminate_backend(pg_backend_pid())';
    const handlers: ((client: pg.PoolClient) => Promise<unknown>)[] = [
      (client) => client.query(die),
      (client) => client.query(die).catch(() => undefined),
      (client) => client.query(die).catch(() => Promise.reject(new Error('without a cause'))),
      (client) => client.query(`BEGIN; ${die}`).catch(() => client.query('ROLLBACK')),
    ];
    for (const handler of handlers) {
      expect(await book(ledger, ({ client }) => handler(client))).toEqual(nothing('store: STORE_UNAVAILABLE'));
      const dedup = createDeduplicator({ store: ledger.store, namespace: uniqueName('outage') });
      const outcomes = await dedup.processBatch(
        [messageOf('a'), messageOf('b')],
        async (_, { client }) => void (await handler(client)),
        { isolate: 'message' },
      );
      expect(outcomes.map(summaryOf)).toEqual(['store: STORE_UNAVAILABLE', 'store: STORE_UNAVAILABLE']);
    }
  });

  it('D7: an error that only resembles a lost connection, such as another socket’s EPIPE, is a handler failure', async () => {
    expect(await book(ledger, ({ client }) => client.query('SELECT $1::int, $2::int', [1]))).toEqual(
      nothing('handler: 08P01'),
    );
    const elsewhere = Object.assign(new Error('write EPIPE'), { code: 'EPIPE' });
    expect(await book(ledger, () => Promise.reject(elsewhere))).toEqual(nothing('handler: EPIPE'));
  });

  it('the pool’s custom type parsers apply to the handler’s queries, but not to the store’s', async () => {
    const types = { getTypeParser: () => (text: string) => ({ text }) } as pg.CustomTypesConfig;
    const custom = new driver.Pool({ connectionString: url, types });
    const dedup = createDeduplicator({
      store: postgresStore({ pool: custom }),
      namespace: uniqueName('types'),
      commitOffsets: true,
    });
    const messages = [...'abcde'].map((key, index) => messageOf(key, { offset: BigInt(index) }));
    const first = await dedup.process(
      messages[0]!,
      async (_, { client }) => (await client.query('SELECT 1 AS one')).rows,
    );
    expect(first).toMatchObject({ status: 'processed', result: [{ one: { text: '1' } }] });
    expect((await dedup.processBatch(messages, () => undefined)).map(summaryOf)).toEqual([
      'duplicate',
      ...Array(4).fill('processed'),
    ]);
    expect(await dedup.offsets(['payments'])).toMatchObject([{ topic: 'payments', partition: 0, nextOffset: 5n }]);
    expect(await dedup.maintain()).toBe('none');
    await dedup.close();
    await custom.end();
  });
}

export function testPGlite(name: string, driver: typeof PGlite): void {
  let db: PGlite;
  let ledger: Ledger<Transaction>;

  beforeAll(async () => {
    // The database gets custom parsers, which the store's own statements must not use.
    db = await driver.create({ parsers: { 16: String, 23: String, 114: String, 701: String } });
    const store = pgliteStore<Transaction>({ db });
    await db.exec(createLegs);
    await store.ensureSchema();
    ledger = { store, database: db };
  });
  afterAll(() => db.close());

  testInnerTransactions(name, () => ledger);

  it('D3: a transaction that a handler begins or ends through PGlite’s query(), sql tag or rollback() becomes a savepoint', async () => {
    const booked = await book(ledger, async ({ client, run, send }) => {
      await client.query('BEGIN');
      await client.sql`INSERT INTO legs VALUES (${run}, 'debit')`;
      await client.sql`COMMIT`;
      await send('BEGIN; +fee');
      await client.rollback();
    });
    expect(booked).toEqual(committed('debit'));
    expect(await book(ledger, ({ client }) => client.rollback())).toEqual(ended);
  });

  it.each([
    ['COMMIT', raw`COMMIT`],
    ['ROLLBACK', raw`ROLLBACK`],
  ])(
    'D3: when a handler sends %s as a raw fragment in PGlite’s sql tag, the event fails and nothing is committed',
    async (_, hidden) => {
      const booked = await book(ledger, async ({ client, send }) => {
        await send('+debit');
        await client.sql`${hidden}`.catch(() => undefined);
        await send('+credit');
      });
      expect(booked).toEqual(ended);
    },
  );
}
