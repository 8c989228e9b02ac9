import { setImmediate } from 'node:timers/promises';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Client, Pool, type PoolClient } from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { createClient, outside } from '../src/index.ts';

let postgres: PostgresService;
/** A pool that sendonce does not know. */
let other: Pool;
beforeAll(async () => {
  postgres = await startPostgres();
  other = new Pool({ connectionString: postgres.url });
  await other.query(`
    CREATE TABLE accounts (id text PRIMARY KEY, balance int);
    CREATE TABLE attempts (account text REFERENCES accounts, payment int);
    CREATE TABLE booked (id serial, account text, payment int, tenant text, tx xid8 DEFAULT pg_current_xact_id())`);
}, 120_000);
afterAll(async () => {
  await other.end();
  await postgres.close();
});

let accounts = 0;
const column = async (text: string, values: unknown[] = []) =>
  (await other.query({ text, values, rowMode: 'array' })).rows.map(([value]) => value);

/** A backlog of the payments 1, 2, … for one account. */
async function ledgerOf(payments: number, encode: (n: number) => object = (n) => ({ n }), maxTransactionMs?: number) {
  const account = `account-${++accounts}`;
  await other.query('INSERT INTO accounts VALUES ($1, 0)', [account]);
  const requests: string[] = [];
  class RecordingClient extends Client {
    override query(...args: unknown[]): never {
      requests.push((args[0] as { text?: string }).text ?? String(args[0]));
      return Reflect.apply(super.query, this, args) as never;
    }
  }
  const pool = new Pool({ connectionString: postgres.url, Client: RecordingClient });
  const warnings: string[] = [];
  const sendonce = await createClient({
    kafka: createMemoryCluster({ topics: { payments: { partitions: 1 }, receipts: {} } }),
    postgres: pool,
    maxTransactionMs,
    logger: ({ code, message }) => void (code === 'SENDONCE_SHARING_STOPPED' && warnings.push(message)),
  });
  onTestFinished(() => sendonce.close().then(() => pool.end()));
  await sendonce.publish(Array.from({ length: payments }, (_, n) => ({ topic: 'payments', value: encode(n + 1) })));
  await sendonce.relay!.flush();
  const attempts = new Set<number>();
  const calls: number[] = [];
  return {
    account,
    pool,
    sendonce,
    warnings,
    requests,
    attempts,
    calls,
    /** Books each payment after `before`, and resolves when all are booked. */
    async run(before: (n: number, client: PoolClient, publish: typeof sendonce.publish) => unknown, options = {}) {
      await sendonce.consume({
        groupId: account,
        topics: ['payments'],
        messagesPerTransaction: 50,
        decode: z.object({ n: z.number() }),
        async handle({ value: { n } }, { client, attempt, publish }) {
          attempts.add(attempt);
          calls.push(n);
          await before(n, client as PoolClient, publish);
          await client.query(
            "INSERT INTO booked (account, payment, tenant) VALUES ($1, $2, current_setting('app.tenant', true))",
            [account, n],
          );
        },
        ...options,
      });
      await sendonce.idle({ timeoutMs: 50_000 });
    },
    balance: async () => (await column('SELECT balance FROM accounts WHERE id = $1', [account]))[0],
    logged: () => column('SELECT payment FROM attempts WHERE account = $1 ORDER BY 1', [account]),
    transactions: () =>
      column(
        `SELECT string_agg(payment::text, ' ' ORDER BY id) FROM booked WHERE account = $1 GROUP BY tx::text ORDER BY min(id)`,
        [account],
      ),
  };
}

const oneByOne = ['1', '2', '3', '4', '5'];

describe('H3: a handler', () => {
  type Read = (pool: Pool, account: string) => Promise<{ rows: { balance?: unknown }[] }>;
  const select = 'SELECT balance FROM accounts WHERE id = $1';
  const query: Read = (pool, account) => pool.query(select, [account]);
  it.for<[string, Read, number?]>([
    ['the pool, from the first message on,', query, 1],
    ['the pool', query],
    [
      'an ORM on the pool',
      (pool, account) =>
        drizzle({ client: pool }).transaction((tx) =>
          tx.execute(sql`SELECT balance FROM accounts WHERE id = ${account}`),
        ),
    ],
    [
      'the pool with a callback',
      (pool, account) =>
        new Promise((resolve, reject) => {
          pool.query(select, [account], (error, result) => (error ? reject(error) : resolve(result)));
        }),
    ],
    ['the pool and hides errors', (pool, id) => pool.query(select, [id]).catch(() => ({ rows: [{ balance: 100 }] }))],
  ])('that reads through %s sees every earlier effect', async ([, read, first = 3]) => {
    const ledger = await ledgerOf(5);
    await ledger.run(async (n, client) => {
      const balance = n < first ? n - 1 : Number((await read(ledger.pool, ledger.account)).rows[0]!.balance);
      await client.query('UPDATE accounts SET balance = $2 WHERE id = $1', [ledger.account, balance + 1]);
    });
    expect(await ledger.balance()).toBe(5);
    expect(await ledger.transactions()).toEqual(oneByOne);
    expect(ledger.warnings).toEqual([expect.stringContaining('used the pool')]);
    expect(ledger.attempts).toEqual(new Set([1]));
  });

  it.each([
    [1, true],
    [3, true],
    [3, false],
  ])('that writes through the pool from payment %i on does so once (awaited: %s)', async (first, isAwaited) => {
    const ledger = await ledgerOf(5);
    await ledger.run(async (n, client) => {
      const write = () => ledger.pool.query('INSERT INTO attempts VALUES ($1, $2)', [ledger.account, n]);
      const writing = n >= first && (isAwaited ? outside(write) : write());
      if (isAwaited) await writing;
      await client.query('SELECT FROM accounts WHERE id = $1 FOR UPDATE', [ledger.account]);
    });
    await expect.poll(ledger.logged, { timeout: 30_000 }).toEqual([1, 2, 3, 4, 5].slice(first - 1));
    expect(ledger.warnings).toHaveLength(1);
  });

  it.each([
    ["SET LOCAL app.tenant = 'a'", 1],
    ["SELECT set_config('app.tenant', 'a', true)", 3],
  ])('passes %s on to no other', async (text, first) => {
    const ledger = await ledgerOf(5);
    await ledger.run((n, client) => n === first && client.query(text));
    expect(await column("SELECT payment FROM booked WHERE account = $1 AND tenant = 'a'", [ledger.account])).toEqual([
      first,
    ]);
    expect(await ledger.transactions()).toEqual(oneByOne);
    expect(ledger.warnings).toEqual([expect.stringContaining('role or a setting')]);
  });
});

it('the SET of an UPDATE is no setting, also after a comment', async () => {
  const ledger = await ledgerOf(3);
  await ledger.run((_, client) => client.query('UPDATE booked -- none\nSET payment = 0 WHERE false'));
  expect([await ledger.transactions(), ledger.warnings]).toEqual([['1 2 3'], []]);
});

it('H3: a handler does not inherit the role of the one before', async () => {
  const ledger = await ledgerOf(3);
  const roles: string[] = [];
  await other.query('GRANT ALL ON booked, booked_id_seq TO pg_monitor');
  await ledger.run(async (_, client) => {
    roles.push((await client.query('SELECT current_user = session_user AS own')).rows[0].own);
    await client.query('SET LOCAL ROLE pg_monitor');
  });
  expect(new Set(roles)).toEqual(new Set([true]));
  expect(await ledger.transactions()).toEqual(['1', '2', '3']);
});

it('requests on the same pool, and events that handlers publish, do not stop the sharing', async () => {
  const ledger = await ledgerOf(3);
  const [entered, served] = [Promise.withResolvers<void>(), Promise.withResolvers<unknown>()];
  const request = () => ledger.sendonce.transaction(({ publish }) => publish({ topic: 'receipts', value: 'request' }));
  served.resolve(entered.promise.then(() => Promise.all([ledger.pool.query('SELECT 1'), request()])));
  await ledger.run(async (n, client, publish) => {
    await publish({ topic: 'receipts', value: { n } });
    await client.query('UPDATE accounts SET balance = balance + 1 WHERE id = $1', [ledger.account]);
    if (n !== 2) return;
    entered.resolve();
    await served.promise;
  });
  expect(ledger.warnings).toEqual([]);
  expect(await ledger.balance()).toBe(3);
});

describe('H3: a blocked handler', () => {
  /** Collects the callbacks of the timers for blocked handlers, so that a test need not wait for them. */
  function useBlockedTimers(): (() => void)[] {
    const callbacks: (() => void)[] = [];
    const original = setTimeout;
    const spy = vi.spyOn(globalThis, 'setTimeout').mockImplementation((callback, ms, ...args) => {
      if (ms === 5_000 && new Error().stack!.includes('HazardWatch')) callbacks.push(callback);
      return original(callback, ms, ...args);
    });
    onTestFinished(() => spy.mockRestore());
    return callbacks;
  }

  it('that waits on another pool for the lock of an earlier message is freed, and ends before others run', async () => {
    const ledger = await ledgerOf(5);
    const timers = useBlockedTimers();
    const calls: string[] = [];
    await ledger.run(async (n, client) => {
      calls.push(`start ${n}`);
      const writing = outside(() => other.query('INSERT INTO attempts VALUES ($1, $2)', [ledger.account, n]));
      if (calls.length === 3) await setImmediate().then(() => timers[0]!());
      await writing;
      calls.push(`end ${n}`);
      await client.query('SELECT FROM accounts WHERE id = $1 FOR UPDATE', [ledger.account]);
    });
    expect(calls).toEqual([1, 2, 1, 2, 3, 4, 5].flatMap((n) => [`start ${n}`, `end ${n}`]));
    expect(await ledger.transactions()).toEqual(oneByOne);
    expect(ledger.warnings).toEqual([expect.stringContaining('five seconds')]);
    expect(ledger.attempts).toEqual(new Set([1]));
  });

  it('that waits for the effect of an earlier message gets it', async () => {
    const ledger = await ledgerOf(2);
    const timers = useBlockedTimers();
    const running = ledger.run(async (n) => {
      if (n === 1) return;
      await expect.poll(ledger.transactions, { timeout: 30_000 }).toEqual(['1']);
    });
    // The first gives the handler up, and the second ends the wait for it.
    for (const index of [0, 1]) (await vi.waitUntil(() => timers[index], { timeout: 30_000 }))();
    await running;
    expect(await ledger.transactions()).toEqual(['1', '2']);
    expect(ledger.calls).toEqual([1, 2, 1, 2]);
  });

  it('that never ends is repeated after maxTransactionMs, as it would be alone', async () => {
    const ledger = await ledgerOf(3, undefined, 700);
    let hangs = 1;
    await ledger.run((n) => n === 2 && hangs-- > 0 && new Promise(() => {}));
    expect(await ledger.transactions()).toEqual(['1', '2', '3']);
  });
});

it('H3: the third deadlock stops the sharing, and costs no message an attempt', async () => {
  const ledger = await ledgerOf(12);
  const seen = new Set<number>();
  await ledger.run(
    async (n, client) => {
      if (n % 2 === 1 || seen.has(n)) return;
      seen.add(n);
      if (n !== 4 && n < 10) await client.query("DO $$ BEGIN RAISE EXCEPTION USING ERRCODE = '40P01'; END $$");
    },
    { messagesPerTransaction: 2 },
  );
  expect(await ledger.transactions()).toEqual(['1', '2', '3 4', '5', '6', '7', '8', '9', '10', '11', '12']);
  expect(ledger.warnings).toEqual([expect.stringContaining('deadlocked')]);
  expect(ledger.attempts).toEqual(new Set([1]));
});

describe('with decode and one message per transaction', () => {
  const parse = (bytes: Buffer) => JSON.parse(String(bytes));
  const binary = (n: number) => Buffer.from([1, n]);
  const fromBinary = (bytes: Buffer) => ({ n: bytes[1] });

  it.for<[string, boolean, (bytes: Buffer) => unknown, ((n: number) => object)?, object?]>([
    ['JSON', true, parse],
    ['JSON and an async function', true, async (bytes) => parse(await bytes)],
    ['JSON and a function that waits', false, (bytes) => setImmediate(parse(bytes))],
    ['a binary value', false, fromBinary, binary],
    ['a binary value without a fingerprint', true, fromBinary, binary, { fingerprint: false }],
    ['a key in a binary value', false, fromBinary, binary, { fingerprint: false, key: { jsonPointer: '/n' } }],
  ])('%s: the next claim goes with the COMMIT: %s', async ([, isAhead, decoder, encode, dedup]) => {
    const ledger = await ledgerOf(8, encode);
    const steps: string[] = [];
    const decode = (bytes: Buffer) => steps.push('decode') && decoder(bytes);
    await ledger.run(() => steps.push('handle'), { messagesPerTransaction: 1, decode, dedup });
    expect(ledger.requests.some((text) => /COMMIT\s*;\s*BEGIN/.test(text))).toBe(isAhead);
    expect(steps).toEqual(ledger.calls.flatMap(() => ['decode', 'handle']));
    expect(await ledger.transactions()).toEqual([...'12345678']);
  });
});
