import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { statementsOf } from './transaction-control.ts';

const kindsOf = (sql: string) => statementsOf(sql).map(({ control }) => control?.kind ?? 'ordinary');

const ordinary = [
  "SELECT 'a''; COMMIT; '",
  String.raw`SELECT 'a\'`,
  String.raw`SELECT e'a\'; COMMIT; \\'`,
  "SELECT E'a'\n'\\'; COMMIT; '",
  'SELECT 1 AS "a""; COMMIT; "',
  'SELECT $$; COMMIT; $$, $é$ $$; END; $é$',
  'SELECT $1, a$b$ FROM c',
  'SELECT CASE WHEN true THEN 1 END',
  'CREATE RULE a AS ON INSERT TO b DO (SELECT 1; SELECT 2)',
  'CREATE OR REPLACE FUNCTION a() RETURNS int BEGIN ATOMIC SELECT 1; SELECT CASE WHEN true THEN 1 END; END',
  'CREATE PROCEDURE a() BEGIN ATOMIC END',
  'SELECT begin atomic FROM a',
  'ROLLBACK TO a',
  'ROLLBACK WORK TO SAVEPOINT a',
  'PREPARE transaction AS SELECT 1',
  "SET TRANSACTION SNAPSHOT 'a'",
  'BEGIN nonsense',
  'CLOSE allotments',
];

const control = {
  'BEGIN TRANSACTION': 'begin',
  'START TRANSACTION READ ONLY , DEFERRABLE': 'begin',
  'SET LOCAL TRANSACTION READ WRITE': 'set',
  'END TRANSACTION AND CHAIN': 'commit',
  'ABORT WORK AND NO CHAIN': 'rollback',
  'PREPARE TRANSACTION $$a$$': 'unsupported',
  "COMMIT PREPARED 'a'": 'unsupported',
};

describe('statementsOf', () => {
  it.each(ordinary)('%j is one ordinary statement', (sql) => {
    expect(statementsOf(`${sql};COMMIT`).map(({ savepoint, ...rest }) => rest)).toEqual([
      { sql, control: null },
      { sql: 'COMMIT', control: { kind: 'commit', chain: false } },
    ]);
  });

  it.each([
    ['SAVEPOINT Sp1', 'savepoint', 'sp1'],
    ['savepoint "Sp ""1" -- comment', 'savepoint', 'Sp "1'],
    ['RELEASE savepoint', 'release', 'savepoint'],
    ['/* a */ RELEASE SAVEPOINT Äb;', 'release', 'Äb'],
    ['ROLLBACK TO a', 'rollback to', 'a'],
    ['ROLLBACK TRANSACTION TO SAVEPOINT "a"', 'rollback to', 'a'],
    ['ROLLBACK TO U&"a"', 'rollback to', null],
    ['ROLLBACK TO ?', 'rollback to', null],
  ])('reads the savepoint of %j', (sql, action, name) => {
    expect(statementsOf(sql).map(({ savepoint }) => savepoint)).toEqual([{ action, name }]);
  });

  it.each(['ROLLBACK', 'ROLLBACK AND CHAIN', 'SELECT savepoint a;'])('finds no savepoint in %j', (sql) => {
    expect(statementsOf(sql).map(({ savepoint }) => savepoint)).toEqual([undefined]);
  });

  it('finds transaction control in any letter case, between any comments and other statements', async () => {
    const gap = fc.constantFrom(' ', '\r\n\t', "/* ; /* COMMIT */ ' */", "-- ; END '\n");
    const spelled = fc
      .tuple(fc.constantFrom(...Object.entries(control)), gap, fc.boolean())
      .map(([[sql, kind], space, lower]) => [(lower ? sql.toLowerCase() : sql).replaceAll(' ', space), kind]);
    const statement = fc.oneof(
      spelled,
      fc.constantFrom(...ordinary).map((sql) => [sql, 'ordinary']),
    );
    await fc.assert(
      fc.property(fc.array(statement), gap, (statements, space) => {
        const sql = space + statements.map(([text]) => text).join(`${space};${space}`);
        expect(kindsOf(sql)).toEqual(statements.map(([, kind]) => kind));
      }),
      { seed: 1, numRuns: 300 },
    );
  });

  it.each(["SELECT '; COMMIT", 'SELECT /*; COMMIT', 'SELECT $a$; COMMIT'])(
    'leaves unterminated %j to the server',
    (sql) => {
      expect(kindsOf(sql)).toEqual(['ordinary']);
    },
  );
});
