import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { type ConsumerOptions, retryTopicsThenDeadLetter } from '../index.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const handle = (): void => {};
const protocols = ['auto', 'classic', 'consumer'] as const;

function groupWith(counts: Readonly<Record<string, number>>): SimulatedGroup {
  const topics = Object.entries(counts).map(([topic, partitions]) => [topic, { partitions }]);
  return new SimulatedGroup(1, { topics: Object.fromEntries(topics) });
}

/** Starts members one after another, and returns the topics of each one's partitions. */
async function sharesOf(group: SimulatedGroup, size: number, options: Partial<ConsumerOptions>): Promise<string[]> {
  while (group.consumers.length < size) {
    await group.consume({ handle, ...options });
    await group.pause(15_000);
  }
  return group.consumers.map(({ assignment }) =>
    assignment
      .map(({ topic }) => topic)
      .toSorted()
      .join(' '),
  );
}

test.each(protocols)('H5: members share a topic evenly, whatever its retry topic adds (%s)', async (groupProtocol) => {
  const group = groupWith({ payments: 4, retry: 4 });
  await group.play(async () => {
    const delays = [{ topic: 'retry', afterMs: 1_000 }];
    const onFailure = retryTopicsThenDeadLetter({ delays, producer: await group.producer(), topic: 'dead' });
    expect(await sharesOf(group, 2, { groupProtocol, onFailure })).toEqual(
      Array(2).fill('payments payments retry retry'),
    );
  });
});

test.each(protocols)('H5: members share each of several topics evenly (%s)', async (groupProtocol) => {
  const group = groupWith({ a: 3, b: 6 });
  await group.play(async () => {
    expect(await sharesOf(group, 3, { groupProtocol, topics: ['a', 'b'] })).toEqual(Array(3).fill('a b b'));
  });
});

test.each(protocols)('H5: topics with a single partition are spread (%s)', async (groupProtocol) => {
  const group = groupWith({ a: 1, b: 1, c: 1 });
  await group.play(async () => {
    expect((await sharesOf(group, 3, { groupProtocol, topics: /./ })).toSorted()).toEqual(['a', 'b', 'c']);
  });
});

test.each([{}, { groupProtocol: 'consumer', serverAssignor: 'uniform' }] as const)(
  'H5: no member is idle while another has two partitions (%j)',
  async (options) => {
    const group = groupWith({ a: 2, b: 2 });
    await group.play(async () => {
      expect((await sharesOf(group, 4, { ...options, topics: ['a', 'b'] })).toSorted()).toEqual(['a', 'a', 'b', 'b']);
    });
  },
);

test('H5: a member with several topics does not turn a running KIP-848 group classic', async () => {
  const group = groupWith({ a: 2, b: 2 });
  await group.play(async () => {
    await sharesOf(group, 1, { groupProtocol: 'consumer', topics: ['a', 'b'] });
    expect(await sharesOf(group, 2, { topics: ['a', 'b'] })).toEqual(['a b', 'a b']);
  });
  expect(group.eventsOf('partitions-assigned').filter(({ groupProtocol }) => groupProtocol === 'classic')).toEqual([]);
});

test('H5: a broker without the range assignor uses its own, but a configured assignor that it lacks is reported', async () => {
  const group = groupWith({ a: 2, b: 2 });
  const options = { groupProtocol: 'consumer', topics: ['a', 'b'] } as const;
  await group.play(async () => {
    group.cluster.faults.injectError(protocolErrorCodes.UNSUPPORTED_ASSIGNOR, { api: 'consumerGroupHeartbeat' });
    expect([await sharesOf(group, 1, options), group.warnings]).toEqual([['a a b b'], []]);
    await sharesOf(group, 2, { ...options, serverAssignor: 'fancy' });
    expect(group.consumers[1]!.health().reason).toContain('serverAssignor');
  });
});
