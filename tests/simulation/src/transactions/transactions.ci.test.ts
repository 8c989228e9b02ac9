import { describe, expect, test } from 'vitest';
import { expectNoFailure } from '../testkit/seeds.testkit.ts';
import { runTransactionSeed } from './run-transactions.ts';
import { checkTransactions } from './transaction-checker.ts';
import type { TransactionEntry } from './transaction-ledger.ts';

describe('transactions in simulation', () => {
  test('M7: a seed is the same run to the last step', async () => {
    const [first, again] = [
      await runTransactionSeed({ seed: 4, traced: true }),
      await runTransactionSeed({ seed: 4, traced: true }),
    ];
    expect(first.trace.length).toBeGreaterThan(100);
    expect(again.trace).toEqual(first.trace);
    expect((await runTransactionSeed({ seed: 4 })).steps).toBe(first.steps);
  });

  test('X1 to X7: a transaction is seen whole or not at all, once, in order, and its offsets with it', async () => {
    await expectNoFailure('transactions', 0, 40);
  }, 180_000);
});

describe('the checker, on what a read_committed consumer sees', () => {
  const entry = (id: number, outcome: TransactionEntry['outcome'], more: Partial<TransactionEntry> = {}) => ({
    id,
    application: 'app',
    process: 1,
    records: [0, 1].map((index) => ({ value: `${id}:${index}`, partition: 0, offset: -1 })),
    consumed: null,
    mayCommit: true,
    outcome,
    ...more,
  });
  const problems = (entries: TransactionEntry[], seen: string[], position = 0, open: string[] = []) =>
    checkTransactions({
      entries,
      views: [{ visible: seen.map((value, offset) => ({ value, offset })), open }],
      positions: new Map([['app', position]]),
    }).map(({ property }) => property);

  test.each<[string, string[], string[]]>([
    ['all is well', [], problems([entry(1, 'committed'), entry(2, 'aborted')], ['1:0', '1:1'])],
    ['a record is missing', ['what was committed is seen'], problems([entry(1, 'committed')], [])],
    ['an aborted one is seen', ['what was aborted is not seen'], problems([entry(1, 'aborted')], ['1:0', '1:1'])],
    ['half is seen', ['a transaction is seen whole or not at all'], problems([entry(1, 'unknown')], ['1:0'])],
    ['one is seen twice', ['a record is seen once'], problems([entry(1, 'unknown')], ['1:0', '1:1', '1:1'])],
    [
      'order is lost',
      ['records are seen in the order in which they were sent'],
      problems([entry(1, 'unknown')], ['1:1', '1:0']),
    ],
    ['one never ends', ['every transaction ends'], problems([], [], 0, ['7'])],
    [
      'the input of a committed one is read again',
      ['offsets are committed with the records'],
      problems([entry(1, 'committed', { consumed: 0 })], ['1:0', '1:1'], 0),
    ],
    [
      'an input is passed over',
      ['offsets are committed with the records'],
      problems([entry(1, 'aborted', { consumed: 0 })], [], 1),
    ],
  ])('%s', (_, expected, found) => {
    expect(found).toEqual(expected);
  });
});
