import { createProducer } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { SimulatedGroup } from './simulated-group.testkit.ts';

const handle = (): void => {};

test('X7: by KIP-848 transactions go on when another member has come and taken nothing away', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const { cluster, runtime } = group;
    await using transactions = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'a' });
    const first = await group.consume({ groupProtocol: 'consumer', transactions, handle });
    await first.ready();
    await group.pause(10_000);
    await group.consume({ groupProtocol: 'consumer', handle });
    await group.pause(10_000);
    await group.send(['after']);
    await group.pause(10_000);
    expect([first.assignment.length, group.committed(), group.warnings]).toEqual([1, 1, []]);
  });
});

test('H5: by KIP-848 one that closes before the group has answered leaves no partition to wait for its session’s end', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const late = group.cluster.faults.delay({ api: 'consumerGroupHeartbeat' }, { replyMs: 500 });
    const first = await group.consume({ groupProtocol: 'consumer', handle });
    await group.until(() => late.strikes === 1);
    await group.pause(100);
    await first.close();
    const second = await group.consume({ groupProtocol: 'consumer', handle });
    await group.pause(10_000);
    expect(second.assignment).toHaveLength(1);
  });
});
