/** The in-memory cluster imitates what users of hosted services have reported. These tests do not run those services. */
import { createConsumer } from '@sendonce/consumer';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { ProtocolError } from '@sendonce/producer-core/transport';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, test } from 'vitest';
import { start } from '../testkit/service.testkit.ts';

const unsupportedVersion = 35;
const billing = { groupId: 'billing', topics: ['orders'], handle() {} };

function offeringListOffsets(transport, offered) {
  const request = transport.request.bind(transport);
  transport.request = async (brokerId, api, body, options) => {
    if (api.name !== 'ListOffsets') return request(brokerId, api, body, options);
    const version = api.commonVersion(offered, options.versions ?? api.versions);
    if (version === null) throw new ProtocolError('The broker has no such version.', unsupportedVersion);
    return request(brokerId, api, body, { ...options, versions: { min: version, max: version } });
  };
  return transport;
}

function listingNoReplicas(transport) {
  const request = transport.request.bind(transport);
  transport.request = async (brokerId, api, ...rest) => {
    const response = await request(brokerId, api, ...rest);
    const partitions = api.name === 'Metadata' ? response.body.topics.flatMap((topic) => topic.partitions) : [];
    for (const partition of partitions) Object.assign(partition, { replicaNodes: [], isrNodes: [] });
    return response;
  };
  return transport;
}

test.each([
  { min: 0, max: 2 },
  { min: 5, max: 6 },
  { min: 10, max: 12 },
])('an idle consumer knows its lag if the broker offers ListOffsets $min to $max', async (offered) => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ topics: { orders: { partitions: 2 } }, runtime });
  const transport = offeringListOffsets(cluster.transport(), offered);
  const consumer = await runtime.runUntilSettled(createConsumer({ ...billing, transport, runtime }));
  await runtime.advance(60_000);
  expect(consumer.health().partitions).toMatchObject(Array(2).fill({ lag: 0, standstill: null }));
  await runtime.runUntilSettled(consumer.close());
});

describe('if the broker lists no replicas', () => {
  async function startWithoutReplicas() {
    const cluster = createMemoryCluster({ brokers: 3, topics: { orders: { replicationFactor: 2 }, dlq: {} } });
    return { cluster, ...(await start({ kafka: { transport: () => listingNoReplicas(cluster.transport()) } })) };
  }

  test('a retry topic gets three replicas', async () => {
    const { cluster, sendonce } = await startWithoutReplicas();
    await sendonce.consume({ ...billing, deadLetterTopic: 'dlq', retryDelaysMs: [1_000] });
    expect(cluster.partition('billing.retry-1', 0).replicas).toHaveLength(3);
  });

  test('ensureTopics reports a topic’s other differences, but not its replication factor', async () => {
    const { sendonce, logs } = await startWithoutReplicas();
    await sendonce.ensureTopics({ orders: { partitions: 2, replicationFactor: 2 } });
    expect(JSON.stringify(logs)).toContain('1 partitions, not 2');
    expect(JSON.stringify(logs)).not.toContain('replication factor 0');
  });
});
