import { expect, it } from 'vitest';
import { footprintOf } from './footprint.ts';

const of = (sql: string, values: unknown[] = []) => footprintOf([sql], values);

it.each([
  [
    'SELECT count(*), coalesce(a, 0)::numeric(9, 2) FROM "Stock" s JOIN shop.lines l ON (s.id = l.id)',
    ['Stock', 'lines'],
  ],
  ["/* update */ select 'delete from x' from a, b where id in (1, 2)", ['a', 'b']],
  ["SELECT set_config('app.tenant', $1, true)", []],
  ['SET LOCAL ROLE tenant', []],
  ['SAVEPOINT sp1', []],
])('%s is a read', (sql, names) => {
  expect(of(sql)).toMatchObject({ isWork: false, names, reads: names, locks: [] });
});

it.each([
  ['SELECT n FROM stock WHERE id = $1 FOR NO KEY UPDATE OF stock SKIP LOCKED', ['stock']],
  ['select n from only "public"."stock" for share', ['stock']],
  ['UPDATE stock SET n = 1, m = 2 WHERE id = 1', ['stock']],
  ['DELETE FROM stock', ['stock']],
  ['INSERT INTO stock (id, n) VALUES (1, 2) ON CONFLICT (id) DO UPDATE SET n = 3', ['stock']],
  ['WITH moved AS (DELETE FROM a RETURNING *) SELECT * FROM moved', ['a', 'moved']],
  ['LOCK TABLE a, b IN SHARE MODE', ['a', 'b']],
  ['SELECT reserve($1)', ['reserve']],
  ['CALL reserve($1)', ['reserve']],
  ['SELECT pg_advisory_xact_lock(1)', ['an advisory lock']],
  ['INSERT INTO stock (id) VALUES (gen_random_uuid())', []],
  ['WITH added AS (INSERT INTO a VALUES (1)) SELECT 1', []],
  ['SET search_path = a', []],
  ['SET CONSTRAINTS ALL DEFERRED', []],
  ['NOTIFY orders', []],
])('%s is work', (sql, locks) => {
  expect(of(sql)).toMatchObject({ isWork: true, locks });
});

it('an INSERT reads its sources, but not its table', () => {
  expect(of('INSERT INTO a SELECT * FROM b')).toMatchObject({ names: ['a', 'b'], reads: ['b'] });
});

it.each([
  ['SET LOCAL App."Tenant" = 1', [], [['app.tenant', true]]],
  ['set local time zone 2', [], [['timezone', true]]],
  ['SET SESSION ROLE a', [], [['role', false]]],
  ['RESET app.tenant', [], [['app.tenant', false]]],
  ['SET LOCAL SESSION AUTHORIZATION a', [], [[null, true]]],
  ["SELECT pg_catalog.set_config('a.b', concat($1, ','), TRUE)", [], [['a.b', true]]],
  ['SELECT set_config($1::text, $2, $3)', ['a.b', 'c', false], [['a.b', false]]],
  ['SELECT set_config(key, value, true) FROM json_each_text($1)', ['{}'], [[null, true]]],
])('%s sets what it names', (sql, values, expected) => {
  expect(of(sql, values).settings.map(({ name, isLocal }) => [name, isLocal])).toEqual(expected);
});

it.each([
  ['SELECT pg_try_advisory_lock_shared(hashtext($1))', 'lock'],
  ['SELECT pg_catalog.pg_advisory_unlock(1, 2)', 'unlock'],
  ['SELECT pg_advisory_unlock_all()', 'unlock all'],
  ['SELECT pg_try_advisory_xact_lock(1)', null],
  ["SELECT 'pg_advisory_lock(1)'", null],
])('%s is, for the session, %s', (sql, expected) => {
  expect(of(sql).sessionLock).toBe(expected);
});
