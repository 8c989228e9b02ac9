import { expect, test } from 'vitest';
import type { ConsumerMessage } from '../index.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const offsetOf = ({ offset }: ConsumerMessage): number => Number(offset);

/** The group has committed so many messages, and nobody is in it. */
async function handleAndLeave(
  group: SimulatedGroup,
  count: number,
  handle: (message: ConsumerMessage) => unknown,
): Promise<void> {
  const consumer = await group.consume({ handle });
  await group.until(() => group.committed() === count);
  await consumer.close();
}

test('H1: messages that retention removed before they were handled are reported, and the partition continues', async () => {
  const group = new SimulatedGroup(1);
  const handled: number[] = [];
  const handle = (message: ConsumerMessage) => handled.push(offsetOf(message));
  await group.play(async () => {
    await group.send(numbers(3));
    await handleAndLeave(group, 3, handle);
    for (const value of numbers(10)) await group.send([value]);
    group.cluster.partition('payments', 0).deleteRecordsBefore(8);
    await group.consume({ handle });
    await group.until(() => group.committed() === 13);
  });
  expect(handled).toEqual([0, 1, 2, 8, 9, 10, 11, 12]);
  expect(group.eventsOf('messages-missed')).toMatchObject([{ partition: 0, from: 3n, to: 8n }]);
});

test("H1: with from: 'latest', a group goes on at the oldest record, and health() lists what it missed for an hour", async () => {
  const group = new SimulatedGroup(1);
  const handled: number[] = [];
  const handle = (message: ConsumerMessage) => handled.push(offsetOf(message));
  const start = () => group.consume({ from: 'latest', handle, fetchMaxWaitMs: 20_000 });
  await group.play(async () => {
    const first = await start();
    await first.ready();
    await first.close();
    for (const value of numbers(7)) await group.send([value]);
    group.cluster.partition('payments', 0).deleteRecordsBefore(5);
    const consumer = await start();
    await group.until(() => group.committed() === 7);
    const missed = { topic: 'payments', partition: 0, count: 5, from: '0', to: '5' };
    expect(handled).toEqual([5, 6]);
    expect(consumer.health()).toMatchObject({ canHandle: true, missed: [missed] });

    const silence = group.cluster.faults.loseRequest({ api: 'fetch', times: Number.POSITIVE_INFINITY });
    await group.pause(25_000);
    for (const value of numbers(3)) await group.send([value]);
    group.cluster.partition('payments', 0).deleteRecordsBefore(9);
    silence.cancel();
    await group.until(() => group.committed() === 10);
    await group.pause(3_590_000);
    expect(consumer.health().missed).toMatchObject([{ ...missed, count: 7, to: '9' }]);
    await group.pause(10_000);
    expect(consumer.health().missed).toEqual([]);
  }, 7_200_000);
});

test('H1: the partition is blocked instead if the option says so', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const handle = () => {};
    for (const value of numbers(3)) await group.send([value]);
    await handleAndLeave(group, 3, handle);
    for (const value of numbers(10)) await group.send([value]);
    group.cluster.partition('payments', 0).deleteRecordsBefore(8);
    const second = await group.consume({ handle, onRemovedMessages: 'block' });
    await group.pause(10_000);
    expect(group.committed()).toBe(3);
    expect(second.health().partitions[0]).toMatchObject({ state: 'blocked', offset: '3' });
  });
});

test.each([
  ['latest', 5],
  [new Date(3_000), 2],
  [new Date(9_000), 5],
] as const)('a group that committed nothing begins at %s', async (from, expected) => {
  const group = new SimulatedGroup(1);
  const handled: number[] = [];
  await group.play(async () => {
    for (const each of [1, 2, 3, 4, 5]) await group.send([`${each}`], 0, { timestamp: each * 1_000 });
    const consumer = await group.consume({ from, handle: (message) => handled.push(offsetOf(message)) });
    await group.until(() => consumer.health().partitions[0]?.state === 'running');
    await group.send(['new']);
    await group.until(() => handled.at(-1) === 5);
  });
  expect(handled[0]).toBe(expected);
});

test('H1: a partition whose start offset is unavailable blocks no other', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, refunds: {} } });
  const handled: number[] = [];
  const handle = (message: ConsumerMessage) => handled.push(offsetOf(message));
  await group.play(async () => {
    await group.send(numbers(3));
    await handleAndLeave(group, 3, handle);
    await group.send(numbers(2));
    const notAuthorized = 29;
    group.cluster.faults.injectError(notAuthorized, { api: 'listOffsets', times: Number.POSITIVE_INFINITY });
    const second = await group.consume({ topics: ['payments', 'refunds'], handle });
    await group.pause(30_000);
    expect(handled).toEqual([0, 1, 2, 3, 4]);
    expect(second.health().blocked).toMatchObject([{ name: 'finding out where partitions begin' }]);
  });
});

test('H2: a start at the log end is committed, in case of a crash before the first message', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(numbers(3));
    await group.consume({ from: 'latest', handle: () => {} });
    await group.until(() => group.committed() === 3);
  });
});

test('H1: a leaderless partition is reported, and one that is assigned later starts at once', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: { partitions: 1, replicationFactor: 1 } } });
  await group.play(async () => {
    const { leader } = group.cluster.partition('payments', 0);
    await group.send(numbers(1));
    group.cluster.broker(leader).kill();
    const consumer = await group.consume({ metadataMaxAgeMs: 1_000, handle: () => {} });
    await group.until(() => consumer.health().blocked.some(({ reason }) => /payments-0/.test(reason)));
    group.cluster.broker(leader).restart();
    await group.until(() => group.committed() === 1);
  });
});

test.each([1, 2])(
  'H1: messages that are in memory are handled, although they were deleted from the log (concurrency %i)',
  async (concurrency) => {
    const group = new SimulatedGroup(1);
    const handled: number[] = [];
    const first = Promise.withResolvers<void>();
    let hasStarted = false;
    await group.play(async () => {
      await group.send(numbers(20));
      const consumer = await group.consume({
        concurrency,
        handle: async (message) => {
          hasStarted = true;
          if (message.offset === 0n) await first.promise;
          handled.push(offsetOf(message));
        },
      });
      await group.until(() => hasStarted);
      // While nothing can be fetched, messages come and go.
      const silence = group.cluster.faults.loseRequest({ api: 'fetch', times: Number.POSITIVE_INFINITY });
      await group.pause(1_000);
      await group.send(numbers(5, 20));
      group.cluster.partition('payments', 0).deleteRecordsBefore(25);
      await group.send(['25']);
      silence.cancel();
      await group.pause(20_000);
      first.resolve();
      await group.until(() => group.committed() === 26);
      expect(consumer.health().blocked).toEqual([]);
    });
    expect(handled.toSorted((one, other) => one - other)).toEqual([...numbers(20).map(Number), 25]);
    expect(group.eventsOf('messages-missed')).toMatchObject([{ from: 20n, to: 25n }]);
  },
);
