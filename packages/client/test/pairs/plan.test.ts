import { expect, it } from 'vitest';
import { dimensions, exercises, isAllowed, names } from './dimensions.ts';
import { planWaves } from './events.ts';
import { deployCases, pairCases, quickCases } from './plan.ts';

const seed = Number(process.env.PROPERTY_SEED ?? 1);
const cases = pairCases(seed);

it('the plan has a row for every allowed pair of values, and for no other', () => {
  const choices = names.flatMap((name) => dimensions[name].map((value) => ({ name, value })));
  const pairs = choices.flatMap((a) => choices.filter((b) => a.name < b.name).map((b) => ({ a, b })));
  const allowed = pairs.filter(({ a, b }) => isAllowed({ [a.name]: a.value, [b.name]: b.value }));
  const planned = pairs.filter(({ a, b }) =>
    cases.some(
      ({ before }) => before[a.name] === a.value && before[b.name] === b.value && exercises(before, a.name, b.name),
    ),
  );
  expect(planned).toEqual(allowed);
  // An exclusion that is too wide would otherwise shrink the plan unnoticed.
  expect([pairs.length, allowed.length]).toEqual([2_251, 2_207]);
});

it('a row whose calls stop the sharing of transactions counts for no other pair with shared transactions', () => {
  const row = { delivery: 'shared', call: true, write: 'joined' } as const;
  expect(exercises(row, 'delivery', 'call')).toBe(true);
  expect(exercises(row, 'delivery', 'write')).toBe(false);
  expect(exercises({ ...row, call: false }, 'delivery', 'write')).toBe(true);
});

it('every row is complete and allowed', () => {
  const rows = [...cases, ...deployCases(seed), ...quickCases].flatMap(({ before, after }) => [before, after]);
  expect(rows.filter((row) => !isAllowed(row) || names.some((name) => row[name] === undefined))).toEqual([]);
});

it('the seed alone decides the rows and their events', () => {
  const first = cases[0]!;
  expect(pairCases(seed)).toEqual(cases);
  expect(pairCases(seed + 1)[0]!.before).not.toEqual(first.before);
  expect(planWaves(first)).toEqual(planWaves(first));
  expect(planWaves({ ...first, seed: first.seed + 1 })).not.toEqual(planWaves(first));
});

it.each(['delivery', 'failure'] as const)('the rows that CI runs have each value of %s', (name) => {
  expect(new Set(quickCases.map(({ before }) => before[name]))).toEqual(new Set<unknown>(dimensions[name]));
});
