import { createMemoryCluster } from '@sendonce/transport-memory';
import type { KafkaConfig } from 'kafkajs-original';
import { afterEach, expect, test, vi } from 'vitest';
import { Kafka } from './kafka.ts';

afterEach(() => void vi.unstubAllEnvs());

const production = { ssl: true, sasl: { mechanism: 'plain', username: 'shop', password: 'real' } } as const;

test.for<[string, (brokers: string[]) => KafkaConfig]>([
  ['no login', (brokers) => ({ brokers })],
  ['production’s login', (brokers) => ({ brokers, ...production })],
  ['a brokers function', (brokers) => ({ brokers: () => brokers, ...production })],
])('under sendonce dev, the admin client and the producer log in with %s in the code', async ([, configOf]) => {
  await using address = await createMemoryCluster({ topics: { orders: {} } }).listen({ users: { sendonce: 'right' } });
  vi.stubEnv('SENDONCE_DEV', JSON.stringify({ brokers: address.brokers[0], clusterId: 'dev', password: 'right' }));
  const kafka = new Kafka({ ...configOf([...address.brokers]), logLevel: 0, retry: { retries: 0 } });
  const [admin, producer] = [kafka.admin(), kafka.producer()];
  try {
    await admin.connect();
    expect(await admin.listTopics()).toContain('orders');
    await producer.connect();
    expect(await producer.send({ topic: 'orders', messages: [{ value: 'a' }] })).toHaveLength(1);
  } finally {
    await Promise.all([admin.disconnect(), producer.disconnect()]);
  }
});

test('under sendonce dev, the admin client and the consumer refuse another broker', async () => {
  await using other = await createMemoryCluster().listen();
  vi.stubEnv('SENDONCE_DEV', JSON.stringify({ brokers: '127.0.0.1:0', clusterId: 'dev', password: 'made-up' }));
  const kafka = new Kafka({ brokers: [...other.brokers], logLevel: 0, retry: { retries: 0 } });
  for (const client of [kafka.admin(), kafka.consumer({ groupId: 'billing', retry: { retries: 0 } })])
    await expect(client.connect().finally(() => client.disconnect())).rejects.toThrow(/runs under "sendonce dev"/);
});
