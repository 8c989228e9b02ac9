import { createProducer } from '@sendonce/producer-core';
import { startKafka } from '@sendonce/test-services';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { expect, test, vi } from 'vitest';
import { createConsumer } from '../src/index.ts';
import { fetchLog } from '../src/testkit/tap-fetches.testkit.ts';

const topic = 'payments';
const partitions = [0, 1, 2];
const logger = { info: () => {}, warn: () => {} };
const pollOptions = { timeout: 180_000, interval: 100 };

test('with a rack, a real cluster serves records from the replica there, and from the leaders while it is down', async () => {
  await using kafka = await startKafka({
    brokers: 3,
    racks: ['a', 'b', 'c'],
    config: { 'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector' },
  });
  await kafka.createTopic({ topic, partitions: partitions.length, replicationFactor: 3 });
  const connect = () => createKafkaTransport({ brokers: kafka.bootstrap });
  await using producer = await createProducer({ transport: connect(), logger });
  const { log, transport } = fetchLog(connect());
  const sent: string[] = [];
  const handled: string[][] = partitions.map(() => []);
  await using _consumer = await createConsumer({
    transport,
    groupId: 'ledger',
    topics: [topic],
    rack: 'c',
    logger,
    handle: ({ partition, value }) => void handled[partition]!.push(String(value)),
  });
  /** Sends a record to each partition, and returns the brokers from which the consumer got records. */
  const sourcesOfNextRecords = async (): Promise<number[]> => {
    log.length = 0;
    const value = String(sent.length);
    sent.push(value);
    await Promise.all(partitions.map((partition) => producer.send({ topic, partition, value })));
    await vi.waitFor(() => expect(handled).toEqual(partitions.map(() => sent)), pollOptions);
    return [...new Set(log.flatMap(({ brokerId, recordBytes }) => (recordBytes > 0 ? [brokerId] : [])))];
  };
  // A leader recommends only a follower that has caught up.
  const untilServedInRack = async (): Promise<void> => {
    while (String(await sourcesOfNextRecords()) !== '3');
  };

  await untilServedInRack();
  await kafka.kill(3);
  expect(await sourcesOfNextRecords()).not.toContain(3);
  await kafka.restart(3);
  await untilServedInRack();
}, 600_000);
