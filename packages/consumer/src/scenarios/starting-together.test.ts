/** With `from: 'latest'`, a partition without a commit is moving between two members while both are ready. */
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { expect, test } from 'vitest';
import type { ConsumerMessage } from '../index.ts';
import { HeldRequests } from '../testkit/changed-transport.testkit.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const partitions = [0, 1, 2, 3];
const atEnd = { from: 'latest', groupProtocol: 'consumer', handle() {} } as const;

test.each<[string, (group: SimulatedGroup) => unknown]>([
  ['healthy brokers', () => {}],
  [
    'leaders that refuse the first lookup',
    ({ cluster }) =>
      cluster.faults.injectError(protocolErrorCodes.NOT_LEADER_OR_FOLLOWER, { api: 'listOffsets', times: 3 }),
  ],
])('with %s, the members handle all that is sent after both are ready, and nothing older', async (_, disturb) => {
  const group = new SimulatedGroup(partitions.length);
  const send = (value: string) => Promise.all(partitions.map((partition) => group.send([value], partition)));
  const handled: string[] = [];
  const handle = ({ value, partition }: ConsumerMessage) => void handled.push(`${value} ${partition}`);
  await group.play(async () => {
    await send('old');
    const ofFirst = new HeldRequests(group.cluster.transport());
    const ofSecond = new HeldRequests(group.cluster.transport());
    ofFirst.hold('ListOffsets');
    const first = await group.consume({ ...atEnd, handle, transport: ofFirst.transport });
    await group.until(() => first.assignment.length === 4);
    disturb(group);
    const second = await group.consume({ ...atEnd, handle, transport: ofSecond.transport });
    await second.ready();
    ofSecond.hold('ConsumerGroupHeartbeat');
    await group.until(() => first.assignment.length === 2);
    ofFirst.release();
    await first.ready();
    expect(second.assignment).toEqual([]);
    await send('new');
    ofSecond.release();
    await group.pause(30_000);
    expect(second.assignment).toHaveLength(2);
  });
  expect(handled.sort()).toEqual(partitions.map((partition) => `new ${partition}`));
});

test('a commit takes precedence over the log end that a standby has noted', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  const handle = ({ value }: ConsumerMessage) => void handled.push(String(value));
  await group.play(async () => {
    const ofFirst = new HeldRequests(group.cluster.transport());
    ofFirst.hold('ListOffsets');
    const first = await group.consume({ ...atEnd, handle, transport: ofFirst.transport });
    await group.until(() => first.assignment.length === 1);
    await (await group.consume({ ...atEnd, handle })).ready();
    ofFirst.release();
    await first.ready();
    await group.send(['a']);
    await group.until(() => handled.length === 1);
    await first.close();
    await group.send(['b']);
    await group.pause(30_000);
  });
  expect(handled).toEqual(['a', 'b']);
});

test('a standby whose lookup gets no response is ready after two seconds, and at once when asked again', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await (await group.consume(atEnd)).ready();
    const held = new HeldRequests(group.cluster.transport());
    held.hold('OffsetFetch');
    const standby = await group.consume({ ...atEnd, transport: held.transport });
    await group.pause(10_000);
    for (const expectedMs of [2_000, 0]) {
      const startMs = group.runtime.monotonicMs();
      await standby.ready();
      expect(group.runtime.monotonicMs() - startMs).toBeCloseTo(expectedMs, -2);
    }
    held.release();
  });
});
