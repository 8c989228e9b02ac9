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

test('ready() waits for a slow lookup of the ends, and does not repeat it when asked again', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await (await group.consume(atEnd)).ready();
    const held = new HeldRequests(group.cluster.transport());
    held.hold('OffsetFetch');
    const standby = await group.consume({ ...atEnd, transport: held.transport });
    let isReady = false;
    void standby.ready().then(() => (isReady = true));
    await group.pause(20_000);
    expect(isReady).toBe(false);
    held.release();
    await group.until(() => isReady);
    held.hold('OffsetFetch');
    await standby.ready();
    held.release();
  });
});

test('health() says which end ready() waits for, and close() ends the wait', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const times = Number.POSITIVE_INFINITY;
    group.cluster.faults.injectError(protocolErrorCodes.NOT_LEADER_OR_FOLLOWER, { api: 'listOffsets', times });
    const first = await group.consume(atEnd);
    await group.until(() => first.assignment.length === 1);
    const standby = await group.consume(atEnd);
    const ready = standby.ready();
    await group.pause(30_000);
    expect(standby.health().blocked).toMatchObject([{ reason: expect.stringContaining('end offset of payments-0') }]);
    await standby.close();
    await ready;
  });
});
