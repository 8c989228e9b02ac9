import type pg from 'pg';
import { onTestFinished } from 'vitest';
import { beforeAllIds, type ReadRequest } from '../src/model/rows.ts';
import type { MoveLimits } from '../src/postgres/delayed-rows.ts';
import { tableNames } from '../src/postgres/names.ts';
import { poolDatabase } from '../src/postgres/run-statements.ts';
import { OutboxTable } from '../src/postgres/table.ts';
import { openPool } from './setup.testkit.ts';

/** A pool of one connection that ends with the test, so that the test's own queries see the session that polls. */
export function singlePool(url: string, config: pg.PoolConfig = {}): pg.Pool {
  const pool = openPool(url, { max: 1, ...config });
  onTestFinished(() => pool.end());
  return pool;
}

const usualPoll: ReadRequest = {
  afterId: beforeAllIds,
  maxRows: 100,
  maxBytes: 1_000_000,
  exceptRows: [],
  exceptTopics: [],
  exceptKeys: [],
  onlyKey: null,
  onlyQuietKeys: false,
};

/** Takes an outbox's lease, and polls as a relay does, but only when the test asks. The first poll has been made. */
export async function startPolling(pool: pg.Pool, name: string) {
  const table = new OutboxTable(poolDatabase(pool), tableNames(name));
  const lease = () => table.lease('holder', 600_000);
  const read = (request: Partial<ReadRequest> = {}, move: MoveLimits | null = null) =>
    table.read('holder', { ...usualPoll, ...request }, move);
  /** Resolves to the values of the rows. */
  const poll = async (request?: Partial<ReadRequest>) =>
    (await read(request))!.rows.map((row) => String(row.record().value));
  await lease();
  await poll();
  return { table, lease, read, poll };
}

/** How often the session has run each prepared poll with its kept plan, and how often with a new one. */
export async function plansOf(pool: pg.Pool): Promise<{ kept: number; made: number }[]> {
  const { rows } = await pool.query(`/*NO LOAD BALANCE*/ SELECT generic_plans::int AS kept, custom_plans::int AS made
    FROM pg_catalog.pg_prepared_statements WHERE statement LIKE '%AS packed%' ORDER BY prepare_time`);
  return rows;
}
