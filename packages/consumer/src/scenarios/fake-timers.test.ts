import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createConsumer, retryThenDeadLetter, UnprocessableError } from '../index.ts';

const logger = { info() {}, warn() {} };

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test.each(['in process', 'over TCP'])('fake timers that nobody advances stop nothing, %s', async (way) => {
  const cluster = createMemoryCluster({ topics: { payments: {}, 'payments.dlq': {} } });
  await using address = await cluster.listen();
  const connect = () => (way === 'over TCP' ? createKafkaTransport({ brokers: address.brokers }) : cluster.transport());
  await using producer = await createProducer({ transport: connect(), logger });
  cluster.faults.resetConnection({ topic: 'payments' }, 'after');
  for (const value of ['a', 'a', 'bad']) {
    await producer.send({ topic: 'payments', value, headers: { 'idempotency-key': value } });
  }
  const handled: string[] = [];
  await using _consumer = await createConsumer({
    transport: connect(),
    groupId: 'ledger',
    topics: ['payments'],
    commitIntervalMs: 10,
    logger,
    dedup: createDeduplicator({ store: memoryStore(), namespace: 'ledger' }),
    onFailure: retryThenDeadLetter({ producer, topic: 'payments.dlq' }),
    handle: ({ value }) => {
      if (String(value) === 'bad') throw new UnprocessableError('bad');
      handled.push(String(value));
    },
  });
  await cluster.untilConsumed('ledger', { timeoutMs: 20_000 });
  expect(handled).toEqual(['a']);
  expect(cluster.records('payments.dlq')).toMatchObject([{ value: 'bad' }]);
});

test('advancing them skips a timeout', async () => {
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  const timeouts = { requestTimeoutMs: 600_000, deliveryTimeoutMs: 6_000_000 };
  await using producer = await createProducer({ transport: cluster.transport(), logger, ...timeouts });
  cluster.faults.loseReply({ topic: 'payments' });
  const stored = new Promise((resolve) => cluster.onEvent(resolve, ['batch-stored']));
  const sent = producer.send({ topic: 'payments', value: 'a' });
  await stored;
  await vi.advanceTimersByTimeAsync(601_000);
  await sent;
  expect(cluster.records('payments')).toHaveLength(1);
  expect(producer.stats().retries).toBe(1);
});
