import { hash } from 'node:crypto';
import { expect, it } from 'vitest';
import { migrations } from './migrations.ts';
import { tableNames } from './names.ts';

it('never changes a released migration: add one instead, and pin it here', () => {
  expect(migrations.map((sql) => hash('sha256', sql(tableNames())))).toEqual([
    '6160bbcf0c8833bd50f103fe46cdce63380c28879dacf18fa0ce79a00824c555',
    'd55b5736fa7465e0e8dbb28e82c7c93f13ee18d916dc3953992ef4d4628f3662',
  ]);
});
