import { createProducer } from '@sendonce/producer-core';
import { Kafka, logLevel } from 'kafkajs';
import { expect, it, vi } from 'vitest';
import { createMemoryCluster } from '../index.ts';

it('M9: kafkajs and a consumer in this process share the partitions of one group, and none of them twice', async () => {
  const cluster = createMemoryCluster({ brokers: 3, topics: { payments: { partitions: 4 } } });
  await using address = await cluster.listen();
  const seen: string[] = [];
  const kafka = new Kafka({ brokers: [...address.brokers], logLevel: logLevel.NOTHING });
  const theirs = kafka.consumer({ groupId: 'ledger', heartbeatInterval: 50 });
  await theirs.connect();
  await theirs.subscribe({ topic: 'payments', fromBeginning: true });
  await theirs.run({
    autoCommitThreshold: 1,
    eachMessage: async ({ partition, message }) => void seen.push(`kafkajs ${partition} ${message.value}`),
  });
  await using producer = await createProducer({ transport: cluster.transport() });
  const send = (value: string) =>
    Promise.all([0, 1, 2, 3].map((partition) => producer.send({ topic: 'payments', partition, value })));
  await send('first');
  await vi.waitFor(() => expect(seen).toHaveLength(4), 10_000);

  await using ours = cluster.consumer({ groupId: 'ledger', topics: ['payments'] });
  void (async () => {
    for await (const { partition, value } of ours) seen.push(`ours ${partition} ${value}`);
  })();
  await vi.waitFor(() => expect(ours.assignment).toHaveLength(2), 10_000);
  seen.length = 0;
  await send('second');
  await vi.waitFor(() => expect(seen).toHaveLength(4), 10_000);
  expect(new Set(seen.map((each) => each.split(' ')[1])).size).toBe(4);
  expect(seen.filter((each) => each.startsWith('ours'))).toHaveLength(2);

  await theirs.disconnect();
  await vi.waitFor(() => expect(ours.assignment).toHaveLength(4), 10_000);
});
