import { hash } from 'node:crypto';
import { expect, it } from 'vitest';
import { migrations } from './migrations.ts';
import { tableNames } from './names.ts';

it('never changes a released migration: add one instead, and pin it here', () => {
  expect(migrations.map((sql) => hash('sha256', sql(tableNames())))).toEqual([
    '355e2260775b445b2bd779467a43c6ebb06b09857e5f8c587ad4df371431929d',
  ]);
});
