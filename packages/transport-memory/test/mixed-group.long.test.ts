import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { consumerGroupDescribe, findCoordinator } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { kafkaToolArgs } from '@sendonce/test-services';
import { Kafka, logLevel } from 'kafkajs';
import { expect, it, vi } from 'vitest';
import { createMemoryCluster } from '../src/index.ts';

const partitions = 6;
const pollOptions = { timeout: 60_000, interval: 100 };

/** One member speaks the classic protocol, one that of KIP-848 over the wire, and one lives in this process. */
it("kafkajs, Java's consumer with the new protocol, and one in this process share a group through a rebalance", async () => {
  const cluster = createMemoryCluster({ brokers: 3, topics: { payments: { partitions } } });
  await using address = await cluster.listen();
  const transport = cluster.transport();
  const options = { timeoutMs: 5_000, connection: 'tool' };
  const assignedPartitions = async () => {
    const { body: found } = await transport.request(null, findCoordinator, { coordinatorKeys: ['ledger'] }, options);
    const coordinator = found.coordinators[0]!.nodeId;
    const { body } = await transport.request(coordinator, consumerGroupDescribe, { groupIds: ['ledger'] }, options);
    const [group] = body.groups;
    const counts = group!.members.map(({ assignment }) =>
      assignment.topicPartitions.reduce((sum, part) => sum + part.partitions.length, 0),
    );
    return { state: group!.groupState, counts };
  };

  const seen: string[] = [];
  const kafka = new Kafka({ brokers: [...address.brokers], logLevel: logLevel.NOTHING });
  const kafkajs = kafka.consumer({ groupId: 'ledger', heartbeatInterval: 100 });
  await kafkajs.connect();
  await kafkajs.subscribe({ topic: 'payments', fromBeginning: true });
  await kafkajs.run({ eachMessage: async ({ message }) => void seen.push(`kafkajs ${message.value}`) });

  const toolArgs = await kafkaToolArgs();
  const tool = [...toolArgs, 'org.apache.kafka.tools.consumer.ConsoleConsumer'];
  const group = [
    '--topic',
    'payments',
    '--group',
    'ledger',
    '--command-property',
    'group.protocol=consumer',
    '--from-beginning',
  ];
  const java = spawn('java', [...tool, '--bootstrap-server', address.brokers.join(','), ...group]);
  java.stdout.on('data', (chunk: Buffer) => {
    for (const line of chunk.toString().trim().split('\n')) seen.push(`java ${line}`);
  });
  await using inProcess = cluster.consumer({ groupId: 'ledger', topics: ['payments'] });
  const reading = (async () => {
    for await (const { value } of inProcess) seen.push(`ours ${value}`);
  })();

  await using producer = await createProducer({ transport: cluster.transport() });
  const sendToEach = async (value: string): Promise<void> => {
    const all = Array.from({ length: partitions }, (_, partition) => partition);
    await Promise.all(
      all.map((partition) => producer.send({ topic: 'payments', partition, value: `${value} ${partition}` })),
    );
  };
  const whoGot = (value: string) => seen.filter((line) => line.includes(value)).map((line) => line.split(' ')[0]);

  await vi.waitFor(
    async () => expect(await assignedPartitions()).toEqual({ state: 'Stable', counts: [2, 2, 2] }),
    pollOptions,
  );
  await sendToEach('first');
  await vi.waitFor(() => expect(whoGot('first')).toHaveLength(partitions), pollOptions);
  expect(whoGot('first').toSorted()).toEqual(['java', 'java', 'kafkajs', 'kafkajs', 'ours', 'ours']);

  java.kill('SIGTERM');
  await once(java, 'exit');
  await vi.waitFor(
    async () => expect(await assignedPartitions()).toEqual({ state: 'Stable', counts: [3, 3] }),
    pollOptions,
  );
  await sendToEach('second');
  await vi.waitFor(() => expect(whoGot('second')).toHaveLength(partitions), pollOptions);
  expect(whoGot('second')).not.toContain('java');
  await kafkajs.disconnect();
  await inProcess.close();
  await reading;
  await transport.close();
});
