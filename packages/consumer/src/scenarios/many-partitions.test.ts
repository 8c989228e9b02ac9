import { expect, test } from 'vitest';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

/** Counts the entries that any loop over a `Map` visits: a measure of work that does not depend on the machine. */
async function mapStepsOf(work: () => Promise<void>): Promise<number> {
  const iterator: { next(): unknown } = Object.getPrototypeOf(new Map().values());
  const { next } = iterator;
  let steps = 0;
  iterator.next = function () {
    steps++;
    return next.call(this);
  };
  try {
    await work();
  } finally {
    iterator.next = next;
  }
  return steps;
}

function costPerPartition(partitions: number): Promise<number> {
  const group = new SimulatedGroup(partitions, { brokers: 1, topics: { payments: { partitions } } });
  const lifetime = async (): Promise<void> => {
    const consumer = await group.consume({ handle: () => {} });
    await consumer.ready();
    consumer.pause();
    await group.pause(1_000);
    consumer.resume();
    await group.pause(1_000);
    await consumer.close();
  };
  return mapStepsOf(() => group.play(lifetime)).then((steps) => steps / partitions);
}

test('the cost of starting, pausing, resuming and closing grows linearly with the partitions', async () => {
  const few = await costPerPartition(50);
  expect(few).toBeGreaterThan(1);
  expect(await costPerPartition(500)).toBeLessThan(2 * few);
});
