// Run by the release rehearsal, under Jest, in a project that has installed the packages.
const { createConsumer } = require('@sendonce/consumer');
const { createDeduplicator, memoryStore } = require('@sendonce/consumer-dedup');
const { createProducer } = require('@sendonce/producer-core');
const { createSimulatedRuntime } = require('@sendonce/producer-core/testing');
const { createKafkaTransport } = require('@sendonce/transport-kafka');
const { createMemoryCluster } = require('@sendonce/transport-memory');

const record = { topic: 'payments', value: '20.00 EUR', headers: { 'idempotency-key': 'payment-1' } };

test("a lost response, with default options and Jest's own time limit", async () => {
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  const producer = await createProducer({ transport: cluster.transport() });
  cluster.faults.loseReply({ topic: 'payments' });
  await producer.send(record);
  await producer.close();
  expect(cluster.records('payments')).toHaveLength(1);
});

test('over TCP, compressed, with a lost response', async () => {
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  const address = await cluster.listen();
  const connect = () => createKafkaTransport({ brokers: address.brokers });
  const producer = await createProducer({ transport: connect(), compression: 'snappy', requestTimeoutMs: 500 });
  cluster.faults.loseReply({ topic: 'payments' });
  await producer.send(record);
  await producer.send(record);
  const handle = jest.fn();
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger' });
  const consumer = await createConsumer({
    transport: connect(),
    groupId: 'ledger',
    topics: ['payments'],
    dedup,
    handle,
  });
  await cluster.untilConsumed('ledger', { timeoutMs: 20_000 });
  expect(cluster.records('payments')).toEqual([expect.objectContaining(record), expect.objectContaining(record)]);
  expect(handle).toHaveBeenCalledTimes(1);
  for (const each of [consumer, producer, address]) await each.close();
}, 30_000);

test('in virtual time', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ topics: { payments: {} }, runtime });
  const producer = await runtime.runUntilSettled(createProducer({ transport: cluster.transport(), runtime }));
  await runtime.runUntilSettled(producer.send(record));
  await runtime.runUntilSettled(producer.close());
  expect(cluster.records('payments')).toHaveLength(1);
});

test('service code that is loaded after a module reset finds the running handler', async () => {
  const kafka = createMemoryCluster({ topics: { payments: {}, receipts: {} } });
  const sendonce = await require('@sendonce/client').createClient({ kafka });
  jest.resetModules();
  const { currentContext } = require('@sendonce/client');
  const handle = () => currentContext()?.publish({ topic: 'receipts', value: 'paid' });
  await sendonce.consume({ groupId: 'ledger', topics: ['payments'], dedup: { store: memoryStore() }, handle });
  await sendonce.publish(record);
  await kafka.untilConsumed('ledger', { timeoutMs: 20_000 });
  await sendonce.close();
  expect(kafka.records('receipts')).toHaveLength(1);
}, 30_000);
