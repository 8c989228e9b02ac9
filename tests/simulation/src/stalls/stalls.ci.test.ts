/**
 * One client publishes and consumes under each lasting fault of `faults.ts`. Its `health().reasons` must explain every stall (rule H1), and
 * delivery must resume within a minute. `PROPERTY_SEED` chooses other seeds.
 */
import { PGlite } from '@electric-sql/pglite';
import { afterAll, expect, test } from 'vitest';
import { faults } from './faults.ts';
import { runStallSeed } from './run-seed.ts';

const db = new PGlite();
afterAll(() => db.close());

const firstSeed = 1_000 * Number(process.env.PROPERTY_SEED ?? 1);
const cases = Object.keys(faults).map((name, index) => [name, firstSeed + index] as const);

test.each(cases)(
  'H1: with %s, health names each stalled topic and the cause, and delivery resumes afterwards',
  async (name, seed) => {
    expect((await runStallSeed({ seed, fault: faults[name], db: undefined })).violations).toEqual([]);
  },
  60_000,
);

test.each([
  'too few in-sync replicas',
  'too few in-sync replicas in every partition',
  'lost responses',
  'a clock that is ahead',
  'a deleted topic',
  'killed brokers',
])(
  'H1: with %s, health names each topic whose events wait in the outbox, and they are sent afterwards',
  async (name) => {
    expect(await runStallSeed({ seed: firstSeed, fault: faults[name], db })).toEqual({
      violations: [],
      hasStalled: true,
    });
  },
  120_000,
);

test.each([
  ['without an outbox', undefined],
  ['with an outbox', db],
])(
  'a healthy client whose handlers fall behind gives no reason, %s',
  async (_, database) => {
    for (let seed = firstSeed; seed < firstSeed + 3; seed++)
      expect(await runStallSeed({ seed, fault: null, db: database })).toEqual({ violations: [], hasStalled: false });
  },
  120_000,
);
