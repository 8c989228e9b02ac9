import {
  apiVersions,
  consumerGroupHeartbeat,
  createTopics,
  fetch,
  initProducerId,
  joinGroup,
  metadata,
  offsetCommit,
  offsetFetch,
  produce,
  writeTxnMarkers,
} from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { expect, it } from 'vitest';
import { createMemoryCluster, type MemoryCluster } from '../index.ts';
import { batchOf } from '../testkit/batches.testkit.ts';
import { RawClient } from './raw-client.testkit.ts';
import { servedApis } from './served-apis.ts';

const topics = { payments: {} };

const sentTo = (cluster: MemoryCluster, count: number) =>
  new Promise<void>((resolve) =>
    cluster.onEvent(() => (cluster.eventCounts['request-sent'] ?? 0) >= count && resolve()),
  );

const fetchOf = (maxWaitMs: number, partitionMaxBytes = 1_000_000) => ({
  minBytes: 1,
  maxWaitMs,
  maxBytes: partitionMaxBytes,
  topics: [{ topic: 'payments', partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes }] }],
});

it('a stalled partial request blocks neither other clients nor close', async () => {
  const cluster = createMemoryCluster({ topics });
  const address = await cluster.listen();
  using silent = new RawClient(address.brokers[0]!);
  silent.socket.write(Buffer.from([0, 0, 1, 0, 0, 3]));
  using other = new RawClient(address.brokers[0]!);
  await other.request(apiVersions, 0, {});
  await address.close();
  await silent.closed;
});

it('a thousand clients are served, the next one is refused, and comes in when another has left', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  const clients = Array.from({ length: 1_000 }, () => new RawClient(address.brokers[0]!));
  try {
    await Promise.all(clients.map((client) => client.request(apiVersions, 0, {})));
    using refused = new RawClient(address.brokers[0]!);
    await refused.closed;
    expect(cluster.events.at(-1)).toMatchObject({
      type: 'connection-refused',
      reason: 'the limit of 1000 connections was reached',
    });
  } finally {
    for (const client of clients) client[Symbol.dispose]();
  }
  // The broker learns of it when it comes to that.
  for (let isIn = false; !isIn;) {
    using next = new RawClient(address.brokers[0]!);
    isIn = await Promise.race([next.request(apiVersions, 0, {}).then(() => true), next.closed.then(() => false)]);
  }
});

it('a client that never reads gets backpressure, and others are served', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using other = new RawClient(address.brokers[0]!);
  const value = 'x'.repeat(500_000);
  const topicData = [{ name: 'payments', partitionData: [{ index: 0, records: [batchOf({ value })] }] }];
  await other.request(produce, 3, { acks: 1, topicData });
  using deaf = new RawClient(address.brokers[0]!);
  await deaf.request(apiVersions, 0, {});
  deaf.socket.pause();
  const requests = 5_000;
  for (let id = 0; id < requests; id++) deaf.send(fetch, 4, id, fetchOf(0));
  await sentTo(cluster, 50);
  for (let turn = 0; turn < 100; turn++) await other.request(metadata, 1, { topics: null });
  // What it would hold, had every request been served, is more than two gigabytes.
  expect(cluster.eventCounts['request-sent']).toBeLessThan(500);
});

it.each([
  ['a frozen broker', (cluster: MemoryCluster) => cluster.broker(1).pause()],
  ['slow requests', ({ faults }: MemoryCluster) => faults.delay({ times: 1_000 }, { requestMs: 60_000 })],
])('a client that sends acks=0 requests gets backpressure too: %s', async (_, slowDown) => {
  const cluster = createMemoryCluster({ brokers: 2, topics: { payments: { replicationFactor: 1 } } });
  await using address = await cluster.listen();
  using hasty = new RawClient(address.brokers[0]!);
  await hasty.request(apiVersions, 0, {});
  slowDown(cluster);
  const topicData = [{ name: 'payments', partitionData: [{ index: 0, records: [batchOf({})] }] }];
  for (let id = 0; id < 1_000; id++) hasty.send(produce, 3, id, { acks: 0, topicData });
  await sentTo(cluster, 50);
  using other = new RawClient(address.brokers[1]!);
  for (let turn = 0; turn < 100; turn++) await other.request(metadata, 1, { topics: null });
  expect(cluster.eventCounts['request-sent']).toBeLessThan(500);
  if (cluster.broker(1).state === 'paused') {
    cluster.broker(1).resume();
    await sentTo(cluster, 1_101);
    expect(cluster.partition('payments', 0).logEndOffset).toBe(1_000);
  }
});

it('killing a broker during a fetch closes the connection, and the next leader responds', async () => {
  const cluster = createMemoryCluster({ brokers: 2, topics });
  await using address = await cluster.listen();
  using waiting = new RawClient(address.brokers[0]!);
  waiting.send(fetch, 4, 1, fetchOf(60_000));
  await sentTo(cluster, 1);
  cluster.broker(1).kill();
  await waiting.closed;
  using next = new RawClient(address.brokers[1]!);
  const { responses } = await next.request(fetch, 4, fetchOf(0));
  expect(responses[0]!.partitions[0]!.errorCode).toBe(0);
});

it('corrupt requests get a response or close their connection, and the broker survives', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  const { random } = createSimulatedRuntime({ seed: 16 });
  const below = (limit: number): number => Math.floor(random() * limit);
  const kinds = [...servedApis.values()].map(({ api }) => api);
  for (let round = 0; round < 300; round++) {
    const api = kinds[below(kinds.length)]!;
    const version = api.versions.min + below(api.versions.max - api.versions.min + 1);
    const body = api.key === fetch.key ? fetchOf(0) : api.key === produce.key ? { acks: 1 } : {};
    const bytes = Buffer.concat(api.encodeRequest(version, { correlationId: 1, clientId: 'raw' }, body));
    for (let flips = 1 + below(4); flips > 0; flips--) bytes[8 + below(bytes.length - 8)] = below(256);
    const damaged = new RawClient(address.brokers[0]!);
    damaged.socket.end(bytes);
    await Promise.race([damaged.closed, damaged.nextResponse()]);
    damaged[Symbol.dispose]();
  }
  using sound = new RawClient(address.brokers[0]!);
  await sound.request(apiVersions, 0, {});
});

it('a member with a malformed subscription is refused by a KIP-848 group, and the broker survives', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  const { brokers } = await client.request(metadata, 1, { topics: null });
  expect(brokers).toHaveLength(1);
  const heartbeat = { groupId: 'g', memberId: 'M', memberEpoch: 0, rebalanceTimeoutMs: 30_000, topicPartitions: [] };
  const joined = await client.request(consumerGroupHeartbeat, 1, { ...heartbeat, subscribedTopicNames: ['payments'] });
  expect(joined.errorCode).toBe(0);
  const join = {
    groupId: 'g',
    sessionTimeoutMs: 30_000,
    rebalanceTimeoutMs: 30_000,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: Buffer.from('x') }],
  };
  const { memberId } = await client.request(joinGroup, 7, join);
  expect(await client.request(joinGroup, 7, { ...join, memberId })).toMatchObject({ errorCode: -1 });
});

const commitOf = (groupId: string, committedOffset: bigint, committedMetadata = '') => ({
  groupId,
  topics: [{ name: 'payments', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata }] }],
});

async function committedOf(client: RawClient, groupId: string): Promise<bigint> {
  const response = await client.request(offsetFetch, 1, {
    groupId,
    topics: [{ name: 'payments', partitionIndexes: [0] }],
  });
  return response.topics[0]!.partitions[0]!.committedOffset;
}

it('retention takes neither committed offsets nor transactional ids', async () => {
  const cluster = createMemoryCluster({ topics, retentionBytes: 20_000 });
  await using address = await cluster.listen();
  using before = new RawClient(address.brokers[0]!);
  const quiet = { transactionalId: 'quiet', transactionTimeoutMs: 1_000 };
  const { producerId } = await before.request(initProducerId, 1, quiet);
  await before.request(offsetCommit, 2, commitOf('a', 7n));
  const long = 'x'.repeat(4_000);
  for (let round = 0; round < 100; round++) {
    // Groups a and d share a partition.
    await before.request(offsetCommit, 2, commitOf('d', 1n, long));
    await before.request(initProducerId, 1, { ...quiet, transactionalId: long });
  }
  cluster.broker(1).restart();
  await before.closed;
  using after = new RawClient(address.brokers[0]!);
  expect(await committedOf(after, 'a')).toBe(7n);
  expect(await after.request(initProducerId, 1, quiet)).toMatchObject({ producerId, producerEpoch: 1 });
});

it('an offset that is committed with a retention time is there', async () => {
  await using address = await createMemoryCluster({ topics }).listen();
  using client = new RawClient(address.brokers[0]!);
  await client.request(offsetCommit, 2, { ...commitOf('g', 7n), retentionTimeMs: 86_400_000n });
  expect(await committedOf(client, 'g')).toBe(7n);
});

it('the largest offset is committed for the longest time, and the broker survives', async () => {
  await using address = await createMemoryCluster({ topics }).listen();
  using client = new RawClient(address.brokers[0]!);
  const largest = 2n ** 63n - 1n;
  await client.request(offsetCommit, 2, { ...commitOf('g', largest), retentionTimeMs: largest });
  expect(await committedOf(client, 'g')).toBe(largest);
});

it.each([
  [
    'a request',
    (client: RawClient) =>
      client.send(initProducerId, 4, 1, { transactionalId: 'x'.repeat(40_000), transactionTimeoutMs: 1_000 }),
  ],
  ['a response', (client: RawClient) => client.send(createTopics, 2, 1, { topics: [{ name: 'x'.repeat(32_767) }] })],
])('a text that is too long for %s ends its connection, and the broker survives', async (_, send) => {
  const cluster = createMemoryCluster();
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  send(client);
  await client.closed;
  expect(cluster.events.at(-1)).toMatchObject({ type: 'connection-refused', reason: expect.stringContaining('32767') });
});

it('a marker in the log of transactions does not keep its coordinator from starting', async () => {
  const cluster = createMemoryCluster();
  await using address = await cluster.listen();
  using client = new RawClient(address.brokers[0]!);
  await client.request(initProducerId, 1, { transactionalId: 't', transactionTimeoutMs: 1_000 });
  await client.request(writeTxnMarkers, 1, {
    markers: [{ topics: [{ name: '__transaction_state', partitionIndexes: [0] }] }],
  });
  expect(() => cluster.broker(1).restart()).not.toThrow();
});
