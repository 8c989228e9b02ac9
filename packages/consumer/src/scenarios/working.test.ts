import { expect, test } from 'vitest';
import type { ConsumerMessage, MessageContext } from '../index.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const textOf = ({ value }: ConsumerMessage): string => String(value);

test('H2: with concurrency a partition’s messages run at once, and those of one key in order', async () => {
  const group = new SimulatedGroup(1);
  const ended: string[] = [];
  let running = 0;
  let most = 0;
  await group.play(async () => {
    for (const value of numbers(60)) await group.send([value], 0, { key: `k${Number(value) % 7}` });
    await group.consume({
      concurrency: 4,
      handle: async (message) => {
        most = Math.max(most, ++running);
        await group.pause(1 + group.runtime.random() * 50);
        running--;
        ended.push(textOf(message));
      },
    });
    await group.until(() => group.committed() === 60);
  });
  expect(most).toBe(4);
  expect(ended).toHaveLength(60);
  expect(ended).not.toEqual(numbers(60));
  for (let key = 0; key < 7; key++) {
    const ofKey = ended.filter((value) => Number(value) % 7 === key).map(Number);
    expect(ofKey).toEqual(ofKey.toSorted((one, other) => one - other));
  }
});

test('H2: nothing is committed past the oldest message that is not done, however many later ones are', async () => {
  const group = new SimulatedGroup(1);
  let isBroken = true;
  const handled = new Set<string>();
  await group.play(async () => {
    for (const value of numbers(200)) await group.send([value], 0, { key: `k${Number(value) % 5}` });
    await group.consume({
      concurrency: 2,
      handle: async (message) => {
        await group.pause(1);
        if (isBroken && textOf(message) === '3') throw new Error('not yet');
        handled.add(textOf(message));
      },
    });
    await group.pause(60_000);
    expect(group.committed()).toBe(3);
    expect([handled.has('8'), handled.has('4')]).toEqual([false, true]);
    // It doesn't run ahead without end.
    expect(handled.size).toBeLessThan(2 * 32);
    isBroken = false;
    await group.until(() => group.committed() === 200);
  });
  expect(handled.size).toBe(200);
});

test('H3: a failing batch is bisected until the failing message is isolated', async () => {
  const group = new SimulatedGroup(1);
  const calls: string[][] = [];
  const done: string[] = [];
  await group.play(async () => {
    for (const value of numbers(8)) await group.send([value]);
    await group.consume({
      maxBatchMessages: 8,
      handleBatch: async (messages: readonly ConsumerMessage[], { attempt }: MessageContext) => {
        const values = messages.map(textOf);
        calls.push(values);
        await group.pause(1);
        if (values.includes('5') && attempt < 3) throw new Error('not yet');
        done.push(...values);
      },
    });
    await group.until(() => group.committed() === 8);
  });
  expect(done).toEqual(numbers(8));
  expect(calls.map((each) => each.join(''))).toEqual(['01234567', '0123', '4567', '45', '4', '5', '5', '5', '67']);
});

test('H5: with concurrency, messages that finish in time are committed up to the first unfinished one', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    for (const value of numbers(20)) await group.send([value], 0, { key: value });
    let started = 0;
    const consumer = await group.consume({
      concurrency: 5,
      handle: async (message) => {
        started++;
        await group.pause(textOf(message) === '2' ? 100_000 : 10);
      },
    });
    await group.until(() => started === 5);
    await consumer.close({ timeoutMs: 1_000 });
    expect(group.committed()).toBe(2);
  });
});

test('H1: a handler that does not return is also reported with concurrency', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    for (const value of numbers(10)) await group.send([value], 0, { key: value });
    const stuck = Promise.withResolvers<void>();
    const consumer = await group.consume({
      concurrency: 3,
      handle: (message) => (textOf(message) === '4' ? stuck.promise : undefined),
    });
    await group.pause(90_000);
    expect(group.committed()).toBe(4);
    const { blocked, partitions } = consumer.health();
    expect(partitions).toMatchObject([{ state: 'blocked', offset: '4' }]);
    expect(blocked[0]?.reason).toContain('has not returned');
    stuck.resolve();
    await group.until(() => group.committed() === 10 && consumer.health().blocked.length === 0);
  });
});

test('H2: at a handover, a record does not overtake an unfinished one of its key', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    for (const value of ['a1', 'a2', 'b1']) await group.send([value], 0, { key: value[0]! });
    const consumer = await group.consume({
      concurrency: 2,
      async handle(message, { signal }) {
        if (textOf(message) === 'a1') await new Promise((_, reject) => signal.addEventListener('abort', reject));
        handled.push(textOf(message));
      },
    });
    // With b1 done, a2 is among those that a closing consumer still runs, if its key allows.
    await group.until(() => handled.includes('b1'));
    await consumer.close();
    await group.consume({ handle: (message) => void handled.push(textOf(message)) });
    await group.until(() => group.committed() === 3);
  });
  expect(handled.filter((value) => value.startsWith('a'))).toEqual(['a1', 'a2']);
});

test('H5: with concurrency, handlers that never wait for I/O leave the event loop time for heartbeats', async () => {
  const group = new SimulatedGroup(2);
  let calls = 0;
  await group.play(async () => {
    await Promise.all([0, 1].map((partition) => group.send(numbers(1_000), partition)));
    await group.consume({
      concurrency: 500,
      sessionTimeoutMs: 6_000,
      heartbeatIntervalMs: 1_000,
      handle: () => {
        calls++;
        group.runtime.stall(10);
      },
    });
    await group.until(() => group.committed(0) === 1_000 && group.committed(1) === 1_000);
  });
  expect([calls, group.warnings]).toEqual([2_000, []]);
});
