import { PGlite } from '@electric-sql/pglite';
import { createClient } from '@sendonce/client';
import { createProducer } from '@sendonce/producer-core';
import { type KafkaOptions, pickPorts, startKafka } from '@sendonce/test-services';
import { listings } from '@sendonce/test-services/manual';
import { expect, onTestFinished, test } from 'vitest';
import { doctor, logger } from './command.testkit.ts';

const eventually = { timeout: 60_000 };
const billing = { groupId: 'billing', topics: ['orders'], handle: () => {} };

/** Starts a broker with only the settings of the manual's Compose file, on loopback. `edit` makes a mistake in that file. */
async function startComposed(edit = (text: string): string => text) {
  const properties: KafkaOptions['properties'] = ({ direct, proxied, controller }) => {
    const ports: Record<string, number> = { 9092: direct, 19092: proxied, 9093: controller };
    const settings = Array.from(edit(listings.composeFile()).matchAll(/^ +KAFKA_(\w+): (.+)$/gm), ([, name, value]) => [
      name!.toLowerCase().replaceAll('_', '.'),
      value!.replace(/[\w.]*:(\d+)/g, (_, port) => `127.0.0.1:${ports[port] ?? port}`),
    ]);
    return Object.fromEntries(settings);
  };
  const kafka = await startKafka({ properties });
  onTestFinished(() => kafka.stop());
  return kafka.bootstrap.join();
}

async function startClient(brokers: string, postgres?: PGlite) {
  const warnings: string[] = [];
  const sendonce = await createClient({
    kafka: { brokers },
    postgres,
    logger: ({ level, message }) => void (level === 'warn' && warnings.push(message)),
  });
  onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }).then(() => postgres?.close()));
  await sendonce.ensureTopics({ orders: {} });
  return { sendonce, warnings };
}

test('the manual’s settings serve a consumer group and a Kafka transaction', async () => {
  const KAFKA_BROKERS = await startComposed();
  expect((await doctor('', { KAFKA_BROKERS })).statuses['kafka.internal-topics']).toBeUndefined();
  const { sendonce } = await startClient(KAFKA_BROKERS);
  const values: string[] = [];
  await sendonce.consume({ ...billing, groupInstanceId: 'dev', handle: ({ value }) => values.push(String(value)) });
  await using producer = await createProducer({ transport: sendonce.transport(), transactionalId: 'shop', logger });
  await producer.transaction((transaction) => transaction.send({ topic: 'orders', value: 'placed' }));
  await expect.poll(() => values, eventually).toEqual(['placed']);
});

test('the first warning, the first error and doctor name the replication factors that one broker cannot meet', async () => {
  const KAFKA_BROKERS = await startComposed((text) => text.replace(/.*(REPLICATION_FACTOR|MIN_ISR).*/g, ''));
  const { sendonce, warnings } = await startClient(KAFKA_BROKERS);
  await sendonce.consume(billing);
  await expect.poll(() => warnings.length, eventually).toBeGreaterThan(0);
  expect(warnings[0]).toMatch(/NOT_AVAILABLE.*offsets.topic.replication.factor.*transaction.state.log.replication/);

  const oneAttempt = { maxBlockMs: 10_000, retryBackoffMs: 20_000, retryBackoffMaxMs: 20_000 };
  const starting = createProducer({ ...oneAttempt, transport: sendonce.transport(), transactionalId: 'shop', logger });
  await expect(starting).rejects.toThrow(/transaction.state.log.replication.factor and transaction.state.log.min.isr/);

  const { out, statuses } = await doctor('orders', { KAFKA_BROKERS });
  expect(statuses['kafka.internal-topics']).toBe('warning __consumer_offsets; warning __transaction_state');
  expect(out).toMatch(/offsets.topic.replication.factor=1.*log.replication.factor=1 and .*log.min.isr=1/s);
});

test('the first warning and doctor name an advertised listener whose port is closed', async () => {
  const closed = `127.0.0.1:${(await pickPorts(1))[0]}`;
  const KAFKA_BROKERS = await startComposed((text) => text.replace('HOST://127.0.0.1:9092', `HOST://${closed}`));
  const cause = new RegExp(`ECONNREFUSED ${closed}.*advertised.listeners`);
  const { warnings } = await startClient(KAFKA_BROKERS, new PGlite());
  expect(warnings[0]).toMatch(cause);
  const { out, statuses } = await doctor('', { KAFKA_BROKERS });
  expect(statuses['kafka.connection']).toBe('failed broker 1');
  expect(out).toMatch(cause);
});
