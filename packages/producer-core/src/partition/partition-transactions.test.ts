import { expect, test } from 'vitest';
import { Exchange, sequences } from './exchange.testkit.ts';

const afterOneBatch = (): Exchange => new Exchange({ transactionalId: 'billing' }).open();

test.each([
  ['continue if the epoch is unchanged', { producerId: 7n, epoch: 0 }, [2]],
  ['restart at 0 if the epoch has changed', { producerId: 7n, epoch: 1 }, [0]],
  ['restart at 0 if the producer ID has changed', { producerId: 8n, epoch: 0 }, [0]],
])(
  'X3, C7: in a new transaction, the producer starts with one batch in flight, and the partition’s sequence numbers %s',
  (_, identity, expected) => {
    const exchange = afterOneBatch();
    exchange.partition.joinTransaction(identity);
    exchange.add(2);
    expect(sequences(exchange.drain())).toEqual(expected);
  },
);

test('X3: adding a partition to a new transaction throws while a failed transaction’s produce request to that partition is still in flight', () => {
  const exchange = afterOneBatch();
  const { partition } = exchange;
  exchange.add(1);
  const attempt = exchange.only();
  partition.stop();
  expect(() => partition.joinTransaction({ producerId: 7n, epoch: 1 })).toThrow('requests of an earlier transaction');
  expect(partition.attemptEnded(attempt, true)).toBe(false);
});

test('C11: when a new transaction’s batch is acknowledged at an offset that the previous transaction already used, the producer detects log truncation', () => {
  const exchange = afterOneBatch();
  exchange.partition.joinTransaction({ producerId: 7n, epoch: 1 });
  exchange.add(1);
  exchange.stored(exchange.only(), 0n);
  expect(exchange.logTruncations).toBe(1);
});

test('X3: when a batch in a transaction reaches its delivery timeout, the producer aborts the transaction with the batch’s last error, instead of resending the batch', () => {
  const exchange = afterOneBatch();
  const { partition } = exchange;
  const batch = exchange.add(1)[0]!;
  partition.attemptEnded(exchange.only(), true);
  batch.lastError = new Error('no response');
  expect(partition.retriable(batch, 0)).toEqual([]);
  expect(partition.resolve('delivery-timeout', 0)).toEqual([
    { do: 'abort-transaction', trigger: 'delivery-timeout', cause: batch.lastError },
  ]);
});
