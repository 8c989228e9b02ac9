import { describe, expect, test } from 'vitest';
import type { ConsumerMessage } from '../index.ts';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const sendKeyed = (group: SimulatedGroup, events: readonly (readonly [string, number])[], partition = 0) =>
  group.producer().then(() => Promise.all(events.map(([key, ms]) => group.send([`${ms}`], partition, { key }))));
const halfOfOneKey = (count: number, ms: number) => numbers(count).map((n, at) => [at % 2 ? n : 'busy', ms] as const);
const drainTimeouts = ({ warnings }: SimulatedGroup) => warnings.filter((line) => line.startsWith('Stopped waiting'));

describe('with concurrency and a busy record key', () => {
  const slowHandlers = [
    [250, 10_100],
    [9_000, 40_000],
    [20_000, 85_000],
  ];

  test.each(slowHandlers)('H5: close() leaves no handler of %i ms running', async (ms, afterMs) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await sendKeyed(group, halfOfOneKey(1_000, ms));
      let [started, running] = [0, 0];
      const handle = async () => {
        started++;
        running++;
        await group.pause(ms);
        running--;
      };
      const consumer = await group.consume({ concurrency: 10, handle });
      await group.until(() => started > 0);
      await group.pause(afterMs);
      await consumer.close();
      expect({ running, timeouts: drainTimeouts(group) }).toEqual({ running: 0, timeouts: [] });
    });
  });

  test.each(groupProtocols)('H5, %s: the key never runs in two consumers at once', async (groupProtocol) => {
    const group = new SimulatedGroup(2);
    await group.play(async () => {
      for (const partition of [0, 1]) await sendKeyed(group, halfOfOneKey(200, 4_300), partition);
      const running = new Set<string>();
      const overlaps: string[] = [];
      const start = () =>
        group.consume({
          groupProtocol,
          concurrency: 10,
          heartbeatIntervalMs: 100,
          async handle({ partition, key }) {
            const name = `${partition} ${key}`;
            if (running.has(name)) overlaps.push(name);
            running.add(name);
            await group.pause(4_300);
            running.delete(name);
          },
        });
      await start();
      await group.pause(20_000);
      const second = await start();
      await group.pause(60_000);
      expect(second.assignment).toHaveLength(1);
      expect({ overlaps, timeouts: drainTimeouts(group) }).toEqual({ overlaps: [], timeouts: [] });
    });
  });

  test('H5: close() starts no queued event, and the next consumer repeats no finished one', async () => {
    const times = [10_000, 10_000, 10_000];
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await sendKeyed(group, [
        ...times.map((ms) => ['busy', ms] as const),
        ...numbers(100).map((n) => [n, 50] as const),
      ]);
      let started = 0;
      const handle = ({ value }: ConsumerMessage) => {
        started++;
        return group.pause(Number(String(value)));
      };
      const consumer = await group.consume({ concurrency: 10, handle });
      await group.until(() => started > 0);
      await group.pause(8_000);
      await consumer.close();
      expect([started, group.committed()]).toEqual([101, 1]);
      await group.consume({ concurrency: 10, handle });
      await group.until(() => group.committed() === 103);
      expect([started, group.warnings]).toEqual([103, []]);
    });
  });

  test('H5: nothing starts behind an event that the drain has left unfinished', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await sendKeyed(group, [['failing', 0], ...halfOfOneKey(40, 1_000)]);
      const started: bigint[] = [];
      const consumer = await group.consume({
        concurrency: 30,
        async handle({ offset }) {
          if (offset === 0n) throw new Error('declined');
          started.push(offset);
          await group.pause(1_000);
        },
      });
      await group.until(() => started.includes(40n));
      started.length = 0;
      await consumer.close();
      expect(started).toEqual([]);
    });
  });

  test('a close right after a seek starts none of the skipped events', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await sendKeyed(group, halfOfOneKey(100, 250));
      let started = 0;
      const handle = () => {
        started++;
        return group.pause(250);
      };
      const consumer = await group.consume({ concurrency: 10, handle });
      await group.until(() => started === 58);
      await consumer.seek({ topic: 'payments', partition: 0, to: 100n });
      await consumer.close();
      expect([started, group.committed()]).toEqual([58, 100]);
    });
  });
});

test.each(groupProtocols)(
  'H5, %s: a pause during a handover neither delays it nor stalls the partition',
  async (groupProtocol) => {
    const group = new SimulatedGroup(2);
    await group.play(async () => {
      const events = numbers(1_500).map((_, at) => [`${Math.floor(at / 5)}`, 300] as const);
      for (const partition of [0, 1]) await sendKeyed(group, events, partition);
      const start = () =>
        group.consume({ groupProtocol, concurrency: 10, maxConcurrentHandlers: 5, handle: () => group.pause(300) });
      const first = await start();
      await group.pause(10_000);
      const second = await start();
      await group.until(() => first.assignment.length === 1);
      await group.pause(500);
      first.pause();
      await group.pause(40_000);
      first.resume();
      await second.close();
      await group.pause(300_000);
      expect([group.committed(0), group.committed(1), group.warnings]).toEqual([1_500, 1_500, []]);
    });
  },
);
