import { consumerGroupHeartbeat, findCoordinator, heartbeat, joinGroup, offsetCommit } from '@sendonce/kafka-protocol';
import { TransportError } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import type { ConsumerMessage } from '../index.ts';
import { refuseRequests } from '../testkit/refuse-requests.testkit.ts';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

test.each(groupProtocols)(
  'H5: partitions move to a member that joins, one by one, and the others never stop (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(4);
    const handled: string[] = [];
    const handler = (name: string) => (message: ConsumerMessage) => handled.push(`${name} ${message.partition}`);
    await group.play(async () => {
      const first = await group.consume({ groupProtocol, handle: handler('one') });
      await group.until(() => first.assignment.length === 4);
      const second = await group.consume({ groupProtocol, handle: handler('two') });
      await group.until(() => second.assignment.length === 2);
      expect(first.assignment.length).toBe(2);
      const third = await group.consume({ groupProtocol, handle: handler('three') });
      await group.until(() => third.assignment.length === 1);
      const all = [first, second, third].flatMap(({ assignment }) => assignment.map(({ partition }) => partition));
      expect(all.toSorted()).toEqual([0, 1, 2, 3]);
      // Nobody gave up more than had to move.
      expect(group.eventsOf('partitions-revoked').flatMap(({ partitions }) => partitions)).toHaveLength(3);
      await Promise.all([0, 1, 2, 3].map((partition) => group.send(['x'], partition)));
      await group.until(() => handled.length === 4);
      await second.close();
      await group.until(() => first.assignment.length + third.assignment.length === 4);
    });
    expect(handled).toHaveLength(4);
  },
);

test.each(groupProtocols)(
  'H5: what a handler of a revoked partition finishes in time is committed, and the next owner starts after it (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(2);
    const handled: string[] = [];
    await group.play(async () => {
      await Promise.all([0, 1].map((partition) => group.send(numbers(3), partition)));
      let reported = 0;
      const handle = async (message: ConsumerMessage, { signal }: { signal: AbortSignal }) => {
        handled.push(`${message.partition} ${message.value}`);
        if (String(message.value) !== '1') return;
        signal.addEventListener('abort', () => reported++);
        await group.pause(20_000);
      };
      const first = await group.consume({ groupProtocol, handle });
      await group.until(() => handled.length === 4);
      const second = await group.consume({ groupProtocol, handle });
      await group.until(() => second.assignment.length === 1);
      expect(first.assignment).toHaveLength(1);
      expect(reported).toBe(1);
      await group.until(() => group.committed(0) === 3 && group.committed(1) === 3);
    });
    expect(handled.toSorted()).toEqual(['0 0', '0 1', '0 2', '1 0', '1 1', '1 2']);
  },
);

test.each(groupProtocols)(
  'H5: heartbeats continue while a handler outlasts the session timeout (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(1);
    let handled = 0;
    await group.play(async () => {
      await group.send(['slow']);
      await group.consume({
        groupProtocol,
        handle: async () => {
          handled++;
          await group.pause(300_000);
        },
      });
      await group.until(() => group.committed() === 1);
    });
    expect(handled).toBe(1);
    expect(group.eventsOf('partitions-lost')).toEqual([]);
  },
);

test.each(groupProtocols)(
  'H5: a member that was frozen for longer than the session starts no message before its assignment is confirmed (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(1);
    const handled: string[] = [];
    await group.play(async () => {
      for (const value of numbers(100)) await group.send([value]);
      const handler = (name: string) => async (message: ConsumerMessage) => {
        handled.push(`${name} ${message.value}`);
        await group.pause(10);
      };
      await group.consume({ groupProtocol, handle: handler('one') });
      await group.until(() => handled.length === 20);
      // The whole process stands still, the group does not.
      const committed = group.committed()!;
      group.runtime.stall(60_000);
      await group.until(() => group.committed() === 100);
      expect(group.eventsOf('frozen')).toHaveLength(1);
      expect(group.eventsOf('partitions-lost')).toHaveLength(1);
      expect(committed).toBeLessThanOrEqual(20);
    });
    // What ran when it stood still, and what was not committed, is handled again, and nothing else.
    expect(handled.length).toBeLessThan(100 + 25);
    expect(new Set(handled).size).toBe(100);
  },
);

test('H1: a frozen member that has kept its partitions resumes without any other event', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    // This protocol's session is the broker's, and longer.
    const consumer = await group.consume({
      groupProtocol: 'consumer',
      sessionTimeoutMs: 3_000,
      heartbeatIntervalMs: 1_000,
      handle: ({ value }) => handled.push(String(value)),
    });
    await consumer.ready();
    await group.pause(500);
    group.runtime.stall(10_000);
    await group.until(() => group.eventsOf('frozen').length === 1);
    await group.send(['after']);
    await group.pause(10_000);
    expect(handled).toEqual(['after']);
  });
});

test('H5: a member that closes during a rebalance still commits its last messages', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  const handle = ({ value }: ConsumerMessage) => handled.push(String(value));
  await group.play(async () => {
    const first = await group.consume({
      groupProtocol: 'classic',
      commitIntervalMs: 60_000,
      heartbeatIntervalMs: 100,
      handle,
    });
    await group.send(['one']);
    await group.until(() => group.committed() === 1);
    await group.send(['two']);
    await group.until(() => handled.length === 2);
    // The group has a new generation, and its member has not learned of it yet.
    const joins = group.cluster.faults.delay({ api: 'joinGroup', times: 3 }, { replyMs: 300 });
    const joining = group.consume({ groupProtocol: 'classic', handle });
    await group.until(() => joins.timesTriggered === 3);
    await group.pause(100);
    await first.close();
    expect(group.committed()).toBe(2);
    await (await joining).ready();
    await group.pause(5_000);
  });
  expect(handled).toEqual(['one', 'two']);
});

test.each(groupProtocols)(
  'H1: a partition that is reassigned while its earlier handler still runs waits for it, and reports that (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(1);
    const handled: string[] = [];
    const stuck = Promise.withResolvers<void>();
    await group.play(async () => {
      await group.send(numbers(3));
      const consumer = await group.consume({
        groupProtocol,
        handle: async ({ value }) => {
          handled.push(String(value));
          if (handled.length === 2) await stuck.promise;
        },
      });
      await group.until(() => handled.length === 2 && group.committed() === 1);
      // The group continues without it, and then it has its partition again.
      group.runtime.stall(60_000);
      await group.until(() => group.eventsOf('partitions-assigned').length === 2);
      await group.pause(90_000);
      expect(handled).toEqual(['0', '1']);
      const { canHandle, blocked, partitions } = consumer.health();
      expect([canHandle, partitions]).toMatchObject([false, [{ state: 'blocked', offset: '1' }]]);
      expect(blocked).toMatchObject([{ name: 'partition payments-0' }]);
      stuck.resolve();
      await group.until(() => group.committed() === 3 && consumer.health().blocked.length === 0);
    });
    expect(handled).toEqual(['0', '1', '1', '2']);
  },
);

test.each(groupProtocols)(
  'H5: a member that cannot reach its coordinator for a session timeout starts no new message (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(1);
    const handled: string[] = [];
    let isCutOff = false;
    const groupRequests: readonly unknown[] = [
      consumerGroupHeartbeat,
      findCoordinator,
      heartbeat,
      joinGroup,
      offsetCommit,
    ].map(({ key }) => key);
    const silence = new TransportError('No response.', { sent: 'maybe' });
    const refusalOf = (api: unknown) => (isCutOff && groupRequests.includes(api) ? silence : null);
    await group.play(async () => {
      const first = await group.consume({
        groupProtocol,
        transport: refuseRequests(group.cluster.transport(), refusalOf),
        handle: ({ value }) => handled.push(`first ${value}`),
      });
      await first.ready();
      isCutOff = true;
      await group.consume({ groupProtocol, handle: ({ value }) => handled.push(`second ${value}`) });
      await group.pause(60_000);
      await group.send(numbers(3));
      await group.until(() => group.committed() === 3);
      isCutOff = false;
      await group.until(() => group.eventsOf('partitions-lost').length === 1);
      await group.until(() => first.health().canHandle);
    });
    expect(handled).toEqual(numbers(3).map((each) => `second ${each}`));
  },
);

test('H5: a member that cannot rejoin in a rebalance starts no new message', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  let isCutOff = false;
  const silence = new TransportError('No response.', { sent: 'maybe' });
  await group.play(async () => {
    const first = await group.consume({
      groupProtocol: 'classic',
      transport: refuseRequests(group.cluster.transport(), (api) =>
        isCutOff && api === joinGroup.key ? silence : null,
      ),
      handle: ({ value }) => handled.push(`first ${value}`),
    });
    await first.ready();
    isCutOff = true;
    const second = await group.consume({
      groupProtocol: 'classic',
      handle: ({ value }) => handled.push(`second ${value}`),
    });
    await second.ready();
    // The session's time, and what others may need to give up their partitions.
    await group.pause(75_000);
    await group.send(numbers(3));
    await group.until(() => group.committed() === 3);
    isCutOff = false;
    await group.until(() => first.health().canHandle);
  });
  expect(handled).toEqual(numbers(3).map((each) => `second ${each}`));
});
