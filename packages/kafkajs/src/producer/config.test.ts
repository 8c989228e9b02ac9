import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { readConfig } from './config.ts';

/** A producer with kafkajs's defaults, on virtual time. */
function setUp() {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ brokers: 1, topics: { one: {}, two: { partitions: 2 } }, runtime });
  const options = { ...readConfig({ brokers: ['unused:1'] }).producer, runtime, logger: () => {} };
  return { runtime, cluster, options: { ...options, transport: cluster.transport() } };
}

test.each(['metadata', 'initProducerId'] as const)('a first send outlasts 25 s for each %s response', async (api) => {
  const { runtime, cluster, options } = setUp();
  cluster.faults.delay({ api, times: 100 }, { replyMs: 25_000 });
  const producer = await runtime.runUntilSettled(createProducer(options));
  expect(await runtime.runUntilSettled(producer.send({ topic: 'one', value: 'a' }))).toMatchObject({ offset: 0n });
});

test('a transactional producer starts although its coordinator takes 25 s for each response', async () => {
  const { runtime, cluster, options } = setUp();
  for (const api of ['findCoordinator', 'initProducerId'] as const)
    cluster.faults.delay({ api, times: 100 }, { replyMs: 25_000 });
  const producer = await runtime.runUntilSettled(createProducer({ ...options, transactionalId: 'slow' }));
  expect(producer.state).toBe('ready');
});

test('the transaction after an unconfirmed abort begins although the coordinator takes 25 s to confirm it', async () => {
  const { runtime, cluster, options } = setUp();
  const producer = await runtime.runUntilSettled(createProducer({ ...options, transactionalId: 'slow' }));
  const aborted = await runtime.runUntilSettled(producer.begin());
  await runtime.runUntilSettled(aborted.send({ topic: 'one', value: 'a' }));
  cluster.faults.loseRequest({ api: 'endTxn' });
  await runtime.runUntilSettled(aborted.abort());
  const delay = cluster.faults.delay({ api: 'endTxn', times: 100 }, { replyMs: 25_000 });
  await runtime.runUntilSettled(producer.begin());
  expect(delay.timesTriggered).toBe(1);
});

test.each([
  { replyMs: 0, seconds: 14 },
  { replyMs: 20_000, seconds: 63 },
])('a missing topic fails after $seconds s if a response takes $replyMs ms', async ({ replyMs, seconds }) => {
  const { runtime, cluster, options } = setUp();
  const producer = await runtime.runUntilSettled(createProducer(options));
  cluster.faults.delay({ api: 'metadata', times: 100 }, { replyMs });
  const sent = runtime.runUntilSettled(producer.send({ topic: 'absent', value: 'a' }));
  await expect(sent).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC' });
  expect(Math.floor(runtime.monotonicMs() / 1_000)).toBe(seconds);
});

test('a first call with acks: 0, which asks for its partition, outlasts 25 s for the metadata', async () => {
  const { runtime, cluster, options } = setUp();
  const producer = await runtime.runUntilSettled(createProducer(options));
  cluster.faults.delay({ api: 'metadata', times: 100 }, { replyMs: 25_000 });
  const partition = Promise.resolve(producer.partitionFor({ topic: 'one', value: null }));
  expect(await runtime.runUntilSettled(partition)).toBe(0);
});

/** Starts a producer whose buffer holds one record. `sendTwo` resolves to the result of the record that has to wait. */
async function withSmallBuffer() {
  const { runtime, cluster, options } = setUp();
  const sizes = { bufferMemory: 4_096, maxRequestSize: 4_096, batchSize: 4_096 };
  const producer = await runtime.runUntilSettled(createProducer({ ...options, ...sizes }));
  const send = (partition: number) => producer.send({ topic: 'two', partition, value: 'a'.repeat(3_000) });
  await runtime.runUntilSettled(send(0));
  const sendTwo = (first = 0, second = 0) => {
    send(first).catch(() => {});
    return runtime.runUntilSettled(send(second));
  };
  return { runtime, cluster, sendTwo };
}

test.each([15_000, 29_000])('a send outlasts a full buffer if each response takes %i ms', async (replyMs) => {
  const { cluster, sendTwo } = await withSmallBuffer();
  for (const api of ['produce', 'metadata'] as const) cluster.faults.delay({ api, times: 100 }, { replyMs });
  expect(await sendTwo()).toMatchObject({ offset: 2n });
});

test.each([0, 1])('a send to partition %i fails on a full buffer after 14 s if the broker is down', async (second) => {
  const { runtime, cluster, sendTwo } = await withSmallBuffer();
  cluster.broker(1).kill();
  await expect(sendTwo(0, second)).rejects.toMatchObject({ code: 'BUFFER_FULL' });
  expect(Math.floor(runtime.monotonicMs() / 1_000)).toBe(14);
});

test('a send that waits for room in the buffer fails after 14 s if its partition keeps failing, although the broker responds', async () => {
  const { runtime, cluster, sendTwo } = await withSmallBuffer();
  cluster.faults.injectError(protocolErrorCodes.NOT_ENOUGH_REPLICAS, { topic: 'two', times: 1_000 });
  await expect(sendTwo()).rejects.toMatchObject({ code: 'BUFFER_FULL' });
  expect(Math.floor(runtime.monotonicMs() / 1_000)).toBe(14);
});
