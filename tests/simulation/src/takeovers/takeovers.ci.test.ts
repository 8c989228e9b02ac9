import { PGlite } from '@electric-sql/pglite';
import { afterAll, expect, test } from 'vitest';
import { runTakeovers, type TableFate } from './run-seed.ts';

const count = Number(process.env.PROPERTY_RUNS ?? 6);
const db = new PGlite();
afterAll(() => db.close());

async function runSeeds(fate: TableFate) {
  const all = { violations: [] as string[], staleKeys: [] as string[], fenced: 0 };
  for (let seed = 0; seed < count; seed++) {
    const { violations, staleKeys, fenced } = await runTakeovers(db, seed, fate);
    all.violations.push(...violations.map((text) => `seed ${seed}: ${text}`));
    all.staleKeys.push(...staleKeys.map((text) => `seed ${seed}: ${text}`));
    all.fenced += fenced;
  }
  return all;
}

test('O7: however late a former relay’s requests arrive, each key’s latest event is last', async () => {
  const { violations, staleKeys, fenced } = await runSeeds('kept');
  expect([violations, staleKeys]).toEqual([[], []]);
  expect(fenced).toBeGreaterThan(0);
}, 600_000);

test('O2: no event is lost if older epochs are restored', async () => {
  expect((await runSeeds('restored')).violations).toEqual([]);
}, 600_000);

test('without the table of producer IDs, no event is lost, but old copies are stored last', async () => {
  const { violations, staleKeys } = await runSeeds('missing');
  expect(violations).toEqual([]);
  expect(staleKeys).not.toEqual([]);
}, 600_000);
