import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { failureOf, run, type TransactionBench, transactionBench } from './scripted-coordinator.testkit.ts';
import { hasSuccessor, type OwnEpoch, successorActivity } from './successor.ts';

test.each<[string, number, Partial<OwnEpoch>, string, boolean]>([
  ['CompleteAbort', 1, {}, 'none', false],
  ['PrepareAbort', 1, {}, 'none', false],
  ['SomeFutureState', 1, {}, 'none', false],
  ['CompleteAbort', 2, {}, 'none', true],
  ['Empty', 1, {}, 'none', true],
  ['Empty', 1, { mayHaveRenewed: true }, 'none', false],
  ['PrepareCommit', 1, {}, 'active', true],
  ['CompleteCommit', 1, { mayHaveCommitted: true }, 'none', false],
  ['CompleteCommit', 2, { mayHaveCommitted: true }, 'active', true],
  ['Ongoing', 1, {}, 'active', true],
  ['Ongoing', 1, { mayHaveTimedOut: true }, 'unclear', true],
  ['Ongoing', 1, { mayHaveRenewed: true }, 'unclear', true],
  ['Ongoing', 2, { mayHaveTimedOut: true }, 'active', true],
])(
  'X5: in state %s, %i epochs later and with %o, a successor’s activity is %s',
  (transactionState, later, doubts, activity, isTaken) => {
    const own = {
      producerId: 7n,
      epoch: 4,
      mayHaveTimedOut: false,
      mayHaveRenewed: false,
      mayHaveCommitted: false,
      ...doubts,
    };
    const described = { producerId: 7n, producerEpoch: 4 + later, transactionState, transactionStartTimeMs: 0n };
    expect(successorActivity(own, described)).toBe(activity);
    expect(hasSuccessor(own, described)).toBe(isTaken);
  },
);

describe('X5: a producer that is refused after its transaction timeout', () => {
  const payment = { topic: 'payments', value: '20.00 EUR' };
  const start = (): Promise<TransactionBench> => transactionBench(1, { transactionTimeoutMs: 10_000 });
  const timeOut = (bench: TransactionBench, state: string): Promise<unknown> =>
    failureOf(bench, async (tx) => {
      await tx.send(payment);
      bench.transport.fence('nobody');
      bench.transport.transactionState = state;
      bench.runtime.stall(11_000);
    });

  test('requests no epoch while a transaction is open, and continues if that was its own', async () => {
    const bench = await start();
    const { producer, runtime, transport } = bench;
    expect(await timeOut(bench, 'Ongoing')).toMatchObject({ code: 'TRANSACTION_TIMEOUT' });
    expect(await failureOf(bench, () => {})).toMatchObject({ code: 'NO_PRODUCER_ID', retriable: true });
    const waiting = producer.transaction((tx) => tx.send(payment));
    await runtime.advance(5_000);
    expect(transport.requestNames()).not.toContain('InitProducerId');

    transport.transactionState = 'CompleteAbort';
    for (const name of ['InitProducerId', 'commit', 'abort']) transport.forget(name);
    await runtime.runUntilSettled(waiting);
    await failureOf(bench, () => Promise.reject(new Error('declined')));
    transport.requestNames();
    await run(bench, () => {});
    expect(transport.requestNames(), 'an ordinary epoch bump needs no description').toEqual(['InitProducerId']);
  });

  test('can be closed while it waits for that transaction', async () => {
    const bench = await start();
    await timeOut(bench, 'Ongoing');
    const beginning = bench.producer.begin();
    watch(beginning);
    await bench.runtime.advance(5_000);
    await bench.runtime.runUntilSettled(bench.producer.close());
    await expect(beginning).rejects.toMatchObject({ code: 'PRODUCER_CLOSED' });
  });

  test.each([
    ['PRODUCER_FENCED', 'DescribeTransactions', ['lost']],
    ['TRANSACTION_TIMEOUT', 'DescribeTransactions', ['UNSUPPORTED_VERSION', 'UNSUPPORTED_VERSION']],
    ['TRANSACTION_TIMEOUT', 'DescribeTransactions', Array(200).fill('lost')],
    ['TRANSACTION_TIMEOUT', 'InitProducerId', ['NOT_COORDINATOR']],
  ] as const)('stops with %s if the next epoch is unused and %s fails (case %#)', async (code, name, scripts) => {
    const bench = await start();
    bench.transport.next(name, ...scripts);
    await timeOut(bench, 'Empty');
    expect(await failureOf(bench, () => {})).toMatchObject({ code, retriable: false });
  });
});
