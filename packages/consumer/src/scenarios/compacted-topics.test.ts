import { createProducer } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

test('a compacted log is read across gaps, empty batches and markers, and committed to its end', async () => {
  const configs = { 'cleanup.policy': 'compact', 'delete.retention.ms': 0 };
  const group = new SimulatedGroup(1, { topics: { payments: { configs } } });
  const { cluster, runtime } = group;
  const partition = cluster.partition('payments', 0);
  const handled: string[] = [];
  await group.play(async () => {
    await group.send(['1'], 0, { key: 'a' });
    await group.send(['1', '2'], 0, { key: 'b' });
    await using producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'ledger' });
    const aborted = producer.transaction(async (tx) => {
      await tx.send({ topic: 'payments', key: 'b', value: 'aborted' });
      throw new Error('abort');
    });
    await expect(aborted).rejects.toThrow();
    await producer.transaction((tx) => tx.send({ topic: 'payments', key: 'c', value: '1' }));
    await (await group.producer()).send({ topic: 'payments', key: 'a', value: null });
    for (let pass = 0; pass < 3; pass++) partition.compact();
    const consumer = await group.consume({
      handle: ({ offset, key, value }) => handled.push(`${offset} ${key} ${value}`),
    });
    await group.until(() => group.committed() === partition.logEndOffset);
    expect(consumer.health().missed).toEqual([]);
  });
  expect(partition.log().map(({ baseOffset, count }) => [baseOffset, count])).toEqual([
    [1, 1],
    [5, 1],
    [6, 1],
    [7, 0],
  ]);
  expect(handled).toEqual(['2 b 2', '5 c 1']);
  expect(group.eventsOf('messages-missed')).toEqual([]);
});
