import { Kafka, logLevel } from 'kafkajs';
import { expect, it } from 'vitest';
import { createMemoryCluster } from '../index.ts';

it('kafkajs commits and aborts, with the offsets that it consumed, and reads only what was committed', async () => {
  const cluster = createMemoryCluster({ brokers: 3, topics: { payments: {}, invoices: {} }, profile: 'kafka-4' });
  await using address = await cluster.listen();
  const kafka = new Kafka({
    brokers: [...address.brokers],
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 10 },
  });
  const producer = kafka.producer({ transactionalId: 'billing-1', idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();

  const offsets = (offset: string) => ({
    consumerGroupId: 'billing',
    topics: [{ topic: 'payments', partitions: [{ partition: 0, offset }] }],
  });
  const aborted = await producer.transaction();
  await aborted.send({ topic: 'invoices', messages: [{ value: 'aborted' }] });
  await aborted.sendOffsets(offsets('3'));
  await aborted.abort();
  expect(cluster.committedOffset('billing', 'payments', 0)).toBeNull();

  const committed = await producer.transaction();
  await committed.send({ topic: 'invoices', messages: [{ value: 'committed' }] });
  await committed.sendOffsets(offsets('5'));
  await committed.commit();
  expect(cluster.committedOffset('billing', 'payments', 0)).toBe(5);
  expect(cluster.dump('invoices', 0).map(({ endTxnMarker = 'records' }) => endTxnMarker)).toEqual([
    'records',
    'ABORT',
    'records',
    'COMMIT',
  ]);

  const consumer = kafka.consumer({ groupId: 'reader' });
  await consumer.connect();
  await consumer.subscribe({ topics: ['invoices'], fromBeginning: true });
  const seen = new Promise<string>((resolve) => {
    void consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) });
  });
  expect(await seen).toBe('committed');
  await consumer.disconnect();
  await producer.disconnect();
});
