import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { onTestFinished } from 'vitest';
import type { Latest } from '../src/reports/tail.ts';
import { logger, sendonce } from './command.testkit.ts';

/** Starts Kafka in memory, with the topics `orders` and `billing.dlq`. */
export async function startOrders(partitions = 2, variables: Record<string, string> = {}) {
  const kafka = createMemoryCluster({ profile: 'kafka-4', topics: { orders: { partitions }, 'billing.dlq': {} } });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  const producer = await createProducer({ transport: kafka.transport(), logger });
  onTestFinished(() => producer.close());
  const environment = { KAFKA_BROKERS: address.brokers.join(), ...variables };
  const run = (...args: string[]) => sendonce(args, environment);
  const latest = async (...flags: string[]): Promise<Latest> =>
    JSON.parse((await run('tail', 'orders', '--json', ...flags)).out);
  return { kafka, producer, environment, run, latest };
}
