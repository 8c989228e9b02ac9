import { createClient } from '@sendonce/client';
import { createConsumer } from '@sendonce/consumer';
import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished, test } from 'vitest';
import { Network } from './stalls/network.ts';

/** It is one byte too long, although it has far fewer characters than the limit. */
const overlong = 'é'.repeat(16_384);
const longest = 'x'.repeat(32_767);
const refusalOf = (field: string) => ({
  name: 'ConfigError',
  message: expect.stringContaining(`${field} must be at most 32767 bytes long`),
});

function setUp() {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime, brokers: 3, topics: { orders: {} } });
  // Virtual time can jump to the next timer before a write is flushed, and the broker would then seem slow.
  const tick = () => void runtime.schedule(25, tick);
  tick();
  const options = { transport: new Network(cluster, 3, runtime).transport(), runtime, logger() {} };
  const consuming = { ...options, groupId: 'billing', topics: ['orders'], handle() {} };
  return { runtime, options, consuming, settled: <T>(promise: Promise<T>) => runtime.runUntilSettled(promise) };
}

test('a record with an overlong topic fails at once with a short message, and delays no other', async () => {
  const { runtime, options, settled } = setUp();
  const producer = await settled(createProducer(options));
  const sends = [overlong, `${longest}x`, longest, 'orders'].map((topic) => producer.send({ topic, value: 'x' }));
  const results = await settled(Promise.allSettled(sends));
  expect(results.pop()?.status).toBe('fulfilled');
  for (const { reason } of results as PromiseRejectedResult[]) {
    expect([reason.code, reason.deliveryStatus]).toEqual(['INVALID_TOPIC', 'not-stored']);
    expect(reason.message.length).toBeLessThan(500);
  }
  expect(runtime.monotonicMs()).toBeLessThan(1_000);
});

test.each([
  ['groupId', { groupId: overlong }],
  ['groupInstanceId', { groupInstanceId: overlong }],
  ['serverAssignor', { serverAssignor: overlong }],
  ['rack', { rack: overlong }],
  ['topics[1]', { topics: ['orders', overlong] }],
])('C15: a consumer and a client refuse an overlong %s', async (field, given) => {
  const { consuming, settled } = setUp();
  await expect(settled(createConsumer({ ...consuming, ...given }))).rejects.toMatchObject(refusalOf(field));

  const cluster = createMemoryCluster({ topics: { orders: {} } });
  const client = await createClient({ kafka: cluster, logger() {} });
  onTestFinished(async () => void (await client.close()));
  const started = client.consume({ groupId: 'billing', topics: ['orders'], dedup: false, handle() {}, ...given });
  await expect(started).rejects.toMatchObject(refusalOf(field));
});

test('the longest IDs that the protocol can carry still work', async () => {
  const { runtime, options, consuming, settled } = setUp();
  // The broker quotes the group ID in an error message, which has the same limit.
  const consumer = await settled(createConsumer({ ...consuming, groupId: longest.slice(100), rack: longest }));
  await runtime.advance(10_000);
  expect(consumer.health()).toMatchObject({ state: 'ready', reason: null, blocked: [] });
  const producer = await settled(createProducer({ ...options, transactionalId: longest }));
  await settled(producer.transaction((tx) => tx.send({ topic: 'orders', value: 'x' })));
});

test('C15: a producer refuses an overlong transactionalId', async () => {
  const { options, settled } = setUp();
  const created = settled(createProducer({ ...options, transactionalId: overlong }));
  await expect(created).rejects.toMatchObject(refusalOf('transactionalId'));
});

test.each(['groupId', 'memberId', 'groupInstanceId', 'offsetMetadata', 'topic'])(
  'tx.consumed refuses an overlong %s, and the next transaction commits',
  async (field) => {
    const { options, settled } = setUp();
    const producer = await settled(createProducer({ ...options, transactionalId: 'shop' }));
    const { topic, ...group } = { topic: 'orders', groupId: 'g', memberId: 'm', generationId: 1, [field]: overlong };
    const refused = producer.transaction(async (tx) => tx.consumed(group, [{ topic, partition: 0, offset: 0n }]));
    await expect(settled(refused)).rejects.toMatchObject(refusalOf(field));
    await settled(producer.transaction((tx) => tx.send({ topic: 'orders', value: 'x' })));
  },
);
