import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { expect, test } from 'vitest';
import { createMemoryCluster, type MemoryCluster } from '../cluster.ts';

async function identitiesOf(cluster: MemoryCluster) {
  const transport = cluster.transport();
  const { clusterId, topics } = await transport.metadata(['payments']);
  const { producerId } = await transport.initProducerId();
  return { clusterId, producerId, ...topics[0]! };
}

test('two clusters have different IDs', async () => {
  const [one, other] = await Promise.all([createMemoryCluster(), createMemoryCluster()].map(identitiesOf));
  expect(one!.clusterId).not.toBe(other!.clusterId);
});

test('a replaced cluster has new IDs, and issues the same producer IDs again', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime, brokers: 3, topics: { payments: { partitions: 2 } } });
  const before = await runtime.runUntilSettled(identitiesOf(cluster));
  cluster.replace();
  const after = await runtime.runUntilSettled(identitiesOf(cluster));
  expect(after.clusterId).not.toBe(before.clusterId);
  expect(after.topicId).not.toBe(before.topicId);
  expect(after.producerId).toBe(before.producerId);
  expect(after.partitions.map(({ leader }) => leader > 0)).toEqual([true, true]);
});
