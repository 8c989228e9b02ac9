import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import type pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createOutbox } from '../src/index.ts';
import { migrations } from '../src/postgres/migrations.ts';
import { tableNames } from '../src/postgres/names.ts';
import { begin, inTransaction, newTable, numbers, openPool, setUp } from './setup.testkit.ts';

let service: PostgresService;
let pool: pg.Pool;

beforeAll(async () => {
  service = await startPostgres();
  pool = openPool(service.url);
});

afterAll(async () => {
  await pool.end();
  await service.close();
});

const record = (value: string) => ({ topic: 'a', key: 'k', value });
const immediate = 'SET CONSTRAINTS ALL IMMEDIATE';

async function createVersion1(): Promise<string> {
  const table = newTable();
  await pool.query(`DO $$ BEGIN ${migrations[0]!(tableNames(table))} END $$;
    CREATE TABLE ${table}_versions (version integer PRIMARY KEY, applied_at timestamptz); INSERT INTO ${table}_versions VALUES (1)`);
  return table;
}

async function numberedValues(table: string): Promise<string[]> {
  const { rows } = await pool.query(`SELECT value FROM ${table} WHERE id > 0 ORDER BY id`);
  return rows.map(({ value }) => String(value));
}

it.each(['version 1', 'version 2', 'an upgrade during the transaction'])(
  'O3: numbers rows at commit and in call order, whatever else their transaction does, with %s',
  async (schema) => {
    const { random } = createSimulatedRuntime({ seed: 1 });
    const below = (count: number): number => Math.floor(random() * count);
    for (let round = 0; round < 15; round++) {
      const table = await createVersion1();
      const outbox = createOutbox({ pool, table });
      if (schema === 'version 2') await outbox.ensureSchema();
      const others: string[] = [];
      let own: string[] = [];
      await inTransaction(pool, async (client) => {
        let saved: string[] = [];
        const add = (values: string[]) => outbox.add(client, values.map(record)).then(() => own.push(...values));
        const steps: ((name: string) => Promise<unknown>)[] = [
          (name) => add([name]),
          (name) => add(numbers(3).map((n) => `${name}.${n}`)),
          (name) => inTransaction(pool, (other) => outbox.add(other, record(name))).then(() => others.push(name)),
          () => client.query(immediate),
          () => client.query('RESET ALL'),
          () => client.query(`SELECT nextval(pg_get_serial_sequence('${table}', 'id')) FROM generate_series(1, 600)`),
          () => client.query(`DELETE FROM ${table} WHERE value = $1`, [Buffer.from(own.shift() ?? '')]),
          async () => {
            saved = [...own];
            await client.query('SAVEPOINT one');
          },
          async () => {
            own = [...saved];
            await client.query('ROLLBACK TO one');
          },
        ];
        await client.query('SAVEPOINT one');
        for (const name of numbers(24)) {
          if (name === '12' && schema.includes('upgrade')) await outbox.ensureSchema();
          await steps[below(2) === 0 ? below(5) : below(steps.length)]!(name);
        }
      });
      expect([round, await numberedValues(table)]).toEqual([round, [...others, ...own]]);
    }
  },
);

it('updates each row of a large transaction once, also beside another outbox', async () => {
  const [one, other] = [await setUp(pool), await setUp(pool)];
  const client = await begin(pool);
  for (const { outbox } of [one, other, one, other]) await outbox.add(client, numbers(50).map(record));
  await client.query(`${immediate}; ${immediate}`);
  const { rows } = await client.query(
    `SELECT pg_stat_get_xact_tuples_updated('${one.table}'::regclass)::int AS updates`,
  );
  await client.query('COMMIT');
  expect(rows).toEqual([{ updates: 101 }]);
  for (const { table } of [one, other]) expect(await numberedValues(table)).toEqual([...numbers(50), ...numbers(50)]);
});

it('works with version 1 for a role that may not migrate', async () => {
  const table = await createVersion1();
  await pool.query(
    `CREATE ROLE ${table}; GRANT SELECT ON ${table}_versions TO ${table}; GRANT INSERT ON ${table} TO ${table}`,
  );
  const limited = openPool(service.url, { options: `-c role=${table}` });
  onTestFinished(() => limited.end());
  const { outbox, commit } = await setUp(limited, {}, { table });
  await commit(record('1'), record('2'));
  expect(await outbox.inspectSchema()).toMatchObject({ version: 1, requiredVersion: 1, missing: [] });
  expect(await numberedValues(table)).toEqual(['1', '2']);
});
