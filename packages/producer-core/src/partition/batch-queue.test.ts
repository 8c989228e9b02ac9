import { expect, test } from 'vitest';
import { Exchange, sequences } from './exchange.testkit.ts';

test('C3: a batch keeps its sequence numbers and its place when the unsent batch behind it fails', () => {
  const exchange = new Exchange().open();
  const [sent] = exchange.add(1);
  const attempt = exchange.only();
  const [expired, later] = exchange.add(2);
  exchange.expire(expired!);
  exchange.lose(attempt);
  const attempts = exchange.drain();
  expect(attempts.map(({ batch }) => batch)).toEqual([sent, later]);
  expect(sequences(attempts)).toEqual([2, 4]);
});

test('C4: batches that could not be sent keep their order, and get their sequence numbers again', () => {
  const exchange = new Exchange().open();
  const batches = exchange.add(2);
  for (const attempt of exchange.drain()) exchange.notSent(attempt);
  expect(batches.map(({ state }) => state)).toEqual(['ready', 'ready']);
  const attempts = exchange.drain();
  expect(attempts.map(({ batch }) => batch)).toEqual(batches);
  expect(sequences(attempts)).toEqual([2, 4]);
});

test('C11: the halves of a split batch are sent in its place, ahead of the next batch', () => {
  const exchange = new Exchange();
  const [whole] = exchange.add(2);
  exchange.split(exchange.only());
  exchange.stored(exchange.only(), 0n);
  expect(sequences(exchange.drain())).toEqual([1, 2]);
  expect(exchange.forgotten).toEqual([whole]);
});

test('C10: once the epochs are exhausted, nothing is sent until there is a new producer ID', () => {
  const exchange = new Exchange({ epoch: 32_767 }).open();
  const [expired] = exchange.add(1);
  exchange.lose(exchange.only());
  exchange.expire(expired!);
  exchange.add(1);
  expect(exchange.drain()).toEqual([]);
  exchange.partition.takeIdentity({ producerId: 8n, epoch: 0 });
  expect(exchange.only().batch).toMatchObject({ producerId: 8n, epoch: 0, baseSequence: 0 });
});

test('C13: a partition that stops returns only the batches whose callers still wait', () => {
  const exchange = new Exchange().open();
  const [first] = exchange.add(2);
  const [, second] = exchange.drain();
  exchange.stored(second!, 4n);
  const [queued] = exchange.add(1);
  expect(exchange.partition.stop()).toEqual([first, queued]);
});
