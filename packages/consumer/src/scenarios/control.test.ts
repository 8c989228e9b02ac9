import { expect, test } from 'vitest';
import type { ConsumerMessage } from '../index.ts';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const payments = (partition: number) => ({ topic: 'payments', partition });

test('a paused partition starts no new message, and resumes where it was', async () => {
  const group = new SimulatedGroup(2);
  const handled: string[] = [];
  await group.play(async () => {
    const consumer = await group.consume({
      handle: (message) => handled.push(`${message.partition} ${message.value}`),
    });
    await consumer.ready();
    consumer.pause([payments(0)]);
    await Promise.all([0, 1].map((partition) => group.send(numbers(2), partition)));
    await group.pause(10_000);
    expect(handled).toEqual(['1 0', '1 1']);
    expect(consumer.health().partitions[0]).toMatchObject({ state: 'paused' });
    consumer.resume();
    await group.until(() => handled.length === 4);
    expect(() => consumer.pause([payments(7)])).toThrow('payments-7 is not assigned');
  });
  expect(handled.slice(2)).toEqual(['0 0', '0 1']);
});

test('with concurrency, a paused partition starts none of its queued messages', async () => {
  const group = new SimulatedGroup(1);
  const started: string[] = [];
  await group.play(async () => {
    await group.send(numbers(6));
    const consumer = await group.consume({
      concurrency: 2,
      handle: async ({ value }) => {
        started.push(String(value));
        await group.pause(1_000);
      },
    });
    await group.until(() => started.length === 2);
    consumer.pause();
    await group.pause(10_000);
    expect(started).toEqual(['0', '1']);
    consumer.resume();
    await group.until(() => group.committed() === 6);
  });
  expect(started).toEqual(numbers(6));
});

test('a partition that is paused at any message of a batch starts no other', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    await group.send(numbers(200));
    const consumer = await group.consume({
      handle: async ({ value }) => {
        handled.push(String(value));
        consumer.pause();
        await group.pause(1);
      },
    });
    for (const each of numbers(200, 1)) {
      await group.pause(10);
      expect(handled).toHaveLength(Number(each));
      consumer.resume();
    }
  });
});

test('a partition that is paused while a batch fails starts none of its parts', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    const consumer = await group.consume({
      handleBatch: async (messages) => {
        handled.push(messages.map(({ value }) => String(value)).join(' '));
        consumer.pause();
        await group.pause(1);
        if (messages.length > 1) throw new Error('One of them is bad.');
      },
    });
    await consumer.ready();
    consumer.pause();
    await group.send(numbers(2));
    await group.pause(1_000);
    for (const started of [['0 1'], ['0 1', '0'], ['0 1', '0', '1']]) {
      consumer.resume();
      await group.pause(100);
      expect(handled).toEqual(started);
    }
  });
});

test('H2: a partition that is paused before its first message keeps its start offset', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    const producer = await group.producer();
    const sent = numbers(6).map((value) => ({ topic: 'payments', value, timestamp: 1_000 * (1 + Number(value)) }));
    await Promise.all(sent.map((record) => producer.send(record)));
    // The first message waits for the commit of where the partition begins.
    const commits = group.cluster.faults.delay({ api: 'offsetCommit', times: 1 }, { replyMs: 1_000 });
    group.cluster.faults.delay({ api: 'fetch', times: 1 }, { replyMs: 100 });
    const consumer = await group.consume({
      from: new Date(4_000),
      handle: ({ value }) => handled.push(String(value)),
    });
    await group.until(() => commits.timesTriggered === 1);
    await group.pause(500);
    consumer.pause();
    await group.pause(1_000);
    expect(consumer.health().partitions).toMatchObject([{ state: 'paused', offset: '3' }]);
    consumer.resume();
    await group.until(() => group.committed() === 6);
  });
  expect(handled).toEqual(['3', '4', '5']);
});

test('seek moves back and forth, by offset and by named position, and commits the position', async () => {
  const group = new SimulatedGroup(1);
  let handled: number[] = [];
  await group.play(async () => {
    for (const each of numbers(5)) await group.send([each], 0, { timestamp: 1_000 * (1 + Number(each)) });
    const consumer = await group.consume({ handle: ({ offset }: ConsumerMessage) => handled.push(Number(offset)) });
    await group.until(() => handled.length === 5);
    handled = [];
    await consumer.seek({ ...payments(0), to: 3n });
    await group.until(() => handled.length === 2);
    await consumer.seek({ ...payments(0), to: new Date(2_000) });
    await group.until(() => handled.length === 6);
    expect(handled).toEqual([3, 4, 1, 2, 3, 4]);
    consumer.pause();
    await consumer.seek({ ...payments(0), to: 'earliest' });
    await group.until(() => group.committed() === 0);
    expect(await consumer.committed()).toEqual([{ ...payments(0), committed: 0n }]);
    expect(await consumer.lag()).toEqual([{ ...payments(0), committed: 0n, end: 5n, lag: 5n }]);
  });
});

test('a handler that finishes after a seek does not advance the offset', async () => {
  const group = new SimulatedGroup(1);
  const handled: number[] = [];
  await group.play(async () => {
    await group.send(numbers(10));
    const consumer = await group.consume({
      handle: async ({ offset }) => {
        handled.push(Number(offset));
        await group.pause(1_000);
      },
    });
    await group.until(() => handled.length === 2);
    await consumer.seek({ ...payments(0), to: 8n });
    await group.until(() => group.committed() === 10);
  });
  expect(handled).toEqual([0, 1, 8, 9]);
});

test('a message that fails after a seek is not retried', async () => {
  for (const concurrency of [1, 2]) {
    const group = new SimulatedGroup(1);
    const handled: number[] = [];
    await group.play(async () => {
      await group.send(numbers(10), 0, { key: 'account-7' });
      const consumer = await group.consume({
        concurrency,
        handle: async ({ offset }) => {
          handled.push(Number(offset));
          await group.pause(1_000);
          if (offset === 0n) throw new Error('no such account');
        },
      });
      await group.until(() => handled.length === 1);
      await consumer.seek({ ...payments(0), to: 8n });
      await group.until(() => group.committed() === 10);
    });
    expect(handled).toEqual([0, 8, 9]);
    expect(group.eventsOf('message-failed')).toEqual([]);
  }
});

test('a partition that is being revoked rejects a seek, and is no longer in the assignment', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(numbers(2));
    const stuck = Promise.withResolvers<void>();
    let started = 0;
    const consumer = await group.consume({
      handle: () => {
        started++;
        return stuck.promise;
      },
    });
    await group.until(() => started === 1);
    const closing = consumer.close();
    expect(consumer.assignment).toEqual([]);
    await expect(consumer.seek({ ...payments(0), to: 1n })).rejects.toMatchObject({ code: 'NOT_ASSIGNED' });
    consumer.pause();
    consumer.resume();
    stuck.resolve();
    await closing;
    expect(group.committed()).toBe(1);
  });
});

test('a seek fails if its partition is revoked during the offset lookup', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    const consumer = await group.consume({ handle: () => {} });
    await consumer.ready();
    group.cluster.faults.delay({ api: 'listOffsets', times: 2 }, { replyMs: 10_000 });
    const seeks = [0, 1].map((partition) => consumer.seek({ ...payments(partition), to: 'earliest' }));
    const settled = Promise.allSettled(seeks);
    await group.consume({ handle: () => {} });
    await group.until(() => consumer.assignment.length === 1);
    const refused = (await settled).filter(({ status }) => status === 'rejected');
    expect(refused).toMatchObject([{ reason: { code: 'NOT_ASSIGNED' } }]);
  });
});

test.each(groupProtocols)(
  'pause() lasts until resume(), also for partitions assigned later (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(4);
    const handled: number[] = [];
    await group.play(async () => {
      const other = await group.consume({ groupProtocol, handle: () => {} });
      const consumer = await group.consume({ groupProtocol, handle: ({ partition }) => handled.push(partition) });
      consumer.pause();
      await group.until(() => consumer.assignment.length === 2);
      await other.close();
      await Promise.all([0, 1, 2, 3].map((partition) => group.send(['x'], partition)));
      await group.pause(10_000);
      // It loses its partitions, and gets them back.
      group.runtime.stall(60_000);
      await group.pause(10_000);
      expect([consumer.assignment.length, handled]).toEqual([4, []]);
      consumer.resume([payments(2)]);
      await group.pause(2_000);
      expect(handled).toEqual([2]);
      consumer.resume();
      group.runtime.stall(60_000);
      await group.pause(10_000);
      await group.send(['x'], 3);
      await group.until(() => handled.length >= 5 && group.committed(3) === 2);
    });
  },
);

test.each([5n, new Date(6_000)])('a seek to %s wins over an earlier one whose lookup is slower', async (to) => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    for (const each of numbers(9)) await group.send([each], 0, { timestamp: 1_000 * (1 + Number(each)) });
    const consumer = await group.consume({ handle: () => {} });
    consumer.pause();
    await consumer.ready();
    group.cluster.faults.delay({ api: 'listOffsets' }, { replyMs: 1_000 });
    // No record is that recent, so it takes a second lookup.
    await Promise.all([new Date(99_000), to].map((each) => consumer.seek({ ...payments(0), to: each })));
    await group.pause(5_000);
    expect(group.committed()).toBe(5);
  });
});

test('a seek to anything but an offset, a named position or a time is rejected, and moves nothing', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(numbers(3));
    const consumer = await group.consume({ handle: () => {} });
    await group.until(() => group.committed() === 3);
    for (const to of [-1n, 2n ** 53n, 1, '1', 'end', null, undefined, new Date(Number.NaN)])
      await expect(consumer.seek({ ...payments(0), to: to as never })).rejects.toMatchObject({ name: 'ConfigError' });
    expect(consumer.health().partitions).toMatchObject([{ offset: '3' }]);
    consumer.pause();
    // On the wire, -1 means the log end.
    await consumer.seek({ ...payments(0), to: new Date(-1) });
    expect(consumer.health().partitions).toMatchObject([{ offset: '0' }]);
  });
});

test('with concurrency, a revocation starts no message of a paused partition', async () => {
  const group = new SimulatedGroup(1);
  const started: string[] = [];
  await group.play(async () => {
    for (const value of ['a1', 'a2', 'b1']) await group.send([value], 0, { key: value[0]! });
    const consumer = await group.consume({
      concurrency: 2,
      handle: ({ value }) => group.pause(started.push(String(value)) === 1 ? 5_000 : 0),
    });
    await group.until(() => started.length === 2);
    consumer.pause();
    await consumer.close();
  });
  expect([started, group.committed()]).toEqual([['a1', 'b1'], 1]);
});
