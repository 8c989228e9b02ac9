import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { messagesOf } from '../../index.ts';
import { numbers, SimulatedGroup } from '../../testkit/simulated-group.testkit.ts';

test('a script reads to the end, and continues from there the next time', async () => {
  const group = new SimulatedGroup(2);
  const read = async (): Promise<string[]> => {
    const found: string[] = [];
    const options = { groupId: 'script', topics: ['payments'], runtime: group.runtime, untilEnd: true };
    for await (const { value } of messagesOf({ ...options, transport: group.cluster.transport() }))
      found.push(String(value));
    return found.toSorted();
  };
  await group.play(async () => {
    await Promise.all([group.send(numbers(3)), group.send(numbers(3, 3), 1)]);
    expect(await read()).toEqual(numbers(6));
    expect(await read()).toEqual([]);
    await group.send(['more']);
    expect(await read()).toEqual(['more']);
  });
});

test('the message at which a loop is left comes again', async () => {
  const group = new SimulatedGroup(1);
  const found: string[] = [];
  await group.play(async () => {
    await group.send(numbers(4));
    for (const last of ['1', '3']) {
      const transport = group.cluster.transport();
      for await (const { value } of messagesOf({
        groupId: 'script',
        topics: ['payments'],
        runtime: group.runtime,
        transport,
      })) {
        found.push(String(value));
        if (String(value) === last) break;
      }
    }
  });
  expect(found).toEqual(['0', '1', '1', '2', '3']);
});

test('a script whose member has no partition for a moment has not read everything', async () => {
  const group = new SimulatedGroup(1);
  const found: string[] = [];
  await group.play(async () => {
    await group.send(numbers(4));
    const transport = group.cluster.transport();
    const options = { groupId: 'script', topics: ['payments'], runtime: group.runtime, transport, untilEnd: true };
    for await (const { value } of messagesOf({ ...options, logger: { info: () => {}, warn: () => {} } })) {
      found.push(String(value));
      // The group continues without it, and the loop looks before its member is back.
      if (found.length === 2) {
        group.cluster.faults.delay({ api: 'consumerGroupHeartbeat', times: 5 }, { replyMs: 1_000 });
        group.runtime.stall(60_000);
      }
    }
  });
  expect(new Set(found)).toEqual(new Set(numbers(4)));
});

async function allOf<T>(loop: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const each of loop) all.push(each);
  return all;
}

function untilEnd(group: SimulatedGroup, topics: string | RegExp = 'payments') {
  const { cluster, runtime } = group;
  const logger = { info: () => {}, warn: () => {} };
  return messagesOf({ groupId: 'ledger', topics, runtime, transport: cluster.transport(), logger, untilEnd: true });
}

test('a script ends although messages keep arriving, and leaves those for the next run', async () => {
  const group = new SimulatedGroup(3);
  const found: string[] = [];
  await group.play(async () => {
    await Promise.all([group.send(['old', 'old']), group.send(Array(20).fill('old'), 1)]);
    for await (const { value } of untilEnd(group, /^pay/)) {
      if (found.push(String(value)) > 22) break;
      for (const partition of [0, 1, 2]) await group.send(['new'], partition);
      await group.pause(100);
    }
    expect([found, [0, 1, 2].map((each) => group.committed(each))]).toEqual([Array(22).fill('old'), [2, 20, 0]]);
    expect(await allOf(untilEnd(group))).toHaveLength(66);
  });
});

test('a script does not take a partition whose end offset is unknown at first for empty', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(numbers(3));
    group.cluster.faults.injectError(protocolErrorCodes.NOT_LEADER_OR_FOLLOWER, { api: 'listOffsets', times: 4 });
    expect(await allOf(untilEnd(group))).toHaveLength(3);
  });
});

test('a script ends when there is nothing for it to read', async () => {
  const group = new SimulatedGroup(1, { autoCreateTopics: false });
  await group.play(async () => {
    await expect(allOf(untilEnd(group, 'paymnets'))).rejects.toMatchObject({ code: 'TOPIC_UNKNOWN' });
    expect(await allOf(untilEnd(group, /^refunds/))).toEqual([]);
    await group.send(numbers(3));
    await (await group.consume({ handle: () => group.pause(10_000) })).ready();
    // The other member keeps the only partition.
    expect([await allOf(untilEnd(group)), group.committed()]).toEqual([[], 3]);
  });
});

test('a script ends when its topic is replaced by a shorter one', async () => {
  const group = new SimulatedGroup(1, { autoCreateTopics: false });
  await group.play(async () => {
    await group.send(numbers(3));
    group.cluster.faults.delay({ api: 'fetch' }, { requestMs: 2_000 });
    const reading = allOf(untilEnd(group));
    await group.pause(1_000);
    group.cluster.deleteTopic('payments');
    group.cluster.createTopic('payments', {});
    expect(await reading).toEqual([]);
  });
});

test('leaving the loop during a rebalance does not wait for the drain timeout', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    await Promise.all([group.send(['x']), group.send(['x'], 1)]);
    const loop = untilEnd(group);
    await loop.next();
    await group.consume({ handle: () => {} });
    await group.pause(4_000);
    const startMs = group.runtime.monotonicMs();
    await loop.return();
    expect(group.runtime.monotonicMs() - startMs).toBeLessThan(2_000);
  });
});
