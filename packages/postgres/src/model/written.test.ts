import { expect, it } from 'vitest';
import { statementsOf } from '../session/transaction-control.ts';
import { writeIn } from './written.ts';

it.each([
  ["insert into a values ('secret')", 'insert into a'],
  ['/* app */ UPDATE\n "my schema"."b" SET x = 1', 'UPDATE "my schema"."b"'],
  ['SELECT 1; -- then\nDELETE FROM ONLY c', 'DELETE FROM ONLY c'],
  ['WITH gone AS ( DELETE FROM d RETURNING *) SELECT 1', 'DELETE FROM d'],
  ['WITH x AS (SELECT 1) MERGE INTO e USING x', 'MERGE INTO e'],
  ['COPY f (id) FROM STDIN', 'COPY f'],
  ['CALL book(1)', 'CALL book'],
  ['TRUNCATE TABLE g', 'TRUNCATE TABLE g'],
  ['/* a /* nested */ comment */ DELETE FROM h', 'DELETE FROM h'],
  ['WITH x AS (SELECT $é$(delete from a$é$) TABLE x', null],
  ['COPY f TO STDOUT', null],
  ["WITH x AS (SELECT '(delete from a', $$(update b$$ FOR UPDATE OF c) TABLE x -- ) update d", null],
  ['SELECT * FROM a FOR UPDATE', null],
  ['EXPLAIN UPDATE a SET x = 1', null],
  ['BEGIN; SET LOCAL x.y = 1; CREATE TEMP TABLE t (); COMMIT', null],
])('the write in %j is %j', (sql, write) => {
  expect(writeIn(statementsOf(sql))).toBe(write);
});
