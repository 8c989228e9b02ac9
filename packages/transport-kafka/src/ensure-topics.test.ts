// `ensureTopics` belongs to producer-core, which can depend on neither transport. The client's scenarios test replication and differences.
import { createProducer, ensureTopics } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createKafkaTransport } from './index.ts';

const topics = { payments: { partitions: 2 } };

async function overTcp(cluster: MemoryCluster) {
  const address = await cluster.listen();
  onTestFinished(() => address.close());
  return () => createKafkaTransport({ brokers: [...address.brokers] });
}

describe.each([
  ['the Kafka transport', overTcp],
  ['the in-memory transport', async (cluster: MemoryCluster) => () => cluster.transport()],
])('over %s', (_, transportsOf) => {
  it('creates a durable topic that takes a record, and only warns if it exists with fewer partitions', async () => {
    const cluster = createMemoryCluster({ brokers: 3 });
    const connect = await transportsOf(cluster);
    const logger = vi.fn();
    await ensureTopics({ transport: connect(), topics, logger });
    await using producer = await createProducer({ transport: connect() });
    await producer.send({ topic: 'payments', partition: 1, value: '20.00 EUR' });
    expect(cluster.partition('payments', 1).replicas).toHaveLength(3);

    await ensureTopics({ transport: connect(), topics: { payments: { partitions: 3 } }, logger });
    expect(logger.mock.calls.flat()).toMatchObject([
      { level: 'info', message: 'Created topic "payments".' },
      { level: 'warn', code: 'SENDONCE_TOPIC_DIFFERS', topic: 'payments' },
    ]);
  });

  it('closes its transport, also after a refusal, and a producer that gets the same one says what to do', async () => {
    const connect = await transportsOf(createMemoryCluster());
    const [accepted, refused] = [connect(), connect()];
    await ensureTopics({ transport: accepted, topics });
    await expect(
      ensureTopics({ transport: refused, topics: { refunds: { replicationFactor: 2 } } }),
    ).rejects.toMatchObject({ code: 'TOPIC_NOT_CREATED' });
    for (const transport of [accepted, refused])
      await expect(createProducer({ transport })).rejects.toThrow(/closed.*its own/);
  });
});

it('waits for unreachable brokers only with waitForBrokersMs, also on virtual time', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime });
  const ensure = (waitForBrokersMs?: number) =>
    runtime.runUntilSettled(
      ensureTopics({ transport: cluster.transport(), topics, waitForBrokersMs, runtime, logger: () => {} }),
    );
  cluster.broker(1).kill();
  await expect(ensure()).rejects.toThrow('set waitForBrokersMs');
  runtime.schedule(20_000, () => cluster.broker(1).restart());
  await ensure(60_000);
  expect(cluster.partition('payments', 1).leader).toBe(1);
});

it.each([
  ['transport', { topics }],
  ['topics', { transport: createMemoryCluster().transport(), topics: ['payments'] }],
  ['payments', { transport: createMemoryCluster().transport(), ...topics }],
])('refuses a wrong option %s', async (field, options) => {
  await expect(ensureTopics(options as never)).rejects.toMatchObject({
    name: 'ConfigError',
    message: expect.stringContaining(field),
  });
});
