import { stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { createProducer } from '@sendonce/producer-core';
import { startKafka } from '@sendonce/test-services';
import { untilWith } from '@sendonce/test-services/until';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { expect, test } from 'vitest';
import { type ConsumerEvent, type ConsumerMessage, createConsumer } from '../src/index.ts';

const topic = 'payments';
const logger = { info: () => {}, warn: () => {} };
const until = untilWith({ timeoutMs: 90_000, intervalMs: 100 });

test('consumers rewind after a real broker has lost the end of its log', async () => {
  await using kafka = await startKafka({ brokers: 1 });
  await kafka.createTopic({ topic, partitions: 1, replicationFactor: 1 });
  const connection = () => ({ transport: createKafkaTransport({ brokers: kafka.bootstrap }), logger });
  const write = async (value: string, length: number): Promise<void> => {
    await using producer = await createProducer(connection());
    await producer.sendBatch(Array.from({ length }, () => ({ topic, value })));
  };
  const groupOf = (groupId: string) => {
    const handled: string[] = [];
    const events: ConsumerEvent[] = [];
    const handle = ({ value }: ConsumerMessage) => void handled.push(String(value));
    const hooks = { onEvent: (event: ConsumerEvent) => void events.push(event) };
    return { handled, events, options: () => ({ ...connection(), groupId, topics: [topic], handle, hooks }) };
  };
  const [running, plain, transactional] = [groupOf('running'), groupOf('plain'), groupOf('transactional')] as const;
  const groups = [running, plain, transactional];

  await write('kept', 5);
  const segment = join(kafka.logDir(1), `${topic}-0`, '00000000000000000000.log');
  const { size } = await stat(segment);
  await write('lost', 5);
  await using transactions = await createProducer({ ...connection(), transactionalId: 'billing' });
  const startOthers = () =>
    Promise.all([createConsumer(plain.options()), createConsumer({ ...transactional.options(), transactions })]);
  await using survivor = await createConsumer(running.options());
  const before = await startOthers();
  await until(() => expect(groups.map(({ handled }) => handled.length)).toEqual([10, 10, 10]));
  await Promise.all(before.map((consumer) => consumer.close()));
  survivor.pause();

  // As after a power failure: the last records never reached the disk.
  await kafka.kill(1);
  await truncate(segment, size);
  await kafka.restart(1);
  await write('new', 8);

  survivor.resume();
  const after = await startOthers();
  try {
    for (const { handled, events } of groups) {
      await until(() => expect(handled.slice(10)).toEqual(Array(8).fill('new')));
      expect(events.filter(({ type }) => type === 'log-truncated')).toMatchObject([{ from: 10n, to: 5n }]);
    }
  } finally {
    await Promise.all(after.map((consumer) => consumer.close()));
  }
}, 300_000);
