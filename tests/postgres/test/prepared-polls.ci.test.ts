import { createRequire } from 'node:module';
import pg from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { newCluster, start, useDatabases } from '../../../packages/client/test/databases.testkit.ts';

const oldPg: typeof pg = createRequire(import.meta.url)('pg-8-11');
const newDatabase = useDatabases();

it.each([
  ['pg 8.11', oldPg, {}, true],
  ['binary results', pg, { binary: true }, true],
  ['type parsers that replace every value', pg, { types: { getTypeParser: () => () => 'replaced' } }, true],
  ['pg’s pipeline mode', pg, { pipeline: true }, false],
])('with %s, the relay publishes events, and prepares its poll if it can', async (_, driver, config, isPrepared) => {
  const { url } = await newDatabase();
  const pool = new driver.Pool({ connectionString: url, max: 1, ...config });
  onTestFinished(() => pool.end());
  const kafka = newCluster();
  const { sendonce, warnings } = await start(pool, { kafka });
  for (const value of '123') {
    await sendonce.publish({ topic: 'orders', key: 'k', value });
    await sendonce.idle();
  }
  expect([kafka.records('orders').map(({ value }) => String(value)), warnings]).toEqual([[...'123'], []]);
  await vi.waitFor(
    async () => {
      const { rowCount } = await pool.query("SELECT FROM pg_prepared_statements WHERE statement LIKE '%AS packed%'");
      expect(rowCount! > 0).toBe(isPrepared);
    },
    { timeout: 30_000 },
  );
});
