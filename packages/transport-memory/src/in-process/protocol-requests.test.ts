import { apiVersions, fetch, findCoordinator, joinGroup, listOffsets } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { expect, onTestFinished, test } from 'vitest';
import { createMemoryCluster } from '../cluster.ts';

const options = { timeoutMs: 5_000, connection: 'main' };

test('every API served on the wire works in process, with the same response', async () => {
  const cluster = createMemoryCluster({ brokers: 1, topics: { orders: { partitions: 1 } } });
  const transport = cluster.transport();
  onTestFinished(() => transport.close());
  await using producer = await createProducer({ transport: cluster.transport() });
  await producer.send({ topic: 'orders', value: 'first' });

  const offsets = await transport.request(
    null,
    listOffsets,
    { topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, timestamp: -1n }] }] },
    options,
  );
  expect(offsets.body.topics[0]!.partitions[0]).toMatchObject({ errorCode: 0, offset: 1n });
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 10_000 }];
  const fetched = await transport.request(
    1,
    fetch,
    { maxWaitMs: 100, minBytes: 1, topics: [{ topic: 'orders', partitions }] },
    { ...options, versions: { min: 4, max: 12 } },
  );
  expect(fetched.version).toBe(12);
  expect(Buffer.concat(fetched.body.responses[0]!.partitions[0]!.records!).includes('first')).toBe(true);
});

test('a request that waits at the broker holds up those of its own connection only', async () => {
  const cluster = createMemoryCluster({ brokers: 1, topics: { orders: { partitions: 1 } } });
  const transport = cluster.transport();
  onTestFinished(() => transport.close());
  const { body } = await transport.request(null, findCoordinator, { coordinatorKeys: ['ledger'] }, options);
  expect(body.coordinators).toMatchObject([{ key: 'ledger', nodeId: 1 }]);
  const responses: string[] = [];
  const waiting = transport
    .request(
      1,
      fetch,
      {
        maxWaitMs: 200,
        minBytes: 1,
        topics: [{ topic: 'orders', partitions: [{ partition: 0, partitionMaxBytes: 1 }] }],
      },
      { ...options, connection: 'fetch', versions: { min: 4, max: 12 } },
    )
    .then(() => responses.push('fetch'));
  const join = {
    groupId: 'ledger',
    protocolType: 'consumer',
    sessionTimeoutMs: 10_000,
    protocols: [{ name: 'range' }],
  };
  await transport.request(1, joinGroup, join, { ...options, connection: 'group' });
  responses.push('join');
  await waiting;
  expect(responses).toEqual(['join', 'fetch']);
});

test('a version that the broker does not know is refused before anything is sent', async () => {
  const transport = createMemoryCluster({ brokers: 1 }).transport();
  onTestFinished(() => transport.close());
  await expect(
    transport.request(null, apiVersions, {}, { ...options, versions: { min: 90, max: 99 } }),
  ).rejects.toMatchObject({ errorCode: 35, retriable: false });
});
