import { expect, test } from 'vitest';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

/** Returns the options of a member that offers only an eager assignor, as KafkaJS does. */
function eager({ cluster }: SimulatedGroup) {
  const plain = cluster.transport();
  const transport = changedTransport(plain, {
    request(id, api, body, options) {
      if (api.name !== 'JoinGroup') return plain.request(id, api, body, options);
      const protocols = (body as { protocols: { name: string }[] }).protocols.filter(({ name }) => name === 'range');
      return plain.request(id, api, { ...body, protocols }, options);
    },
  });
  return { transport, groupProtocol: 'classic' } as const;
}

test.each([1, 400])('H5: an eager group with slow handlers settles, with a latency of %i ms', async (latencyMs) => {
  const group = new SimulatedGroup(6, { latencyMs });
  await group.play(async () => {
    for (let partition = 0; partition < 6; partition++) await group.send(numbers(300), partition);
    await group.consume({ ...eager(group), handle: () => group.pause(2_000) });
    for (const afterMs of [7_300, 10_000]) {
      await group.pause(afterMs);
      await group.consume({ groupProtocol: 'classic', handle: () => group.pause(7_000) });
    }
    await group.pause(60_000);
    group.events.length = 0;
    await group.pause(300_000);
    expect(group.eventsOf('partitions-revoked')).toHaveLength(0);
    expect(group.consumers.map(({ assignment }) => assignment.length)).toEqual([2, 2, 2]);
  });
});

test.each<[string, number, (group: SimulatedGroup, join: () => Promise<unknown>) => unknown]>([
  ['added partitions', 6, ({ cluster }) => cluster.addPartitions('payments', 6)],
  ['a new matching topic', 7, ({ cluster }) => cluster.createTopic('payments2', { partitions: 3 })],
  ['a third member', 4, (_, join) => join()],
])('H5: the join after an eager drain covers what changed during the drain: %s', async (_, count, change) => {
  const group = new SimulatedGroup(4);
  await group.play(async () => {
    const join = () =>
      group.consume({
        ...eager(group),
        topics: [/^payments/],
        metadataMaxAgeMs: 5_000,
        handle: () => group.pause(20_000),
      });
    await (await join()).ready();
    await group.send(['slow']);
    await join();
    await group.pause(5_000);
    await change(group, join);
    await group.pause(60_000);
    const owned = group.consumers.flatMap(({ assignment }) => assignment.map((each) => JSON.stringify(each)));
    expect([owned.length, new Set(owned).size]).toEqual([count, count]);
  });
});

test('H5: a static member that is replaced during an eager drain stays out of the group', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    const join = (groupInstanceId: string) =>
      group.consume({ ...eager(group), groupInstanceId, handle: () => group.pause(20_000) });
    const old = await join('a');
    await old.ready();
    await group.send(['slow']);
    await join('b');
    await group.until(() => old.assignment.length === 0);
    await join('a');
    await group.pause(120_000);
    expect(group.consumers.map(({ assignment }) => assignment.length)).toEqual([0, 1, 1]);
  });
});
