import { expect, test } from 'vitest';
import { insertedTable, mayUndoInserts } from './plain-statements.ts';

test.for<[string, boolean]>([
  ["INSERT INTO a VALUES ('; DELETE FROM a') -- ; DELETE FROM a", false],
  ['INSERT INTO a VALUES ($body$; DELETE FROM a$body$)', false],
  ["INSERT INTO a VALUES ($$'$$); DELETE FROM a WHERE b = ''", true],
  ["SELECT 1 /* /* */ ' */; DELETE FROM a WHERE b = ''", true],
  ["SELECT 'a\\''; DELETE FROM a", true],
  ['SELECT purge /* all */ ()', true],
])('whether %j may undo an INSERT is %s', ([sql, mayUndo]) => {
  expect(mayUndoInserts(sql)).toBe(mayUndo);
});

test('the table of an INSERT is spelt as in the statement', () => {
  expect(insertedTable('/* app */ INSERT INTO\n"My  schema".t1(a) VALUES ($$do update$$)')).toBe('"My  schema".t1');
});
