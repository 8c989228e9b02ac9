import { expect, test } from 'vitest';
import { groupErrorCodes } from './group/group-errors.ts';
import { SimulatedGroup } from './simulated-group.testkit.ts';

const handle = (): void => {};
const api = 'consumerGroupHeartbeat';

test('H5: by KIP-848 a member keeps its partitions when the answer with its new epoch gets lost', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    const first = await group.consume({ handle });
    const second = await group.consume({ handle });
    await group.pause(20_000);
    await second.close();
    group.cluster.faults.loseReply({ api });
    await group.pause(12_000);
    expect([first.assignment.length, group.eventsOf('partitions-lost')]).toEqual([2, []]);
  });
});

test('H5: by KIP-848 a member whose epoch was refused does not wait for the end of its own session', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    const first = await group.consume({ handle });
    const second = await group.consume({ handle });
    await group.pause(20_000);
    await second.close();
    await group.pause(5_000);
    group.cluster.faults.answerWith(groupErrorCodes.FENCED_MEMBER_EPOCH, { api });
    await group.pause(5_000);
    expect([first.assignment.length, group.eventsOf('partitions-lost').length]).toEqual([2, 1]);
  });
});

test('by KIP-848 a consumer is not ready before it knows the names of the topics that it was given', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    group.cluster.faults.delay({ api: 'metadata' }, { replyMs: 1_000 });
    const consumer = await group.consume({ from: 'latest', handle: ({ value }) => handled.push(String(value)) });
    await group.pause(200);
    await consumer.ready();
    await group.send(['first']);
    await group.pause(5_000);
  });
  expect(handled).toEqual(['first']);
});
