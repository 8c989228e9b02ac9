import { hash } from 'node:crypto';
import { expect, it } from 'vitest';
import { migrations } from './migrations.ts';
import { tableNames } from './names.ts';

it('never changes a released migration: add one instead, and pin it here', () => {
  expect(migrations.map((sql) => hash('sha256', sql(tableNames())))).toEqual([
    'a4434b13d3437809aa86087a3bc3a0abf853779eb263955006711be3cc50869d',
  ]);
});
