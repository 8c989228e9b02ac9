/** Work that a handler starts without awaiting it, and statements that it awaits while a cursor is open. */
import { AsyncLocalStorage } from 'node:async_hooks';
import Cursor from 'pg-cursor';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { inUtc, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { itLosesNoUnawaitedWork, openPg, startService, until } from './joined.testkit.ts';
import { openDrizzle, openKysely, openTypeorm } from './joined-orms.testkit.ts';
import { openKnex, openPgPromise, openSequelize } from './joined-own-pools.testkit.ts';

const newDatabase = inUtc(useDatabases({ migrated: true }));
const ignore = () => {};

describe.each([
  ['pg', openPg],
  ['Sequelize', openSequelize],
  ['pg-promise', openPgPromise],
  ['Knex', openKnex],
  ['Drizzle', openDrizzle],
  ['Kysely', openKysely],
  ['TypeORM', openTypeorm],
])('with %s', (_, open) => itLosesNoUnawaitedWork(newDatabase, open));

it('reads that a handler defers with setImmediate run, and do not fail its event', async () => {
  const { handle, add, has, legs, warnings } = await startService(newDatabase, openSequelize);
  const late = Promise.withResolvers();
  const refresh = () => has('a', '1').then(() => has('a', '2'));
  const handler = (id) => add(id, '1').then(() => void setImmediate(() => late.resolve(refresh())));
  await handle('a', handler, { attempts: 1, deadLetterTopic: 'billing.dlq' });
  await late.promise;
  expect([await legs(), warnings()]).toEqual([['a1'], ['SENDONCE_LATE_WORK']]);
});

describe.each([
  ['Knex', openKnex],
  ['Sequelize', openSequelize],
  ['pg', openPg],
])('work that a handler defers with process.nextTick, with %s', (_, open) => {
  async function handleAndDefer(work) {
    const service = await startService(newDatabase, open);
    const { handle, add, legs, kafka, warnings } = service;
    const late = Promise.withResolvers();
    const handler = (id) => add(id, '1').then(() => process.nextTick(() => late.resolve(work(service).catch(ignore))));
    await handle('a', handler, { attempts: 1, deadLetterTopic: 'billing.dlq' });
    await late.promise;
    return { rows: await legs(), deadLetters: kafka.records('billing.dlq').length, warnings: [...new Set(warnings())] };
  }

  it('does not fail the event if it only reads', async () => {
    const seen = await handleAndDefer(async ({ has }) => {
      for (const leg of '123') await has('a', leg);
    });
    expect(seen).toEqual({ rows: ['a1'], deadLetters: 0, warnings: ['SENDONCE_TAKING_TURNS'] });
  });

  it('does not fail the event if it only reads in a transaction of the library', async () => {
    const seen = await handleAndDefer(({ has, transaction }) => transaction((tx) => has('a', '1', tx)));
    expect(seen).toEqual({ rows: ['a1'], deadLetters: 0, warnings: ['SENDONCE_TAKING_TURNS'] });
  });

  it('lets a sendonce.transaction after its read commit by itself', async () => {
    const seen = await handleAndDefer(({ sendonce, has, add }) =>
      has('a', '1').then(() => sendonce.transaction(() => add('a', '2'))),
    );
    expect(seen).toMatchObject({ rows: ['a1', 'a2'], deadLetters: 0 });
  });

  it('commits a write that follows its reads', async () => {
    const seen = await handleAndDefer(async ({ has, add }) => {
      for (const leg of '12') await has('a', leg);
      await add('a', '2');
    });
    expect(seen).toEqual({ rows: ['a1', 'a2'], deadLetters: 0, warnings: ['SENDONCE_TAKING_TURNS'] });
  });
});

it('a sendonce.transaction that starts directly after its handler has returned commits by itself', async () => {
  const { sendonce, handle, add, legs, kafka } = await startService(newDatabase, openSequelize);
  const late = Promise.withResolvers();
  await handle('a', (id) => void process.nextTick(() => late.resolve(sendonce.transaction(() => add(id, '1')))), {
    attempts: 1,
    deadLetterTopic: 'billing.dlq',
  });
  await late.promise;
  expect([await legs(), kafka.records('billing.dlq')]).toEqual([['a1'], []]);
});

it('health() has a reason until no late write has been refused for a minute, and stays ready', async () => {
  const { sendonce, handle, add } = await startService(newDatabase, openSequelize);
  let write: () => Promise<unknown>;
  await handle('a', async (id, { client }) => {
    await client.query("SET LOCAL app.tenant = 'a'");
    const context = AsyncLocalStorage.snapshot();
    write = () => context(() => add(id, '1').catch(ignore));
  });
  expect(sendonce.health().reasons).toEqual([]);
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => vi.useRealTimers());
  for (const _ of [1, 2]) {
    await write();
    vi.advanceTimersByTime(59_000);
    expect(sendonce.health()).toMatchObject({ isReady: true, reasons: [expect.stringMatching(/refused.*Await/)] });
  }
  vi.advanceTimersByTime(2_000);
  expect(sendonce.health().reasons).toEqual([]);
});

describe('a cursor', () => {
  const code = 'SENDONCE_WAITS_FOR_ITSELF';

  async function setUp(open) {
    const service = await startService(newDatabase, open);
    await service.pool.query('CREATE TABLE prices AS SELECT id, 0 AS raised FROM generate_series(1, 300) id');
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    onTestFinished(() => vi.useRealTimers());
    return service;
  }

  it('whose loop updates the rows of a Knex stream is reported with the remedy, and fails after a minute', async () => {
    const { sendonce, db, said, warnings } = await setUp(openKnex);
    const updating = sendonce.transaction(async () => {
      for await (const { id } of db('prices').stream()) await db('prices').where({ id }).increment('raised');
    });
    await until(() => {
      vi.advanceTimersByTime(1_000);
      expect(warnings()).toEqual(['SENDONCE_TAKING_TURNS', code]);
    });
    expect(said(code)[0]).toMatch(/paused cursor or stream.*prices.*first/);
    vi.advanceTimersByTime(60_000);
    await expect(updating).rejects.toThrow(/paused cursor or stream.*Read all rows first/);
  });

  it('that pauses while nothing waits, or that keeps reading while a statement waits, is not reported', async () => {
    const { sendonce, add, legs, warnings } = await setUp(openPg);
    await sendonce.transaction(async ({ client }) => {
      const cursor = client.query(new Cursor('TABLE prices'));
      await cursor.read(100);
      vi.advanceTimersByTime(9_000);
      const waiting = add('a', '1');
      while ((await cursor.read(100)).length > 0) vi.advanceTimersByTime(3_000);
      await waiting;
    });
    expect([await legs(), warnings()]).toEqual([['a1'], []]);
  });

  it('whose query is slow is not reported', async () => {
    const { sendonce, pool, add, warnings } = await setUp(openPg);
    const holder = await pool.connect();
    await holder.query('SELECT pg_advisory_lock(1)');
    await sendonce.transaction(async ({ client }) => {
      const cursor = new Cursor('SELECT pg_advisory_xact_lock(1)');
      // A read that begins before the row description has arrived leaves the cursor's state at `idle`.
      const reading = new Promise((resolve) => {
        cursor.submit = (connection) => {
          Cursor.prototype.submit.call(cursor, connection);
          resolve(cursor.read(2));
        };
      });
      client.query(cursor);
      const waiting = add('a', '1');
      await until(async () => expect((await holder.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount).toBe(1));
      await until(() => expect(cursor.state).toBe('idle'));
      vi.advanceTimersByTime(9_000);
      holder.release(true);
      await Promise.all([reading, waiting]);
    });
    expect(warnings()).toEqual([]);
  });
});
