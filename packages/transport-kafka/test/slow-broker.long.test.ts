import { createProducer } from '@sendonce/producer-core';
import { apiKeys, type KafkaBehindProxy, startKafkaBehindProxy } from '@sendonce/test-services';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createKafkaTransport } from '../src/index.ts';

// Both clients start cold with their default options, at the same time and behind the same proxy. Its delays of several
// seconds decide their times, so the machine's speed does not.

const records = 100;
const recordBytes = 100;

let cluster: KafkaBehindProxy;

beforeAll(async () => {
  cluster = await startKafkaBehindProxy();
  // A new broker refuses its first request for a producer ID, which would cost only one of the clients a round trip.
  const producer = await createProducer({ transport: createKafkaTransport({ brokers: cluster.bootstrap }) });
  await producer.close();
}, 180_000);

afterAll(() => cluster.stop());

/** Resolves with the longest time from a send to its acknowledgement, which includes connecting but not the start of the JVM. */
async function sendWithJava(topic: string): Promise<number> {
  const output = await cluster.kafka.runTool('org.apache.kafka.tools.ProducerPerformance', [
    ...['--topic', topic, '--num-records', `${records}`, '--record-size', `${recordBytes}`, '--throughput', '-1'],
    ...['--producer-props', `bootstrap.servers=${cluster.bootstrap.join()}`],
  ]);
  return Math.max(...[...output.matchAll(/([\d.]+) ms max latency/g)].map(([, ms]) => Number(ms)));
}

async function sendWithSendonce(topic: string): Promise<number> {
  const startedMs = performance.now();
  const transport = createKafkaTransport({ brokers: cluster.bootstrap });
  await using producer = await createProducer({ transport, logger: () => {} });
  await Promise.all(Array.from({ length: records }, () => producer.send({ topic, value: 'x'.repeat(recordBytes) })));
  return performance.now() - startedMs;
}

test.each([
  { what: 'response', apiKey: 'any', ms: 3_000 },
  { what: 'response', apiKey: 'any', ms: 8_000 },
  { what: 'acknowledgement', apiKey: apiKeys.produce, ms: 5_000 },
  { what: 'acknowledgement', apiKey: apiKeys.produce, ms: 13_000 },
] as const)(
  'when each $what from the broker is delayed by $ms ms, the producer delivers all records within twice the time that Java’s producer needs',
  async ({ what, apiKey, ms }) => {
    const [ours, theirs] = [`sendonce-${what}-${ms}`, `java-${what}-${ms}`];
    for (const topic of [ours, theirs]) await cluster.kafka.createTopic({ topic });
    cluster.proxy.faults.order('delay-reply', { apiKey, ms, times: Number.POSITIVE_INFINITY });
    onTestFinished(() => cluster.proxy.faults.clear());

    const [ourMs, javaMs] = await Promise.all([sendWithSendonce(ours), sendWithJava(theirs)]);

    console.log(`each ${what} after ${ms} ms: sendonce took ${Math.round(ourMs)} ms, Java ${Math.round(javaMs)} ms`);
    for (const topic of [ours, theirs]) expect(await cluster.kafka.readAll(topic)).toHaveLength(records);
    expect(ourMs).toBeLessThan(2 * javaMs);
  },
  180_000,
);

test('when the responses to both a large batch and its resent copy are lost, the producer reports a single REQUEST_TIMEOUT, and Kafka stores the batch once', async () => {
  const topic = 'large';
  await cluster.kafka.createTopic({ topic });
  const errors: unknown[] = [];
  await using producer = await createProducer({
    transport: createKafkaTransport({ brokers: cluster.bootstrap }),
    hooks: { onAttemptEnded: (_, { errorName }) => void errors.push(errorName) },
    logger: () => {},
  });
  await producer.send({ topic, value: 'first' });
  errors.length = 0;
  cluster.proxy.faults.order('lose-reply', { apiKey: apiKeys.produce, times: 2 });
  onTestFinished(() => cluster.proxy.faults.clear());

  expect(await producer.send({ topic, value: 'x'.repeat(900_000) })).toMatchObject({ offset: 1n });

  expect(errors.filter(Boolean)).toEqual(['REQUEST_TIMEOUT']);
  expect(await cluster.kafka.readAll(topic)).toHaveLength(2);
});
