import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { generationTables, lockOf, nextStep, phaseOf, spareTable, tablesInUse } from './generations.ts';

const epochs = fc.integer({ min: 0, max: 100_000 });

describe('D8: the Postgres store expires idempotency keys by reusing three tables in a six-step cycle', () => {
  it('at each step, consumers write to one or two tables, and use one other table only for reading', () => {
    expect([0, 1, 2, 3, 4, 5, 6].map(tablesInUse)).toEqual([
      { written: [0], read: 2 },
      { written: [0, 1], read: 2 },
      { written: [1], read: 0 },
      { written: [1, 2], read: 0 },
      { written: [2], read: 1 },
      { written: [2, 0], read: 1 },
      { written: [0], read: 2 },
    ]);
  });

  it('consumers that are one step apart write to a common table, whose unique index detects duplicates between them', async () => {
    await fc.assert(
      fc.property(epochs, (epoch) => {
        const now = tablesInUse(epoch).written;
        const next = tablesInUse(epoch + 1).written;
        expect(now.filter((table) => next.includes(table))).not.toEqual([]);
      }),
    );
  });

  it('steps n and n + 2 use the same lock, while consecutive steps use different locks', async () => {
    await fc.assert(
      fc.property(epochs, (epoch) => {
        expect(lockOf(epoch + 2)).toBe(lockOf(epoch));
        expect(lockOf(epoch + 1)).not.toBe(lockOf(epoch));
      }),
    );
  });

  it('consumers keep checking a step’s newest table for duplicates during the next three steps', async () => {
    await fc.assert(
      fc.property(epochs, (epoch) => {
        const newest = tablesInUse(epoch).written.at(-1)!;
        for (let later = epoch; later <= epoch + 3; later++) {
          const { written, read } = tablesInUse(later);
          expect([...written, read]).toContain(newest);
        }
      }),
    );
  });

  it('the store empties only the table that is unused at the current step and written to at the next', async () => {
    await fc.assert(
      fc.property(epochs, (half) => {
        const epoch = 2 * half;
        const { written, read } = tablesInUse(epoch);
        const spare = spareTable(epoch);
        expect([...written, read].toSorted()).toEqual(
          Array.from({ length: generationTables }, (_, table) => table).filter((table) => table !== spare),
        );
        expect(tablesInUse(epoch + 1).written).toContain(spare);
      }),
    );
  });

  it('steps that are a whole number of cycles apart use the same tables', async () => {
    await fc.assert(
      fc.property(epochs, (epoch) => {
        expect(tablesInUse(phaseOf(epoch))).toEqual(tablesInUse(epoch));
      }),
    );
  });

  it('the store starts writing to the next table only when that table is empty and retentionMs has passed', () => {
    const state = { epoch: 4, spareDirty: false, ageMs: 999, retentionMs: 1000 };
    expect(nextStep(state)).toBe('none');
    expect(nextStep({ ...state, ageMs: 1000 })).toBe('begin-overlap');
    expect(nextStep({ ...state, ageMs: 1000, spareDirty: true })).toBe('clear');
    expect(nextStep({ ...state, spareDirty: true })).toBe('clear');
    expect(nextStep({ ...state, epoch: 5 })).toBe('advance');
  });
});
