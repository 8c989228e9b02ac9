import { expect, test } from 'vitest';
import { Exchange } from './exchange.testkit.ts';
import { lastEpoch } from './partition.ts';

test('C18: a partition is busy while a batch is in flight or ready, and not with one that only takes records', () => {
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

test('C8: the open batch continues taking records when an earlier one fails', () => {
  const exchange = new Exchange();
  const [ready] = exchange.add(1);
  const open = exchange.addOpen();
  exchange.expire(ready!);
  expect(exchange.partition.open).toBe(open);
});

test('C14: a batch that is stored releases its bytes, although an earlier one is still in flight', () => {
  const exchange = new Exchange().open();
  for (const batch of exchange.add(2)) batch.setBytes(Buffer.alloc(100));
  const attempts = exchange.drain();
  exchange.stored(attempts[1]!, 4n);
  expect(attempts.map(({ batch }) => batch.bytes.length)).toEqual([100, 0]);
});

test('nobody waits for a partition once the callers of its batches were notified', () => {
  const exchange = new Exchange();
  exchange.add(1);
  expect(exchange.partition.isWaitedFor).toBe(true);
  exchange.expire(exchange.only().batch);
  expect(exchange.partition.isWaitedFor).toBe(false);
});

test('why nothing is sent is noted for waiting batches, and not for those in flight or settled', () => {
  const exchange = new Exchange().open();
  const sent = exchange.add(2);
  exchange.stored(exchange.drain()[1]!, 4n);
  const waiting = exchange.add(1);
  const problem = new Error('no leader');
  exchange.partition.noteProblem(problem);
  expect([...sent, ...waiting].map(({ lastError }) => lastError)).toEqual([null, null, problem]);
});

test.each<[string, (exchange: Exchange) => unknown]>([
  ['a batch waits', (exchange) => exchange.add(1)],
  ['the sender has it in this turn', ({ partition }) => Object.assign(partition, { isInTurn: true })],
  ['it lingers', ({ partition }) => Object.assign(partition, { isLingering: true })],
  ['a lane has it', ({ partition }) => Object.assign(partition, { isInLane: true })],
  [
    'a request is in flight that nothing waits for',
    (exchange) => {
      exchange.add(1);
      exchange.only();
      exchange.partition.stop();
    },
  ],
  [
    'it waits for a producer id',
    (exchange) => {
      const [batch] = exchange.add(1);
      exchange.lose(exchange.only());
      exchange.expire(batch!);
    },
  ],
])('a partition can’t be forgotten while %s', (_, arrange) => {
  const exchange = new Exchange({ epoch: lastEpoch }).open();
  expect(exchange.partition.isIdle).toBe(true);
  arrange(exchange);
  expect(exchange.partition.isIdle).toBe(false);
});
