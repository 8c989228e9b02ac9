import { offsetCommit } from '@sendonce/kafka-protocol';
import { expect, test, vi } from 'vitest';
import { Coordinator } from '../group/coordinator.ts';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

test.each(['ledger\r', ' ledger', '"ledger"'])(
  'the group ID %j is refused, and the plain one repeats nothing',
  async (groupId) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const handle = vi.fn();
      const before = await group.consume({ handle });
      await group.send(['paid']);
      await group.until(() => group.committed() === 1);
      await before.close();
      await expect(group.consume({ groupId, handle })).rejects.toMatchObject({
        fields: ['groupId'],
        message: expect.stringContaining(`${JSON.stringify(groupId)} has white space or quotes`),
      });
      await group.consume({ handle });
      await group.pause(30_000);
      expect(handle).toHaveBeenCalledOnce();
    });
  },
);

test('a group that has offsets under an ID with white space goes on, even if its coordinator is away at first', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const [groupId, handled] = ['ledger\r', [] as string[]];
    await group.send(['old', 'new']);
    const coordinator = new Coordinator(group.cluster.transport(), groupId, group.runtime);
    const topics = [{ name: 'payments', partitions: [{ partitionIndex: 0, committedOffset: 1n }] }];
    await coordinator.request(offsetCommit, { groupId, topics }, { versions: { min: 8, max: 8 } });
    const plain = group.cluster.transport();
    const request = vi
      .fn(plain.request.bind(plain))
      .mockRejectedValueOnce(Object.assign(new Error('away'), { retriable: true }));
    const transport = changedTransport(plain, { request: request as typeof plain.request });
    await group.consume({ groupId, transport, handle: ({ value }) => void handled.push(String(value)) });
    await group.until(() => handled.length > 0);
    expect([handled, group.warnings]).toEqual([['new'], []]);
  });
});
