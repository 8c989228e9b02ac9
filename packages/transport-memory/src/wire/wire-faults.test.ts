import { createTopics, fetch, listOffsets, metadata, offsetCommit } from '@sendonce/kafka-protocol';
import { expect, it } from 'vitest';
import { createMemoryCluster, type MemoryCluster } from '../index.ts';
import { batchOf, produceOne } from '../testkit/batches.testkit.ts';
import { RawClient } from './raw-client.testkit.ts';

const topics = { payments: {}, refunds: {} };
const commitTo = (name: string) => ({
  groupId: 'billing',
  topics: [{ name, partitions: [{ partitionIndex: 0, committedOffset: 7n }] }],
});

it('a fault matches any API by the topic in its request', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  cluster.faults.injectError(6, { api: 'listOffsets', topic: 'refunds' });
  const request = async (name: string) => {
    const response = await client.request(listOffsets, 3, { topics: [{ name, partitions: [{ timestamp: -1n }] }] });
    return response.topics[0]!.partitions[0]!.errorCode;
  };
  expect([await request('payments'), await request('refunds'), await request('refunds')]).toEqual([0, 6, 0]);
  const lost = cluster.faults.resetConnection({ api: 'offsetCommit', topic: 'refunds' }, 'after');
  await client.request(offsetCommit, 2, commitTo('payments'));
  expect(lost.timesTriggered).toBe(0);
  client.send(offsetCommit, 2, 1, commitTo('refunds'));
  await client.closed;
  expect(cluster.committedOffset('billing', 'refunds', 0)).toBe(7);
  expect(cluster.events.at(-1)).toMatchObject({
    type: 'connection-reset',
    partitions: [{ topic: 'refunds', partition: 0 }],
  });
});

it('an error can be injected after processing, for APIs other than Produce too', async () => {
  const cluster = createMemoryCluster();
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  cluster.faults.injectError(7, { api: 'createTopics', topic: 'payments' }, { when: 'after' });
  const create = async () =>
    (await client.request(createTopics, 4, { topics: [{ name: 'payments', numPartitions: 1, replicationFactor: 1 }] }))
      .topics[0]!.errorCode;
  expect([await create(), await create()]).toEqual([7, 36]);
});

it('an error for a fetch reaches the client with each partition, in old versions and new ones; one of its session, as a whole', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1_000 }];
  const fetched = async (errorCode: number, version: number) => {
    cluster.faults.injectError(errorCode, { api: 'fetch', topic: 'payments' });
    const response = await client.request(fetch, version, { topics: [{ topic: 'payments', partitions }] });
    return [response.errorCode, response.responses.map((topic) => topic.partitions.map((each) => each.errorCode))];
  };
  for (const version of [4, 11, 12]) expect(await fetched(29, version)).toEqual([0, [[29]]]);
  expect(await fetched(70, 11)).toEqual([70, []]);
});

it('the connections of a broker that dies end in order, as the system ends them; a reset is one', async () => {
  const endOf = async (cause: (cluster: MemoryCluster, client: RawClient) => void) => {
    const cluster = createMemoryCluster({ topics });
    await using address = await cluster.listen();
    using client = new RawClient(address.brokers[0]!);
    await client.request(metadata, 1, { topics: null });
    const errors: (string | undefined)[] = [];
    client.socket.on('error', ({ code }: NodeJS.ErrnoException) => errors.push(code));
    cause(cluster, client);
    await client.closed;
    return errors;
  };
  expect(await endOf((cluster) => cluster.broker(1).kill())).toEqual([]);
  const reset = endOf((cluster, client) => {
    cluster.faults.resetConnection({ api: 'metadata' });
    client.send(metadata, 1, 2, { topics: null });
  });
  expect(await reset).toEqual(['ECONNRESET']);
});

it('rates may concern some requests only', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  cluster.faults.rates({ resetBefore: 1 }, { topic: 'refunds' });
  await client.request(metadata, 1, { topics: null });
  expect(await produceOne(cluster.transport(), { topic: 'payments' })).toMatchObject({ errorCode: 0 });
  await expect(produceOne(cluster.transport(), { topic: 'refunds' })).rejects.toThrow('reset');
});

it('a requested topic is auto-created if the cluster allows it, unless the client opts out', async () => {
  const request = async (autoCreateTopics: boolean, allowAutoTopicCreation: boolean, name = 'payments') => {
    const cluster = createMemoryCluster({ autoCreateTopics });
    await using address = await cluster.listen();
    using client = new RawClient(address.brokers[0]!);
    return (await client.request(metadata, 4, { topics: [{ name }], allowAutoTopicCreation })).topics[0]!.errorCode;
  };
  expect([await request(true, true), await request(true, false), await request(false, true)]).toEqual([0, 3, 3]);
  expect(await request(true, true, 'not a name')).toBe(17);
});

it('what a topic keeps is bounded by retentionBytes, however much is produced', async () => {
  const retentionBytes = 10_000;
  const cluster = createMemoryCluster({ topics, retentionBytes });
  const transport = cluster.transport();
  const batch = batchOf({});
  for (let sent = 0; sent < 100_000; sent += batch.length) await produceOne(transport, { topic: 'payments' });
  const kept = cluster.dump('payments', 0).reduce((sum, { size }) => sum + size, 0);
  expect(kept).toBeGreaterThanOrEqual(retentionBytes);
  expect(kept).toBeLessThan(1.5 * retentionBytes);
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }];
  const { responses } = await client.request(fetch, 4, { topics: [{ topic: 'payments', partitions }] });
  expect(responses[0]!.partitions[0]!.errorCode).toBe(1);
});
