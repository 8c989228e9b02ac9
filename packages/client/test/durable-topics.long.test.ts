import { UnprocessableError } from '@sendonce/consumer';
import { Admin } from '@sendonce/consumer/internal';
import { readSettings } from '@sendonce/producer-core/internal';
import { startKafka } from '@sendonce/test-services';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createClient } from '../src/index.ts';

test('topics are durable on three brokers with Kafka’s defaults, one of which is down', async () => {
  await using kafka = await startKafka({ brokers: 3 });
  const warnings: string[] = [];
  await using sendonce = await createClient({
    kafka: { brokers: [...kafka.bootstrap] },
    logger: ({ code }) => void warnings.push(code ?? ''),
  });
  const transport = sendonce.transport();
  onTestFinished(() => transport.close());
  const billing = { groupId: 'billing', topics: ['orders'], deadLetterTopic: 'billing.dlq' };
  await kafka.createTopic({ topic: 'old.dlq', replicationFactor: 3 });
  await kafka.kill(3);
  await vi.waitFor(async () => expect((await Admin.at(transport).metadata([])).brokers).toHaveLength(2), 60_000);

  await sendonce.ensureTopics({ orders: {} });
  const old = await sendonce.consume({
    ...billing,
    retryDelaysMs: [600_000],
    handle: () => Promise.reject(new Error('declined')),
  });
  for (const topic of ['orders', 'billing.retry-1', 'billing.dlq']) {
    const { topics } = await Admin.at(transport).metadata([topic]);
    const settings = await readSettings(transport, topic, ['min.insync.replicas']);
    expect([topics[0]!.partitions[0]!.replicaNodes.length, settings.get('min.insync.replicas')?.value]).toEqual([
      3,
      '2',
    ]);
  }
  expect(warnings).not.toContain('SENDONCE_TOPIC_DIFFERS');

  // The topics accept writes, and an event passes through a former retry topic to a dead-letter topic that had Kafka's retention.
  await sendonce.publish({ topic: 'orders', value: 'order-1' });
  await vi.waitFor(async () => expect(await kafka.readAll('billing.retry-1')).toHaveLength(1), 60_000);
  await old.close();
  const handle = () => Promise.reject(new UnprocessableError('a bug'));
  await sendonce.consume({ ...billing, deadLetterTopic: 'old.dlq', handle });
  await sendonce.idle({ timeoutMs: 60_000 });
  expect(await kafka.readAll('old.dlq')).toHaveLength(1);
  for (const topic of ['billing.dlq', 'old.dlq'])
    expect((await readSettings(transport, topic, ['retention.ms'])).get('retention.ms')?.value).toBe('-1');
}, 300_000);
