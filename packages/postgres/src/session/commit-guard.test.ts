import { PGlite } from '@electric-sql/pglite';
import { afterAll, beforeEach, expect, it } from 'vitest';
import {
  closeGuard,
  declareGuard,
  endedByHandler,
  findGuard,
  isGuardGone,
  isGuardRefusal,
  touchGuard,
} from './commit-guard.ts';

const db = new PGlite();
afterAll(() => db.close());
beforeEach(async () => {
  await db.exec('ROLLBACK');
  await db.exec('DROP TABLE IF EXISTS effects; CREATE TABLE effects (id int)');
  await db.exec(`BEGIN; ${declareGuard.sql}; INSERT INTO effects VALUES (1)`);
});

const effects = async () => (await db.query('TABLE effects')).rows;

it.each(['COMMIT', 'END', 'COMMIT AND CHAIN', 'SET CONSTRAINTS ALL IMMEDIATE; COMMIT'])(
  'D3: while the guard is open, Postgres refuses %s and rolls the transaction back',
  async (sql) => {
    await expect(db.exec(sql)).rejects.toThrow('only sendonce may commit this transaction');
    expect(await effects()).toEqual([]);
  },
);

it('D3: Postgres accepts the COMMIT that follows the closing of the guard', async () => {
  await db.exec(`${closeGuard.sql}; COMMIT`);
  expect(await effects()).toEqual([{ id: 1 }]);
});

it('D3: the guard cannot be closed in another transaction than the one that declared it', async () => {
  await db.exec('ROLLBACK; BEGIN; INSERT INTO effects VALUES (2)');
  await expect(db.exec(`${closeGuard.sql}; COMMIT`)).rejects.toSatisfy(isGuardGone);
  await db.exec('ROLLBACK');
  expect(await effects()).toEqual([]);
});

it('D3: the guard cannot be closed once an error has aborted its transaction', async () => {
  await expect(db.exec('SELECT 1 / 0')).rejects.toThrow('division by zero');
  await expect(db.exec(`${closeGuard.sql}; COMMIT`)).rejects.toSatisfy(isGuardRefusal);
});

it('D3: the guard is found and can be touched until a rollback closes it, and touching it leaves it open', async () => {
  const isFound = async () => (await db.query(findGuard.sql)).rows.length > 0;
  await db.exec(`${touchGuard.sql}; ${touchGuard.sql}`);
  expect(await isFound()).toBe(true);
  await db.exec(
    `ROLLBACK; BEGIN; DECLARE other CURSOR WITH HOLD FOR SELECT 1; SAVEPOINT s; ${declareGuard.sql}; ROLLBACK TO s`,
  );
  expect(await isFound()).toBe(false);
  await expect(db.exec(touchGuard.sql)).rejects.toSatisfy((error) => isGuardGone(error) && isGuardRefusal(error));
});

it('D3: closing the guard leaves the application’s cursors open', async () => {
  await db.exec(`DECLARE other CURSOR FOR SELECT 1; ${closeGuard.sql}`);
  expect((await db.query('FETCH other')).rows).toHaveLength(1);
});

it('other errors do not count as the end of the guard’s transaction', async () => {
  const errorOf = (sql: string) => db.exec(sql).catch((error: unknown) => error);
  const [failure, aborted] = [await errorOf('SELECT 1 / 0'), await errorOf(touchGuard.sql)];
  expect([isGuardGone(failure), isGuardRefusal(failure), isGuardGone(aborted)]).toEqual([false, false, false]);
  expect(endedByHandler()).toMatchObject({ code: 'TRANSACTION_ENDED', retriable: false });
});
