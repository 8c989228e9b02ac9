import { Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Run } from '../session/run.ts';
import { PgDatabase } from './pg-database.ts';
import { watchPool } from './pool-watch.ts';

const refusal = new Error('refused');
const watched = <T>(pool: object, onUse: () => Error, work: () => T) =>
  new Run().execute(() => watchPool(pool, onUse, work));

/** Every call fails with its own error, and it connects to nothing. */
async function endedPool(): Promise<Pool> {
  const pool = new Pool();
  await pool.end();
  return pool;
}

it('a watched pool keeps its class, follows later patches of it, and may still keep connections', async () => {
  const pool = await endedPool();
  const keys = Object.keys(pool);
  await expect(
    watched(
      pool,
      () => refusal,
      () => pool.connect(),
    ),
  ).rejects.toBe(refusal);
  await expect(pool.connect()).rejects.toThrow('after calling end');
  expect([pool instanceof Pool, Object.keys(pool), PgDatabase.of(pool).mayKeepConnection]).toEqual([true, keys, true]);
  const patched = vi.spyOn(Pool.prototype, 'connect').mockResolvedValue('patched' as never);
  onTestFinished(() => patched.mockRestore());
  expect(await pool.connect()).toBe('patched');
});

it('no connection is kept from a pool whose subclass overrides connect', () => {
  class TenantPool extends Pool {
    override connect() {
      return super.connect();
    }
  }
  expect(PgDatabase.of(new TenantPool()).mayKeepConnection).toBe(false);
});

it("an application's wrapper around a pool is watched too, apart from other pools", async () => {
  const [pool, other] = [await endedPool(), await endedPool()];
  const wrapper = { connect: () => pool.connect(), query: (sql: string) => pool.query(sql) };
  await watched(
    other,
    () => refusal,
    () => {},
  );
  const calls = () => [wrapper.connect(), wrapper.query('SELECT 1'), other.connect()];
  const results = await Promise.allSettled(await watched(wrapper, () => refusal, calls));
  expect(results.map((result) => 'reason' in result && result.reason === refusal)).toEqual([true, true, false]);
});
