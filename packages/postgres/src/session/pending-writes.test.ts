import { expect, it } from 'vitest';
import { namesWatchedTable, PendingWrites, type Writer, watchTable } from './pending-writes.ts';

const writerOf = (name: string): Writer<string> => ({
  statementFor: (items, isLast) => ({
    sql: `${name} ${isLast ? 'last' : 'early'}`,
    values: items,
    explain: () => name,
  }),
});
const [a, b] = [writerOf('a'), writerOf('b')];
const taken = (writes: PendingWrites, isCommit = true): string[] =>
  writes.take(isCommit).map(({ sql, values, explain }) => `${sql} ${values!.join('')} ${explain(null)}`);

function after(...steps: string[]): PendingWrites {
  const writes = new PendingWrites();
  for (const step of steps) {
    const [, action, name] = /^(savepoint|release|rollback to) (.*)/.exec(step) ?? [];
    if (action !== undefined) expect(writes.follow(action as 'release', name!)).toBe(true);
    else if (step === 'write') writes.take(false);
    else writes.add(a, [step], 1);
  }
  return writes;
}

it('gives each writer its rows in order, once', () => {
  const writes = after('1');
  writes.add(b, ['2', '3'], 1);
  writes.add(a, ['4', '5'], 1);
  expect([taken(writes), taken(writes)]).toEqual([['a last 145 a', 'b last 23 b'], []]);
  expect(taken(after('1'), false)).toEqual(['a early 1 a']);
});

it.each([
  [['1', 'savepoint x', '2', 'rollback to x', '3', 'rollback to x', '4'], 'a last 14 a'],
  [['savepoint x', '1', 'savepoint x', '2', 'release x', '3', 'rollback to x', '4'], 'a last 4 a'],
  [['savepoint x', '1', 'savepoint x', '2', 'rollback to x'], 'a last 1 a'],
  [['1', 'write', '2'], 'a early 2 a'],
  [['1', 'savepoint x', '2', 'write', 'rollback to x', '3'], 'a last 13 a'],
  [['1', 'write', 'savepoint x', 'rollback to x', '2'], 'a early 2 a'],
  [['1', `savepoint ${'é'.repeat(32)}a`, '2', `rollback to ${'é'.repeat(31)}`], 'a last 1 a'],
])('O1: follows %j', (steps, expected) => {
  expect(taken(after(...steps))).toEqual([expected]);
});

it.each([
  [[]],
  [['savepoint x', 'savepoint y', 'release x']],
  [['savepoint x', 'savepoint y', 'rollback to x']],
  [['savepoint x', 'savepoint y', 'release y']],
])('knows no savepoint y after %j', (steps) => {
  expect([after(...steps).follow('rollback to', 'y'), after(...steps).follow('savepoint', null)]).toEqual([
    false,
    false,
  ]);
});

it('is full above a megabyte, until that is written', () => {
  const writes = new PendingWrites();
  const states = [[writes.isUsed, writes.isFull]];
  for (const step of [() => writes.add(a, [], 2 ** 20), () => writes.add(a, [], 1), () => writes.take(false)]) {
    step();
    states.push([writes.isUsed, writes.isFull]);
  }
  expect(states.map((state) => state.map(Number).join(''))).toEqual(['00', '10', '11', '10']);
});

it('namesWatchedTable matches the whole name of a watched table in a statement, in any letter case', () => {
  watchTable('Pending_Test');
  expect(['TABLE "PENDING_test"', 'TABLE pending'].map(namesWatchedTable)).toEqual([true, false]);
});

it.each([
  [['1', 'savepoint x', '2', 'release x'], 'a last 12 a'],
  [['1', 'savepoint x', '2', 'savepoint y', '3', 'rollback to x'], 'a last 1 a'],
  [['savepoint x', '1', 'savepoint X', '2', 'rollback to x', '3'], 'a last 3 a'],
  [['savepoint \ufffdx', '1', 'savepoint x', '2', 'rollback to \ufffdx', '3'], 'a last 3 a'],
  [
    [`savepoint ${'x'.repeat(62)}a`, '1', `savepoint ${'x'.repeat(62)}b`, `rollback to ${'x'.repeat(62)}ac`, '2'],
    'a last 2 a',
  ],
  [['1', '1', '2'], 'a last 112 a'],
])('O1: keeps the rows that Postgres would keep after %j', (steps, expected) => {
  expect(taken(after(...steps))).toEqual([expected]);
});

it('O1: a rollback to an unknown savepoint is reported, and changes nothing', () => {
  const writes = after('1', 'savepoint x', '2');
  expect([
    writes.follow('rollback to', 'y'),
    writes.follow('rollback to', null),
    writes.follow('release', 'y'),
  ]).toEqual([false, false, false]);
  expect([taken(writes), writes.follow('release', 'x')]).toEqual([['a last 12 a'], true]);
});

it('O3: several rows that follow an early write are not the last either', () => {
  expect(taken(after('1', 'write', '2', '3'))).toEqual(['a early 23 a']);
  expect(taken(after('1', '2'), false)).toEqual(['a early 12 a']);
});

it('tells each writer of the commit once, also if all its rows were written early', () => {
  const told: string[] = [];
  const [early, both, undone] = ['early', 'both', 'undone'].map((name) => ({
    ...a,
    onCommitted: () => told.push(name),
  }));
  const writes = new PendingWrites();
  for (const writer of [early!, both!]) writes.add(writer, ['1'], 1);
  writes.take(false);
  for (const writer of [both!, a]) writes.add(writer, ['2'], 1);
  writes.follow('savepoint', 'x');
  writes.add(undone!, ['3'], 1);
  writes.follow('rollback to', 'x');
  writes.take(true);
  expect(told).toEqual([]);
  writes.noteCommitted();
  expect(told.sort()).toEqual(['both', 'early']);
});

it('O3: every watched table is recognised, not only the first', () => {
  for (const name of ['first_test', 'second_test']) watchTable(name);
  expect(['TABLE first_test', 'TABLE s.second_test t'].map(namesWatchedTable)).toEqual([true, true]);
});
