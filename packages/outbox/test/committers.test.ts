/** The relay's cursor beside a transaction that has taken an ID, which takes a second session. CI does not retry these tests. */
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { patientTable, startSteppedRelay, testPool } from './races.testkit.ts';
import { begin, setUp } from './setup.testkit.ts';

let service: PostgresService;
beforeAll(async () => {
  service = await startPostgres();
});
afterAll(() => service.close());

it.for([
  ['has a transaction ID', () => 'SELECT pg_current_xact_id()'],
  ['has only locked the table', (table: string) => `LOCK ${table} IN ROW EXCLUSIVE MODE`],
] as const)('O2: the cursor waits for a slow commit that %s, and for no other', { retry: 0 }, async ([, first]) => {
  const pool = testPool(service.url);
  const { table, commit, producer, sent } = await setUp(pool);
  const relay = await startSteppedRelay(patientTable(pool, table), await producer());
  await commit({ topic: 'a', value: 'first' });
  await begin(pool, `BEGIN; SELECT pg_current_xact_id(); INSERT INTO ${table} (topic) VALUES ('not yet committing')`);
  const slow = await begin(pool, `BEGIN; ${first(table)}`);
  const { rows } = await slow.query(`SELECT nextval('${table}_commit_seq') AS id`);
  await commit({ topic: 'a', value: 'quick' });
  await relay.catchUp();
  await slow.query(`INSERT INTO ${table} (id, topic, value) VALUES (${rows[0].id}, 'a', 'slow'); COMMIT`);
  await relay.catchUp();
  expect([sent, relay.doneUpTo()]).toEqual([['first', 'quick', 'slow'], 3]);
});
