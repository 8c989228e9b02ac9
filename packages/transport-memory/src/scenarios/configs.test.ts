import * as kafka from '@sendonce/kafka-protocol';
import { describe, expect, it } from 'vitest';
import type { MemoryClusterOptions } from '../config/options.ts';
import { createMemoryCluster } from '../index.ts';
import { simulateCluster } from '../testkit/simulated-cluster.testkit.ts';
import { TransactionClient } from '../transaction/transaction-client.testkit.ts';

const payments = { resourceType: 2, resourceName: 'payments' };
const broker = (resourceName: string) => ({ resourceType: 4, resourceName });
const [set, remove, append, subtract] = [0, 1, 2, 3];

function fixture(options: MemoryClusterOptions = {}) {
  const simulated = simulateCluster(options);
  const client = new TransactionClient(simulated.cluster, simulated.runtime, 2);
  return {
    ...simulated,
    client,
    partition: simulated.cluster.partition('payments', 0),
    async alter(
      resource: typeof payments,
      name: string,
      value: string | null,
      configOperation = set,
      validateOnly = false,
    ) {
      const resources = [{ ...resource, configs: [{ name, value, configOperation }] }];
      return (await client.request(kafka.incrementalAlterConfigs, 1, { resources, validateOnly })).responses[0]!
        .errorCode;
    },
    async config(resource: typeof payments, name: string, brokerId = 1) {
      const resources = [{ ...resource, configurationKeys: [name] }];
      return (await client.request(kafka.describeConfigs, 4, { resources, includeSynonyms: true }, brokerId))
        .results[0]!.configs[0];
    },
  };
}

it('takes a config from the topic, the broker, all brokers, the options or the default, in this order', async () => {
  const { alter, config, produce } = fixture({ brokers: 2, maxMessageBytes: 500 });
  await alter(broker(''), 'message.max.bytes', '400');
  await alter(broker('1'), 'message.max.bytes', '10');
  expect((await produce({})).errorCode).toBe(10);
  expect(await config(payments, 'max.message.bytes', 2)).toMatchObject({ value: '400', configSource: 3 });
  await alter(payments, 'max.message.bytes', '200');
  expect((await produce({})).errorCode).toBe(0);
  const { synonyms } = (await config(payments, 'max.message.bytes'))!;
  expect(synonyms.map(({ source, value }) => `${source} ${value}`)).toEqual([
    '1 200',
    '2 10',
    '3 400',
    '4 500',
    '5 1048588',
  ]);
  await alter(payments, 'max.message.bytes', null, remove);
  expect((await produce({})).errorCode).toBe(10);
});

it('appends to and subtracts from a list, starting at its default, unless it only validates', async () => {
  const { alter, config } = fixture();
  expect(await alter(payments, 'cleanup.policy', 'compact', set, true)).toBe(0);
  await alter(payments, 'cleanup.policy', 'compact', append);
  expect((await config(payments, 'cleanup.policy'))?.value).toBe('delete,compact');
  await alter(payments, 'cleanup.policy', 'delete', subtract);
  expect((await config(payments, 'cleanup.policy'))?.value).toBe('compact');
});

it('keeps the options of a topic in IncrementalAlterConfigs, and replaces them in AlterConfigs', async () => {
  const { alter, config, client } = fixture({ topics: { payments: { segmentBytes: 100 } } });
  expect(await alter(payments, 'retention.ms', '5')).toBe(0);
  expect(await config(payments, 'segment.bytes')).toMatchObject({ value: '100', configSource: 1 });
  await client.request(kafka.alterConfigs, 2, {
    resources: [{ ...payments, configs: [{ name: 'preallocate', value: 'TRUE' }] }],
  });
  expect(await config(payments, 'segment.bytes')).toMatchObject({ value: '16777216', configSource: 5 });
  expect(await config(payments, 'preallocate')).toMatchObject({ value: 'true', configSource: 1 });
});

it('stores an unknown broker config and hides its value, as Kafka does', async () => {
  const { alter, config } = fixture();
  expect(await alter(broker('1'), 'plugin.password', 'secret')).toBe(0);
  expect(await config(broker('1'), 'plugin.password')).toMatchObject({
    value: null,
    isSensitive: true,
    synonyms: [{ value: null }],
  });
  expect(await alter(broker('1'), 'log.retention.hours', '1')).toBe(42);
  expect(await alter(broker('1'), 'group.max.size', '1')).toBe(42);
});

describe('a changed config takes effect:', () => {
  it('retention.ms, at the next check', async () => {
    const { alter, produce, runtime, client } = fixture();
    await produce({ count: 3 });
    await alter(payments, 'retention.ms', '1000');
    await runtime.advance(300_000);
    const { topics } = await client.request(kafka.listOffsets, 7, {
      topics: [{ name: 'payments', partitions: [{ timestamp: -2n }] }],
    });
    expect(topics[0]!.partitions[0]!.offset).toBe(3n);
    expect((await produce({})).baseOffset).toBe(3n);
  });

  it('cleanup.policy, on earlier records too', async () => {
    const { alter, produce, partition } = fixture();
    await produce({
      records: [
        { key: null, value: '1' },
        { key: 'a', value: '1' },
        { key: 'a', value: '2' },
      ],
    });
    await alter(payments, 'cleanup.policy', 'compact');
    expect(partition.compact()).toBe(2);
    expect((await produce({})).errorCode).toBe(87);
  });

  it('min.insync.replicas, up to the replication factor', async () => {
    const { alter, produce, cluster } = fixture({ brokers: 2 });
    await alter(payments, 'min.insync.replicas', '3');
    expect((await produce({})).errorCode).toBe(0);
    cluster.broker(2).kill();
    expect((await produce({})).errorCode).toBe(19);
  });

  it('message.timestamp.type', async () => {
    const { alter, produce, runtime } = fixture();
    await alter(payments, 'message.timestamp.type', 'LogAppendTime');
    expect((await produce({ timestampMs: 5 })).logAppendTimeMs).toBe(runtime.wallClockMs());
  });

  it('unclean.leader.election.enable', async () => {
    const { alter, produce, cluster, client, partition, eventsOf } = fixture({ brokers: 2 });
    cluster.broker(2).kill();
    await produce({ count: 2 });
    cluster.broker(1).kill();
    cluster.broker(2).restart();
    expect(partition.leader).toBe(-1);
    client.coordinator = 2;
    await alter(payments, 'unclean.leader.election.enable', 'true');
    expect(eventsOf('unclean-election')).toMatchObject([{ leader: 2, recordsLost: 2 }]);
  });

  it('producer.id.expiration.ms', async () => {
    const { alter, produce, runtime, partition } = fixture();
    await produce({ producerId: 7 });
    await alter(broker(''), 'producer.id.expiration.ms', '10');
    await runtime.advance(10);
    expect(partition.expireProducers()).toEqual([7n]);
  });
});

it("gives Kafka's retention only to the topics that Kafka clients create", async () => {
  const { client, config } = fixture();
  await client.request(kafka.createTopics, 7, {
    topics: [{ name: 'refunds', numPartitions: -1, replicationFactor: -1 }],
  });
  expect((await config({ ...payments, resourceName: 'refunds' }, 'retention.ms'))?.value).toBe('604800000');
  expect((await config(payments, 'retention.ms'))?.value).toBe('-1');
});

it("gives Kafka's single replica to a topic that a Kafka client creates", async () => {
  const { client, cluster } = fixture({ brokers: 3 });
  await client.request(kafka.createTopics, 7, {
    topics: [{ name: 'refunds', numPartitions: -1, replicationFactor: -1 }],
  });
  expect(cluster.partition('refunds', 0).replicas).toHaveLength(1);
});

it('adds partitions on the given brokers, with the configs of the topic', async () => {
  const { client, cluster, produce } = fixture({
    brokers: 3,
    topics: { payments: { replicationFactor: 2, maxMessageBytes: 10 } },
  });
  const topics = [{ name: 'payments', count: 2, assignments: [{ brokerIds: [3, 1] }] }];
  await client.request(kafka.createPartitions, 3, { topics, validateOnly: true });
  expect(() => cluster.partition('payments', 1)).toThrow();
  await client.request(kafka.createPartitions, 3, { topics });
  expect(cluster.partition('payments', 1).replicas).toEqual([3, 1]);
  expect((await produce({ partition: 1, broker: 3 })).errorCode).toBe(10);
});

it('deletes records on the leader only, and never moves the log start back', async () => {
  const { client, produce } = fixture({ brokers: 2 });
  await produce({ count: 5 });
  const deleteBefore = async (offset: bigint, brokerId = 1) =>
    (
      await client.request(
        kafka.deleteRecords,
        2,
        { topics: [{ name: 'payments', partitions: [{ offset }] }] },
        brokerId,
      )
    ).topics[0]!.partitions[0];
  expect(await deleteBefore(2n, 2)).toMatchObject({ errorCode: 6, lowWatermark: -1n });
  for (const [offset, lowWatermark] of [
    [2n, 2n],
    [1n, 2n],
    [-1n, 5n],
  ] as const)
    expect(await deleteBefore(offset)).toMatchObject({ errorCode: 0, lowWatermark });
});

it.each([
  [{ configs: { 'cleanup.polic': 'compact' } }, /Unknown topic config name: cleanup.polic/],
  [{ configs: { 'retention.ms': -2 } }, /retention.ms: Value must be at least -1/],
  [{ configs: { 'retention.ms': null as never } }, /configs.retention.ms must be/],
  [{ retentionMs: 1, configs: { 'retention.ms': 2 } }, /either retentionMs or the config retention.ms/],
])('names the invalid config in the topic options %j', (options, message) => {
  expect(() => createMemoryCluster({ topics: { payments: options } })).toThrow(message);
});
