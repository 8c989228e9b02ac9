import { hash } from 'node:crypto';
import { expect, it } from 'vitest';
import { createHomeSql } from './home-table.ts';
import { migrations } from './migrations.ts';
import { tableNames } from './names.ts';
import { createProducersSql } from './producer-table.ts';

it('never changes a released migration: add one instead, and pin it here', () => {
  expect(migrations.map((sql) => hash('sha256', sql(tableNames())))).toEqual([
    '6160bbcf0c8833bd50f103fe46cdce63380c28879dacf18fa0ce79a00824c555',
    '67519004593d79e3c67249bc646f04402f531a0f461a43d6b82aea2e81981005',
    '7f627040122f6cc25fe0a8668bdef61ef469072f00e07f249e3b8df85a83c0ef',
    'e3691c3bdb6421ff8109dca4481af3c28f0c642b91d5b5eea9beb65f680a98f7',
  ]);
});

it.each([
  [6, createHomeSql, 'dbad5ea8b9f1186a5ce2e26b1005581d01db669d7389f466ee5a8caf92a7f684'],
  [7, createProducersSql, 'b1419e6a3fd7b77b66b66ebce0ccf705aef1f26ab3701ae8b97397dd3db72025'],
])('migration %i, whose table stands for its number, is never edited either', (_, sql, sha256) => {
  expect(hash('sha256', sql(tableNames()))).toBe(sha256);
});
