import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { Fifo } from './fifo.ts';

test('a Fifo keeps the order through interleaved additions and removals', () => {
  const fifo = new Fifo<number>();
  let next = 0;
  let expected = 0;
  for (let round = 0; round < 200; round++) {
    for (let count = 0; count < 37; count++) fifo.push(next++);
    for (let count = 0; count < 31; count++) {
      expect(fifo.peek()).toBe(expected);
      expect(fifo.shift()).toBe(expected++);
    }
    expect(fifo.length).toBe(next - expected);
    const left = Array.from({ length: fifo.length }, (_, index) => expected + index);
    if (round % 20 === 0) expect([[...fifo], fifo.toArray(), fifo.last]).toEqual([left, left, next - 1]);
  }
  while (fifo.length > 0) expect(fifo.shift()).toBe(expected++);
  expect(expected).toBe(next);
  expect(fifo.shift()).toBeNull();
  expect([fifo.peek(), fifo.last]).toEqual([null, null]);
});

test('a Fifo does not retain removed items, so large records can be garbage-collected', async () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc') as () => void;
  const fifo = new Fifo<object>();
  const given = Array.from({ length: 10 }, () => {
    fifo.push({});
    return new WeakRef(fifo.peek()!);
  });
  for (let count = 0; count < 9; count++) fifo.shift();
  // A WeakRef keeps its object alive until the end of the event loop turn in which it was created or read.
  await new Promise((resolve) => setImmediate(resolve));
  collectGarbage();
  expect(given[0]!.deref()).toBeUndefined();
  expect(fifo.length).toBe(1);
});
