import { expect, test } from 'vitest';
import { messagesOf } from '../index.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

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
      // The group goes on without it, and the loop looks before its member is back.
      if (found.length === 2) {
        group.cluster.faults.delay({ api: 'consumerGroupHeartbeat', times: 5 }, { replyMs: 1_000 });
        group.runtime.stall(60_000);
      }
    }
  });
  expect(new Set(found)).toEqual(new Set(numbers(4)));
});
