import { expect, test } from 'vitest';
import { conformanceCases, selectConformanceCases } from './index.ts';

test('T5: every conformance case has a unique name that begins with the IDs of its rules', () => {
  expect(new Set(conformanceCases.map(({ name }) => name)).size).toBe(conformanceCases.length);
  for (const { name, rules } of conformanceCases) {
    expect(rules.length).toBeGreaterThan(0);
    expect(name.startsWith(`${rules.join(', ')}: `)).toBe(true);
  }
});

test('T5: selectConformanceCases marks a case as not applicable if the test environment lacks capabilities for it, and lists the missing capabilities', () => {
  const none = selectConformanceCases([]);
  expect(none.applicable.length + none.notApplicable.length).toBe(conformanceCases.length);
  for (const { lacks } of none.notApplicable) expect(lacks.length).toBeGreaterThan(0);
  const everything = selectConformanceCases(conformanceCases.flatMap(({ needs }) => needs));
  expect(everything.applicable).toEqual(conformanceCases);
  expect(everything.notApplicable).toEqual([]);
});
