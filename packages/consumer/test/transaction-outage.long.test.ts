import { describeTransactions } from '@sendonce/kafka-protocol';
import { createProducer, createTransactionPool, type TransactionPool } from '@sendonce/producer-core';
import {
  defaultKafkaVersion,
  type FaultProxy,
  type KafkaCluster,
  startFaultProxy,
  startKafka,
} from '@sendonce/test-services';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { createConsumer } from '../src/index.ts';

const pollOptions = { timeout: 90_000, interval: 100 };
const connect = ({ bootstrap }: KafkaCluster | FaultProxy) => ({
  transport: createKafkaTransport({ brokers: bootstrap }),
  logger: () => {},
});

describe.each(['3.9.1', defaultKafkaVersion] as const)('X5: on Kafka %s', (version) => {
  let proxy: FaultProxy;
  let kafka: KafkaCluster;
  beforeAll(async () => {
    proxy = await startFaultProxy({ brokers: 1 });
    kafka = await startKafka({ version, advertise: proxy.ports });
    proxy.leadTo(kafka.proxiedPorts);
    for (const topic of ['orders', 'invoices', 'ledger']) await kafka.createTopic({ topic, partitions: 1 });
  }, 180_000);
  afterAll(() => Promise.all([proxy.stop(), kafka.stop()]));

  const poolOfOne = (transactionalIdPrefix: string, transactionTimeoutMs?: number): Promise<TransactionPool> =>
    createTransactionPool({
      transactionalIdPrefix,
      size: 1,
      create: (transactionalId) => createProducer({ ...connect(proxy), transactionalId, transactionTimeoutMs }),
    });

  test('a replaced pool leaves its successor’s open transaction alone', async () => {
    const entry = { topic: 'ledger', value: '20.00 EUR' };
    await using old = await poolOfOne('ledger');
    await using successor = await poolOfOne('ledger');
    await successor.transaction(async (tx) => {
      await tx.send(entry);
      await expect(old.transaction((stale) => stale.send(entry))).rejects.toMatchObject({ code: 'PRODUCER_FENCED' });
    });
    await successor.transaction((tx) => tx.send(entry));
  }, 180_000);

  test('a consumer with a pool of one writes one invoice per order, although an outage outlasts the transaction timeout', async () => {
    const orders = Array.from({ length: 6 }, (_, index) => `order ${index}`);
    const direct = connect(kafka);
    await using producer = await createProducer(direct);
    await producer.sendBatch(orders.map((value) => ({ topic: 'orders', value })));
    await using pool = await poolOfOne('billing', 6_000);
    let wasCut = false;
    await using _billing = await createConsumer({
      ...connect(proxy),
      groupId: 'billing',
      topics: ['orders'],
      transactions: pool,
      handle: async ({ value, offset }, { tx }) => {
        await tx.send({ topic: 'invoices', value });
        if (offset !== 2n || wasCut) return;
        wasCut = true;
        proxy.leadTo([]);
        proxy.resetConnections();
      },
    });

    await vi.waitFor(async () => {
      expect(wasCut).toBe(true);
      const options = { timeoutMs: 30_000, connection: 'admin' };
      const { body } = await direct.transport.request(
        null,
        describeTransactions,
        { transactionalIds: ['billing-0'] },
        options,
      );
      expect(body.transactionStates).toMatchObject([{ transactionState: 'CompleteAbort' }]);
    }, pollOptions);
    proxy.leadTo(kafka.proxiedPorts);

    const invoices: string[] = [];
    await using _audit = await createConsumer({
      ...connect(kafka),
      groupId: 'audit',
      topics: ['invoices'],
      handle: ({ value }) => void invoices.push(String(value)),
    });
    await vi.waitFor(() => expect(invoices).toEqual(orders), pollOptions);
  }, 240_000);
});
