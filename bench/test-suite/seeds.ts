/**
 * How long a reset takes with many seed rows, as a ratio to one without them:
 *
 *   npm run seeds -w bench [-- --rows 100000 --tests 21 --rewrites 3]
 *
 * Half of the rows refer to the other half, through a foreign key without an index, as Prisma and Drizzle create it. Both beds share a
 * server and take turns, so whatever slows the machine slows both alike.
 */
import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import { PGlite } from '@electric-sql/pglite';
import { createTestBed, type TestBed } from '@sendonce/testing';
import { countsOf, quantile } from '../outbox/measuring.ts';
import { tableHead, tableRow } from '../side-by-side/turns.ts';

const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: '100000' },
    tests: { type: 'string', default: '21' },
    rewrites: { type: 'string', default: '3' },
  },
});
const { rows, tests, rewrites } = countsOf(values, ['rows', 'tests', 'rewrites']);

interface Queryable {
  query(sql: string): Promise<{ readonly rows: readonly unknown[] }>;
}

const order = 'INSERT INTO orders DEFAULT VALUES';
const cases = [
  { name: 'writes another table', sql: order, hasClient: false, turns: tests },
  { name: 'also has a client', sql: order, hasClient: true, turns: tests },
  { name: 'inserts among the seeds', sql: 'INSERT INTO cities VALUES (0)', hasClient: false, turns: tests },
  { name: 'updates a seed row', sql: "UPDATE cities SET name = '' WHERE id = 1", hasClient: false, turns: rewrites },
];

/** The result runs one test, and returns the milliseconds of the reset after it. */
async function seeded(bed: TestBed<Queryable>, pairs: number) {
  const postgres = await bed.database();
  for (const sql of [
    'CREATE TABLE cities (id int PRIMARY KEY, name text)',
    'CREATE TABLE postcodes (code text PRIMARY KEY, city int REFERENCES cities)',
    'CREATE TABLE orders (id serial PRIMARY KEY, postcode text REFERENCES postcodes)',
    `INSERT INTO cities SELECT n, 'city ' || n FROM generate_series(1, ${pairs}) n`,
    'INSERT INTO postcodes SELECT id::text, id FROM cities',
  ])
    await postgres.query(sql);
  await bed.reset();
  return async ({ sql, hasClient }: (typeof cases)[number]): Promise<number> => {
    if (hasClient) await bed.client({ postgres: postgres as PGlite, logger: () => {} });
    await postgres.query(sql);
    const startMs = performance.now();
    await bed.reset();
    const resetMs = performance.now() - startMs;
    const left = await postgres.query("SELECT count(*)::int FROM cities WHERE name IS DISTINCT FROM ''");
    assert.deepEqual(left.rows, [{ count: pairs }]);
    return resetMs;
  };
}

const server = createTestBed();
const { url } = await server.database();
const places = { Postgres: () => createTestBed({ postgres: url }), PGlite: () => createTestBed({ postgres: PGlite }) };

console.log(tableHead(['Median ms of a reset after a test that', 'No seed rows', `${rows} seed rows`, 'Ratio']));
for (const [place, createBed] of Object.entries(places)) {
  const beds = [createBed(), createBed()] as const;
  const subjects = [await seeded(beds[0], 0), await seeded(beds[1], Math.ceil(rows / 2))];
  for (const each of cases) {
    const times: number[][] = [[], []];
    for (let turn = 0; turn < each.turns; turn++)
      for (const index of turn % 2 === 0 ? [0, 1] : [1, 0]) times[index]!.push(await subjects[index]!(each));
    const [empty, full] = times.map((all) => quantile(all, 0.5)) as [number, number];
    console.log(tableRow([`${each.name}, on ${place}`, empty.toFixed(0), full.toFixed(0), (full / empty).toFixed(2)]));
  }
  for (const bed of beds) await bed.close();
}
await server.close();
