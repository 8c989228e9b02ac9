import { createProducer } from '@sendonce/producer-core';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test, vi } from 'vitest';
import { createConsumer } from '../index.ts';

test('a producer and a consumer continue through REBOOTSTRAP_REQUIRED, with each record once', async () => {
  const cluster = createMemoryCluster({ brokers: 3, topics: { payments: {} } });
  await using address = await cluster.listen();
  const bootstraps = { producer: 0, consumer: 0 };
  const optionsOf = (client: keyof typeof bootstraps) => {
    const brokers = () => {
      bootstraps[client]++;
      return [...address.brokers];
    };
    return { transport: createKafkaTransport({ brokers }), metadataMaxAgeMs: 100, logger: { info() {}, warn() {} } };
  };
  const handled: string[] = [];
  await using producer = await createProducer(optionsOf('producer'));
  await using consumer = await createConsumer({
    ...optionsOf('consumer'),
    groupId: 'ledger',
    topics: ['payments'],
    heartbeatIntervalMs: 100,
    groupProtocol: 'classic',
    handle: ({ value }) => handled.push(String(value)),
  });
  await consumer.ready();
  const sent: string[] = [];
  const send = () => producer.send({ topic: 'payments', value: String(sent.push(String(sent.length + 1))) });
  const before = { ...bootstraps };
  while (bootstraps.producer === before.producer || bootstraps.consumer === before.consumer) {
    const fault = cluster.faults.injectError(protocolErrorCodes.REBOOTSTRAP_REQUIRED, { api: 'metadata' });
    while (fault.timesTriggered === 0) await send();
    await send();
  }
  await send();
  await vi.waitFor(() => expect(handled.length).toBeGreaterThanOrEqual(sent.length), { timeout: 20_000 });
  expect(handled).toEqual(sent);
}, 30_000);
