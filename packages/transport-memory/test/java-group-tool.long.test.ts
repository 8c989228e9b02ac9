import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { createProducer } from '@sendonce/producer-core';
import { kafkaToolArgs } from '@sendonce/test-services';
import { expect, it } from 'vitest';
import { createMemoryCluster } from '../src/index.ts';

it("Kafka's own tool for groups shows a group’s offsets, and resets them", async () => {
  const cluster = createMemoryCluster({ brokers: 3, topics: { payments: {} } });
  await using address = await cluster.listen();
  const toolArgs = await kafkaToolArgs();
  const tool = async (...args: string[]): Promise<string> => {
    const main = 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand';
    const all = [...toolArgs, main, '--bootstrap-server', address.brokers.join(','), '--group', 'ledger', ...args];
    return (await promisify(execFile)('java', all, { timeout: 100_000 })).stdout;
  };
  await using producer = await createProducer({ transport: cluster.transport() });
  for (const value of ['one', 'two', 'three']) await producer.send({ topic: 'payments', value });
  const consumer = cluster.consumer({ groupId: 'ledger', topics: ['payments'] });
  for await (const { offset } of consumer) if (offset === 1n) break;
  await consumer.commit();
  expect(await tool('--describe')).toMatch(/ledger +payments +0 +2 +3 +1 +ledger-1 +\/127.0.0.1 +ledger-1/);
  await consumer.close();
  await tool('--reset-offsets', '--to-earliest', '--all-topics', '--execute');
  expect(cluster.committedOffset('ledger', 'payments', 0)).toBe(0);
});
