import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { readConfig } from './config.ts';

/** A producer with kafkajs's defaults, on virtual time. */
function setUp() {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ brokers: 1, topics: { one: {} }, runtime });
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
