import { expect, test } from 'vitest';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

test.each([
  ['handle', 1],
  ['handle', 4],
  ['handleBatch', 1],
])('maxConcurrentHandlers bounds %s with concurrency %i, and all partitions get turns', async (form, concurrency) => {
  const group = new SimulatedGroup(12);
  const started: number[] = [];
  let running = 0;
  let most = 0;
  await group.play(async () => {
    for (let partition = 0; partition < 12; partition++) await group.send(numbers(20), partition);
    await group.consume({
      maxConcurrentHandlers: 3,
      maxBatchMessages: 2,
      concurrency,
      async [form](given: object) {
        started.push([given].flat().map((message) => Reflect.get(message, 'partition'))[0]);
        most = Math.max(most, ++running);
        await group.pause(10);
        running--;
        if (started.length % 17 === 0) throw new Error('A failure returns its slot.');
      },
    });
    await group.until(() => numbers(12).every((partition) => group.committed(Number(partition)) === 20));
  });
  expect(most).toBe(3);
  expect(new Set(started.slice(0, 15 * concurrency)).size).toBe(12);
});

test('a record that waits for a slot does not begin after pause() or seek(), and blocks no other partition', async () => {
  const group = new SimulatedGroup(4);
  const handled: string[] = [];
  await group.play(async () => {
    const first = Promise.withResolvers();
    const consumer = await group.consume({
      maxConcurrentHandlers: 1,
      handle: ({ value }) => handled.push(String(value)) === 1 && first.promise,
    });
    for (const [partition, value] of ['first', 'paused', 'left behind', 'last'].entries()) {
      await group.send([value], partition);
      await group.pause(5_000);
    }
    consumer.pause([{ topic: 'payments', partition: 1 }]);
    await consumer.seek({ topic: 'payments', partition: 2, to: 1n });
    first.resolve(null);
    await group.until(() => group.committed(3) === 1);
    expect(handled).toEqual(['first', 'last']);
    consumer.resume();
    await group.until(() => group.committed(1) === 1);
  });
  expect(handled).toEqual(['first', 'last', 'paused']);
  expect(group.eventsOf('message-failed')).toEqual([]);
});

test.each([
  ['pause', { maxConcurrentHandlers: 3 }],
  ['seek', { maxConcurrentHandlers: 3 }],
  ['pause', { holdKeys: true }],
  ['seek', { holdKeys: true }],
])('a handler’s %s() stops the records that got their slots with it: %o', async (control, options) => {
  const group = new SimulatedGroup(1);
  const started: bigint[] = [];
  await group.play(async () => {
    await group.send(numbers(3));
    const consumer = await group.consume({
      ...options,
      concurrency: 3,
      async handle({ topic, partition, offset }) {
        started.push(offset);
        if (control === 'pause') consumer.pause();
        else await consumer.seek({ topic, partition, to: 3n });
      },
    });
    await group.until(() => (group.committed() ?? 0) > 0);
  });
  expect(started).toEqual([0n]);
});
