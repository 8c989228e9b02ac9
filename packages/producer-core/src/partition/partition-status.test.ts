import { expect, test } from 'vitest';
import { Exchange } from './exchange.testkit.ts';
import { lastEpoch } from './partition.ts';

test('C18: a partition’s isBusy property is true while a batch is in flight or ready to send, and false while its only batch is still filling', () => {
  const exchange = new Exchange();
  const { partition } = exchange;
  expect(partition).toMatchObject({ isBusy: false, wasUsed: false });
  const [ready] = exchange.add(1);
  expect(partition).toMatchObject({ isBusy: true, wasUsed: true, open: null });
  expect(partition.isOldest(ready!)).toBe(false);
  const attempt = exchange.only();
  exchange.addOpen();
  expect(partition.isBusy).toBe(true);
  exchange.stored(attempt, 0n);
  expect(partition.isBusy).toBe(false);
});

test('C8: a partition’s current batch keeps accepting records when an earlier batch times out', () => {
  const exchange = new Exchange();
  const [ready] = exchange.add(1);
  const open = exchange.addOpen();
  exchange.expire(ready!);
  expect(exchange.partition.open).toBe(open);
});

test('C14: an acknowledged batch releases its buffer even while an earlier batch is still in flight', () => {
  const exchange = new Exchange().open();
  for (const batch of exchange.add(2)) batch.setBytes(Buffer.alloc(100));
  const attempts = exchange.drain();
  exchange.stored(attempts[1]!, 4n);
  expect(attempts.map(({ batch }) => batch.bytes.length)).toEqual([100, 0]);
});

test('when a partition’s only batch times out, the partition’s isWaitedFor property becomes false, since no caller awaits a result', () => {
  const exchange = new Exchange();
  exchange.add(1);
  expect(exchange.partition.isWaitedFor).toBe(true);
  exchange.expire(exchange.only().batch);
  expect(exchange.partition.isWaitedFor).toBe(false);
});

test('the producer records a partition’s error, such as a missing leader, as the lastError of unsent batches only', () => {
  const exchange = new Exchange().open();
  const sent = exchange.add(2);
  exchange.stored(exchange.drain()[1]!, 4n);
  const waiting = exchange.add(1);
  const problem = new Error('no leader');
  exchange.partition.noteProblem(problem);
  expect([...sent, ...waiting].map(({ lastError }) => lastError)).toEqual([null, null, problem]);
});

test.each<[string, (exchange: Exchange) => unknown]>([
  ['a batch waits to be sent', (exchange) => exchange.add(1)],
  [
    'the send loop is about to process the partition',
    ({ partition }) => Object.assign(partition, { hasNewRecords: true }),
  ],
  ['a batch waits for lingerMs to pass', ({ partition }) => Object.assign(partition, { isLingering: true })],
  [
    'the partition is queued for a request to its broker',
    ({ partition }) => Object.assign(partition, { isInBrokerQueue: true }),
  ],
  [
    'an abandoned request is still in flight',
    (exchange) => {
      exchange.add(1);
      exchange.only();
      exchange.partition.stop();
    },
  ],
  [
    'the partition waits for a new producer ID',
    (exchange) => {
      const [batch] = exchange.add(1);
      exchange.lose(exchange.only());
      exchange.expire(batch!);
    },
  ],
])('the producer does not treat a partition as idle while %s', (_, arrange) => {
  const exchange = new Exchange({ epoch: lastEpoch }).open();
  expect(exchange.partition.isIdle).toBe(true);
  arrange(exchange);
  expect(exchange.partition.isIdle).toBe(false);
});
