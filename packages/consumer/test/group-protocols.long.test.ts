import { createProducer } from '@sendonce/producer-core';
import { defaultKafkaVersion, startKafka } from '@sendonce/test-services';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { Kafka, logLevel } from 'kafkajs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createConsumer } from '../src/index.ts';

const topic = 'payments';
const pollOptions = { timeout: 60_000, interval: 20 };

test.each([
  ['3.9.1', 'classic'],
  [defaultKafkaVersion, 'consumer'],
] as const)(
  'H5: on Kafka %s a consumer chooses the %s protocol, and kafkajs can take its group back',
  async (version, expected) => {
    const kafka = await startKafka({ version });
    onTestFinished(() => kafka.stop());
    await kafka.createTopic({ topic, partitions: 2 });
    const transport = () => createKafkaTransport({ brokers: kafka.bootstrap });
    await using producer = await createProducer({ transport: transport() });
    const handled: string[] = [];
    const receiversOfNext = async (): Promise<string[]> => {
      for (const partition of [0, 1]) await producer.send({ topic, partition, value: '20.00' });
      await vi.waitFor(() => expect(handled).toHaveLength(2), pollOptions);
      return handled.splice(0).toSorted();
    };

    const spoken = new Set<string>();
    await using ours = await createConsumer({
      transport: transport(),
      groupId: 'ledger',
      topics: [topic],
      heartbeatIntervalMs: 200,
      handle: () => void handled.push('ours'),
      hooks: { onEvent: (event) => void (event.type === 'partitions-assigned' && spoken.add(event.groupProtocol)) },
    });
    expect(await receiversOfNext()).toEqual(['ours', 'ours']);
    expect([...spoken]).toEqual([expected]);

    // When kafkajs comes into a classic group, what is not committed is handled again.
    await vi.waitFor(
      async () => expect(await ours.committed()).toMatchObject([{ committed: 1n }, { committed: 1n }]),
      pollOptions,
    );
    const client = new Kafka({ brokers: [...kafka.bootstrap], logLevel: logLevel.NOTHING });
    const theirs = client.consumer({ groupId: 'ledger', maxWaitTimeInMs: 20, heartbeatInterval: 200 });
    onTestFinished(() => theirs.disconnect());
    await theirs.subscribe({ topic, fromBeginning: true });
    await theirs.run({ eachMessage: async () => void handled.push('theirs') });
    await vi.waitFor(() => expect(ours.assignment).toHaveLength(1), pollOptions);
    expect(await receiversOfNext()).toEqual(['ours', 'theirs']);
    await ours.close();
    expect(await receiversOfNext()).toEqual(['theirs', 'theirs']);
  },
);
