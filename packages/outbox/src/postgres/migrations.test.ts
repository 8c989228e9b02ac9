import { hash } from 'node:crypto';
import { expect, it } from 'vitest';
import { migrations } from './migrations.ts';
import { tableNames } from './names.ts';

it('never changes a released migration: add one instead, and pin it here', () => {
  expect(migrations.map((sql) => hash('sha256', sql(tableNames())))).toEqual([
    'f53d94a280441940c8e65b80e3eebed1e1d5610d8c4eb6874a502ad8364f7aed',
  ]);
});
