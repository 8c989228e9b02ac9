import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { createConsumer } from '@sendonce/consumer';
import { createProducer } from '@sendonce/producer-core';
import { kafkaToolArgs } from '@sendonce/test-services';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test, vi } from 'vitest';

const topic = 'payments';
const partitions = [0, 1, 2, 3];
const pollOptions = { timeout: 60_000, interval: 20 };

test('H5: a group of Java’s client is taken over with its offsets, while both are in it and when Java has gone', async () => {
  const cluster = createMemoryCluster({ topics: { [topic]: { partitions: partitions.length } } });
  await using address = await cluster.listen();
  await using producer = await createProducer({ transport: cluster.transport() });
  const sendToEach = async (value: string): Promise<void> => {
    for (const partition of partitions) await producer.send({ topic, partition, value: `${value} ${partition}` });
  };
  const handled: string[] = [];
  const receiversOf = (value: string): string[] =>
    handled.filter((each) => each.includes(value)).map((each) => each.split(' ')[0]!);
  const areHandled = (value: string) =>
    vi.waitFor(() => expect(receiversOf(value)).toHaveLength(partitions.length), pollOptions);

  const tool = [...(await kafkaToolArgs()), 'org.apache.kafka.tools.consumer.ConsoleConsumer'];
  const group = ['--topic', topic, '--group', 'ledger', '--from-beginning'];
  const shortTimeouts = ['--command-property', 'heartbeat.interval.ms=100'];
  const java = spawn('java', [...tool, '--bootstrap-server', address.brokers.join(','), ...group, ...shortTimeouts]);
  createInterface(java.stdout).on('line', (line) => handled.push(`java ${line}`));
  await sendToEach('alone');
  await areHandled('alone');

  await using ours = await createConsumer({
    transport: createKafkaTransport({ brokers: address.brokers }),
    groupId: 'ledger',
    topics: [topic],
    heartbeatIntervalMs: 100,
    handle: ({ value }) => void handled.push(`ours ${value}`),
  });
  await vi.waitFor(() => expect(ours.assignment).toHaveLength(2), pollOptions);
  await sendToEach('together');
  await areHandled('together');
  expect(receiversOf('together').toSorted()).toEqual(['java', 'java', 'ours', 'ours']);

  java.kill('SIGTERM');
  await once(java, 'exit');
  await sendToEach('taken over');
  await areHandled('taken over');
  expect(receiversOf('alone')).toEqual(Array(4).fill('java'));
  expect(receiversOf('taken over')).toEqual(Array(4).fill('ours'));
  expect(handled).toHaveLength(3 * partitions.length);
});
