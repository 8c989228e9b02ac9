import type { FaultMatch } from '@sendonce/transport-memory';
import { describe, expect, test } from 'vitest';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

type Api = NonNullable<FaultMatch['api']>;

const times = Number.POSITIVE_INFINITY;
const ofConsumers: readonly Api[] = [
  'findCoordinator',
  'describeGroups',
  'joinGroup',
  'syncGroup',
  'heartbeat',
  'consumerGroupHeartbeat',
  'offsetFetch',
  'listOffsets',
  'fetch',
  'offsetCommit',
];

describe.each(groupProtocols)('with the %s protocol', (groupProtocol) => {
  test.each([
    ['every response takes 4 s', [...ofConsumers, 'apiVersions', 'metadata'], 4_000],
    ['every response takes 25 s', [...ofConsumers, 'apiVersions', 'metadata'], 25_000],
    ...ofConsumers.map((api) => [`only ${api} takes 13 s`, [api], 13_000] as const),
  ] as const)('H1: a consumer starts, handles and commits while %s', async (_, apis, replyMs) => {
    const group = new SimulatedGroup(1);
    const handled: string[] = [];
    await group.play(async () => {
      await group.send(numbers(3));
      for (const api of apis) group.cluster.faults.delay({ api, times }, { replyMs });
      await group.consume({ groupProtocol, handle: ({ value }) => handled.push(String(value)) });
      await group.until(() => group.committed() === 3);
      await group.pause(60_000);
      expect(handled).toEqual(numbers(3));
      expect(group.eventsOf('partitions-lost')).toEqual([]);
      group.cluster.faults.clear();
    }, 400_000);
  });

  test('H2: brokers that turn slow delay messages and commits by their response time, and no request fails', async () => {
    const group = new SimulatedGroup(1);
    const handled: string[] = [];
    await group.play(async () => {
      const consumer = await group.consume({ groupProtocol, handle: ({ value }) => handled.push(String(value)) });
      await consumer.ready();
      await group.producer();
      await group.pause(5_000);
      for (const api of [...ofConsumers, 'apiVersions'] as const)
        group.cluster.faults.delay({ api, times }, { replyMs: 20_000 });
      for (const value of numbers(3)) {
        await group.send([value]);
        await group.pause(62_000);
        expect(group.committed()).toBe(Number(value) + 1);
      }
      expect(handled).toEqual(numbers(3));
      for (const { reason } of group.eventsOf('trouble')) expect(reason).toMatch(/has not responded to a fetch/);
      group.cluster.faults.clear();
    });
  });
});

test.each([
  ['fetch', 4_000],
  ['listOffsets', 6_000],
  ['offsetFetch', 8_000],
  ['syncGroup', 14_000],
] as const)('H1: lost %s responses cost less than %i ms each', async (api, costMs) => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(['one']);
    group.cluster.faults.loseReply({ api, times: 3 });
    await group.consume({ groupProtocol: 'classic', handle: () => {} });
    await group.until(() => group.committed() === 1);
    expect(group.runtime.monotonicMs()).toBeLessThan(3 * costMs);
  });
});

test('H1: a start offset lookup does not wait for a frozen leader that has been replaced', async () => {
  const group = new SimulatedGroup(3, { sessionTimeoutMs: 2_000 });
  await group.play(async () => {
    group.cluster.faults.delay({ api: 'offsetFetch' }, { replyMs: 1_000 });
    const consumer = await group.consume({ groupProtocol: 'consumer', handle: () => {} });
    await group.until(() => consumer.assignment.length === 3);
    const frozen = group.cluster.broker(3);
    frozen.pause();
    const frozenAtMs = group.runtime.monotonicMs();
    await consumer.ready();
    expect(group.runtime.monotonicMs() - frozenAtMs).toBeGreaterThan(2_000);
    expect(group.runtime.monotonicMs() - frozenAtMs).toBeLessThan(7_000);
    frozen.resume();
  });
});

test('H5: a member stops starting messages when its session ends, although its heartbeat is still pending', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const consumer = await group.consume({ groupProtocol: 'classic', sessionTimeoutMs: 10_000, handle: () => {} });
    await consumer.ready();
    for (const api of ['heartbeat', 'apiVersions'] as const) group.cluster.faults.loseRequest({ api, times });
    await group.pause(10_100);
    expect(consumer.health().partitions[0]!.state).toBe('paused');
    group.cluster.faults.clear();
  });
});

test('H1: lookups of start offsets that seem lost are reported as a wait, not as a failure', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(numbers(3));
    group.cluster.faults.delay({ api: 'offsetFetch', times }, { replyMs: 2_000 });
    group.cluster.faults.delay({ api: 'listOffsets', times }, { replyMs: 25_000 });
    await group.consume({ handle: () => {} });
    await group.until(() => group.committed() === 3);
    expect(group.eventsOf('trouble').map(({ reason }) => reason)).toEqual([
      'The start offset of the partition is being looked up.',
    ]);
    group.cluster.faults.clear();
  }, 400_000);
});
