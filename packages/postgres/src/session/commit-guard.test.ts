import { PGlite } from '@electric-sql/pglite';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { closeGuard, declareGuard, isGuardGone, isGuardRefusal } from './commit-guard.ts';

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
