import { setTimeout } from 'node:timers/promises';
import { SchemaRegistry, SchemaType } from '@kafkajs/confluent-schema-registry';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type ConsumerEvent, createConsumer, retryThenDeadLetter } from '../src/index.ts';
import { type RegistryState, startRegistry } from './schema-registry.testkit.ts';

// The option decode with the registry client of KafkaJS.

interface Payment {
  id: string;
  amount: number;
}

const fields = [
  { name: 'id', type: 'string' },
  { name: 'amount', type: 'long' },
];
const readerSchema = { type: 'record' as const, namespace: 'shop', name: 'Payment', fields };
const schemas = {
  1: readerSchema,
  2: { ...readerSchema, fields: [...fields, { name: 'currency', type: 'string', default: 'EUR' }] },
};
const logger = { info: () => {}, warn: () => {} };
const pollOptions = { timeout: 60_000, interval: 10 };

async function setUp() {
  const mock = await startRegistry(schemas);
  const writer = new SchemaRegistry({ host: mock.host });
  const cluster = createMemoryCluster({ topics: { payments: {}, 'payments.dlq': {} } });
  const producer = await createProducer({ transport: cluster.transport() });
  const store = memoryStore();
  const handled: Payment[] = [];
  const events: ConsumerEvent[] = [];
  const consume = async () => {
    const registry = new SchemaRegistry({
      host: mock.host,
      retry: { retries: 0 },
      middlewares: [
        () => ({
          request: (request) => request.enhance({ timeout: 10_000 }),
          // The client would wait forever for a body that breaks off, and take a proxy's page for an invalid schema.
          response: async (next) => {
            const response = await Promise.race([next(), setTimeout(1_000, null, { ref: false })]);
            if (response?.data() instanceof Object) return response;
            throw Object.assign(new Error('The schema registry sent no JSON.'), { retriable: true });
          },
        }),
      ],
    });
    return createConsumer({
      transport: cluster.transport(),
      groupId: 'ledger',
      topics: ['payments'],
      decode: (bytes): Promise<Payment | null> | null =>
        bytes && registry.decode(bytes, { [SchemaType.AVRO]: { readerSchema } }),
      dedup: createDeduplicator({ store, namespace: 'ledger', key: { jsonPointer: '/id' } }),
      handle: ({ value }) => handled.push({ ...value! }),
      onFailure: retryThenDeadLetter({ producer, topic: 'payments.dlq', attempts: 1 }),
      hooks: { onEvent: (event) => events.push(event) },
      logger,
    });
  };
  onTestFinished(async () => {
    await producer.close();
    await mock[Symbol.asyncDispose]();
  });
  return {
    mock,
    store,
    handled,
    consume,
    encode: (id: number, payment: Payment) => writer.encode(id, payment),
    send: (value: Buffer) => producer.send({ topic: 'payments', value }),
    eventsOf: (type: ConsumerEvent['type']) => events.filter((event) => event.type === type),
  };
}

test('the same event under a new schema id is a duplicate, and another amount is a conflict', async () => {
  const { encode, send, consume, handled, eventsOf } = await setUp();
  await send(await encode(1, { id: 'a', amount: 5 }));
  await send(await encode(2, { id: 'a', amount: 5 }));
  await send(await encode(2, { id: 'a', amount: 6 }));
  await using _consumer = await consume();
  await vi.waitFor(() => expect(eventsOf('message-parked')).toHaveLength(1), pollOptions);
  expect(handled).toEqual([{ id: 'a', amount: 5 }]);
  expect(eventsOf('message-duplicate')).toMatchObject([{ offset: 1n }]);
  expect(eventsOf('message-parked')).toMatchObject([{ offset: 2n, error: { code: 'CONFLICT' } }]);
});

test('a key that was stored without a decoded value, as by earlier releases, still counts, and the reverse', async () => {
  const { encode, send, consume, store, handled, eventsOf } = await setUp();
  const [old, recent] = [await encode(1, { id: 'a', amount: 5 }), await encode(1, { id: 'b', amount: 5 })];
  const processUndecoded = (key: string, value: Buffer) =>
    createDeduplicator({ store, namespace: 'ledger', key: () => key }).process({ topic: 'payments', value }, () => {});
  await processUndecoded('a', old);
  await send(old);
  await send(recent);
  const consumer = await consume();
  await vi.waitFor(() => expect(handled).toEqual([{ id: 'b', amount: 5 }]), pollOptions);
  await consumer.close();
  expect(eventsOf('message-duplicate')).toMatchObject([{ offset: 0n }]);
  expect(await processUndecoded('b', recent)).toMatchObject({ status: 'duplicate' });
});

test('a truncated value, an unknown schema id and a value without a frame are dead-lettered', async () => {
  const { encode, send, consume, eventsOf } = await setUp();
  const value = await encode(1, { id: 'a', amount: 5 });
  for (const invalid of [
    value.subarray(0, -1),
    Buffer.from(value).fill(9, 4, 5),
    Buffer.from('{"id":1}'),
    Buffer.of(0),
  ])
    await send(invalid);
  await using _consumer = await consume();
  await vi.waitFor(() => expect(eventsOf('message-parked')).toHaveLength(4), pollOptions);
  expect(eventsOf('message-parked')).toMatchObject(Array(4).fill({ error: { code: 'INVALID_VALUE' } }));
});

test.for<RegistryState>(['reset', 'cut', 'wrong-path', 503, 401, 404, 302, 200])(
  'a registry outage (%s) waits, and shows in health',
  async (state) => {
    const { mock, encode, send, consume, handled, eventsOf } = await setUp();
    await send(await encode(1, { id: 'a', amount: 5 }));
    mock.state = state;
    await using consumer = await consume();
    await vi.waitFor(() => expect(eventsOf('message-failed').length).toBeGreaterThan(1), pollOptions);
    expect(consumer.health().blocked[0]!.reason).toContain('schema registry');
    mock.state = 'up';
    await vi.waitFor(() => expect(handled).toHaveLength(1), pollOptions);
    expect(eventsOf('message-parked')).toEqual([]);
  },
);

test('an event waits while a restarted registry has not loaded its schema', async () => {
  const { mock, encode, send, consume, handled, eventsOf } = await setUp();
  await send(await encode(1, { id: 'a', amount: 5 }));
  mock.state = 'reset';
  await using consumer = await consume();
  await vi.waitFor(() => expect(eventsOf('message-failed')).not.toEqual([]), pollOptions);
  mock.state = 'loading';
  const error = { message: expect.stringContaining('Schema 1 not found') };
  await vi.waitFor(() => expect(eventsOf('message-failed').at(-1)).toMatchObject({ error }), pollOptions);
  expect(consumer.health().blocked[0]?.reason).toContain('schema registry');
  mock.state = 'up';
  await vi.waitFor(() => expect(handled).toHaveLength(1), pollOptions);
  expect(eventsOf('message-parked')).toEqual([]);
});
