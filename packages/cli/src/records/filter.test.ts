import type { ConsumerMessage } from '@sendonce/consumer';
import { DeadLetterTopic, mayHave } from '@sendonce/consumer/operations';
import { platformRuntime } from '@sendonce/foundation';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { filterOf } from './filter.ts';

const keys = ['', '7', '77', 'é', 'k'.repeat(63), 'k'.repeat(64), 'k'.repeat(200), 'last'];
const fieldsOf = ({ topic, partition, offset, timestamp, key, value, headers }: ConsumerMessage) =>
  [topic, partition, offset, timestamp, key, value, headers] as const;

/** Two dead letters in each batch, and the first one deleted. */
async function read(compression: 'none' | 'gzip') {
  const cluster = createMemoryCluster({ topics: { dlq: {} } });
  await using producer = await createProducer({ transport: cluster.transport(), compression, logger: () => {} });
  const records = keys.map((key) => ({ topic: 'dlq', key, value: 'v'.repeat(500), headers: { name: `h${key}` } }));
  for (let at = 0; at < keys.length; at += 2) await producer.sendBatch(records.slice(at, at + 2));
  cluster.partition('dlq', 0).deleteRecordsBefore(1);
  const transport = cluster.transport();
  await transport.connect();
  const topic = new DeadLetterTopic({ transport, runtime: platformRuntime }, 'dlq');
  const [open, decoded]: [ConsumerMessage[], ConsumerMessage[]] = [[], []];
  for await (const page of topic.open(await topic.resolutions())) open.push(...page);
  for await (const page of topic.letters.pages(await topic.letters.ranges())) decoded.push(...page);
  await transport.close();
  return { open, decoded };
}

test.for(['none', 'gzip'] as const)('filters find keys and headers of any length (compression %s)', async (codec) => {
  const { open, decoded } = await read(codec);
  for (const key of keys.slice(1))
    for (const filters of [{ key }, { header: [`name=h${key}`] }])
      expect(open.filter(filterOf(filters)).map((each) => String(each.key))).toEqual([key]);
  expect(open.map(fieldsOf)).toEqual(decoded.map(fieldsOf));
});

test('a filter passes over the batches that lack its text, without decoding them', async () => {
  const { open } = await read('none');
  expect(open.filter(mayHave([Buffer.from('77')])).map(({ offset }) => offset)).toEqual([2n, 3n]);
  for (const field of ['key', 'headers'])
    Object.defineProperty(open.at(-1), field, { get: () => expect.unreachable(`It has read the ${field}.`) });
  expect(open.filter(filterOf({ key: '77' }))).toHaveLength(1);
});
