import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createConsumer, retryThenDeadLetter } from '@sendonce/consumer';
import { createProducer } from '@sendonce/producer-core';
import { startKafka } from '@sendonce/test-services';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { expect, test } from 'vitest';
import { z } from 'zod';

test('on a real Kafka, invalid values up to the size limit are dead-lettered, listed and replayed', async () => {
  await using kafka = await startKafka({ brokers: 1 });
  for (const topic of ['payments', 'dlq']) await kafka.createTopic({ topic, partitions: 1, replicationFactor: 1 });
  const transport = () => createKafkaTransport({ brokers: kafka.bootstrap });
  // The broker's limit is the one that applies.
  await using producer = await createProducer({ transport: transport(), maxRequestSize: 4_000_000 });
  for (const value of [Buffer.alloc(1_048_400, 'x'), '{"id":1}', '{"id":"a"}'])
    await producer.send({ topic: 'payments', value });
  const handled = Promise.withResolvers<void>();
  const consumer = await createConsumer({
    transport: transport(),
    groupId: 'ledger',
    topics: ['payments'],
    decode: z.object({ id: z.string() }),
    handle: () => handled.resolve(),
    onFailure: retryThenDeadLetter({ producer, topic: 'dlq' }),
    logger: { info: () => {}, warn: () => {} },
  });
  await handled.promise;
  await consumer.close();

  const program = [
    '--conditions=@sendonce/source',
    join(import.meta.dirname, '../src/program/main.ts'),
    'dead-letters',
  ];
  const env = { KAFKA_BROKERS: kafka.bootstrap.join(',') };
  const output = async (args: string): Promise<string> =>
    (await promisify(execFile)(process.execPath, [...program, ...args.split(' ')], { env, maxBuffer: 8_000_000 }))
      .stdout;
  expect(await output('list dlq')).toMatch(/payments:0:0 .* is not JSON.*\n.*payments:0:1 .* is invalid: id: /);
  expect(await output('replay dlq --origin payments:0:1')).toContain('Replayed 1 of 2');
  expect(await output('replay dlq')).toContain('Replayed 1 of 1');
  expect(await output('list dlq')).toBe('');
  expect((await output('list payments --json')).trim().split('\n')).toHaveLength(5);
});
