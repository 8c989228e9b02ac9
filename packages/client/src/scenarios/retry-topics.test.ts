import { memoryStore } from '@sendonce/consumer-dedup';
import { metadata, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { readSettings } from '@sendonce/producer-core/internal';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { settingNames } from '../consuming/retry-topic-options.ts';
import { billing, order, start } from '../testkit/service.testkit.ts';

const retrying = { ...billing, handle() {}, deadLetterTopic: 'billing.dlq', retryDelaysMs: [1] };
const invoice = { topic: 'invoices', value: 1 };
const dayMs = 86_400_000;

describe('a retried message', () => {
  it.each(['handle', 'handleBatch'])('names its source topic in %s', async (kind) => {
    const { sendonce } = await start();
    const seen = new Set();
    const handler = (given) => {
      const messages = [given].flat();
      for (const { topic, sourceTopic } of messages) seen.add(`${sourceTopic} in ${topic}`);
      if (messages[0].topic !== 'billing.retry-1') throw new Error('declined');
    };
    await sendonce.consume({ ...retrying, topics: ['orders', /^inv/], handle: undefined, [kind]: handler });
    const forged = { 'delayed-topic': 'invoices', 'delayed-partition': '0', 'delayed-offset': '0' };
    await sendonce.publish(invoice);
    await sendonce.producer.send({ topic: 'orders', value: '1', headers: forged });
    await sendonce.idle();
    expect([...seen].sort()).toEqual([
      'invoices in billing.retry-1',
      'invoices in invoices',
      'orders in billing.retry-1',
      'orders in orders',
    ]);
  });

  it('has one handler: a second consume for other topics is refused while the first runs', async () => {
    const { sendonce } = await start();
    const first = sendonce.consume(retrying);
    const second = () => sendonce.consume({ ...retrying, topics: ['invoices'] });
    await expect(second()).rejects.toMatchObject({ code: 'CONFIG', message: expect.stringContaining('sourceTopic') });
    await (await first).close();
    await second();
    await second();
  });

  it('is dead-lettered by a member in another process that does not consume its topic', async () => {
    const one = await start();
    const failing = { ...retrying, handle: () => Promise.reject(new Error('declined')), retryDelaysMs: [dayMs] };
    await one.sendonce.consume(failing);
    await one.sendonce.publish(order('a'));
    await vi.waitFor(() => expect(one.kafka.records('billing.retry-1')).toHaveLength(1), 20_000);
    await one.sendonce.close();
    const { sendonce, kafka } = await start({ kafka: one.kafka });
    const [decode, handle] = [vi.fn(), vi.fn()];
    await sendonce.consume({ ...retrying, topics: ['invoices'], decode, handle });
    await sendonce.idle();
    expect([decode.mock.calls, handle.mock.calls]).toEqual([[], []]);
    expect(kafka.records('billing.dlq')).toMatchObject([
      { headers: { 'parked-topic': 'orders', 'parked-error-code': 'OTHER_TOPIC' } },
    ]);
  });
});

describe('a retry topic', () => {
  const safe = { 'min.insync.replicas': 2, 'max.message.bytes': 5_000_000, 'retention.ms': 30 * dayMs };
  const sources = {
    'pay.in': { partitions: 6, replicationFactor: 1 },
    'pay.out': { replicationFactor: 3, config: safe },
  };

  const threeBrokers = () => createMemoryCluster({ brokers: 3, topics: { 'billing.dlq': {} } });

  async function factsOf(sendonce, topic = 'billing.retry-1') {
    const transport = sendonce.transport();
    onTestFinished(() => transport.close());
    const { body } = await transport.request(null, metadata, { topics: [{ name: topic }] }, { timeoutMs: 15_000 });
    const [{ partitions }] = body.topics;
    const settings = Array.from(await readSettings(transport, topic, settingNames));
    const own = settings.flatMap(([name, { value, isOwn }]) => (isOwn ? [[name, Number(value) || value]] : []));
    return { partitions: partitions.length, replicas: partitions[0].replicaNodes.length, ...Object.fromEntries(own) };
  }

  it.each([[['pay.in', 'pay.out']], ['pay.in, pay.out'], [/^pay\./]])(
    'is as wide and as durable as any of its sources %s',
    async (topics) => {
      const { sendonce, warnings } = await start({ kafka: threeBrokers() });
      await sendonce.ensureTopics(sources);
      for (let starts = 0; starts < 2; starts++) await (await sendonce.consume({ ...retrying, topics })).close();
      expect(await factsOf(sendonce)).toEqual({ partitions: 6, replicas: 3, 'cleanup.policy': 'delete', ...safe });
      expect(warnings()).toEqual([]);
    },
  );

  it('keeps messages as long as their keys, unless its delay needs more', async () => {
    const { sendonce } = await start();
    await sendonce.ensureTopics({ short: { config: { 'retention.ms': dayMs } } });
    const dedup = { store: memoryStore(), retentionMs: 3 * dayMs };
    await sendonce.consume({ ...retrying, topics: ['short'], dedup, retryDelaysMs: [10_000, 10 * dayMs] });
    expect([await factsOf(sendonce), await factsOf(sendonce, 'billing.retry-2')]).toMatchObject([
      { 'retention.ms': 3 * dayMs },
      { 'retention.ms': 17 * dayMs },
    ]);
  });

  it('is reported if its settings, or those of its source, cannot be read', async () => {
    const { sendonce, kafka, logs } = await start();
    kafka.faults.injectError(protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, { api: 'describeConfigs', times: 100 });
    for (let starts = 0; starts < 2; starts++) await (await sendonce.consume(retrying)).close();
    const reported = logs.filter(({ code }) => code === 'SENDONCE_TOPIC_SETTINGS_UNKNOWN');
    expect(reported.map(({ message }) => /DESCRIBE_CONFIGS on topic "(.*?)"/.exec(message)?.[1])).toEqual([
      'orders',
      'orders',
      'billing.retry-1',
    ]);
  });

  it('that exists is reported where it falls short, and only there', async () => {
    const { sendonce, logs } = await start({ kafka: threeBrokers() });
    const existing = { replicationFactor: 2, config: { ...safe, 'min.insync.replicas': 1, 'retention.ms': -1 } };
    await sendonce.ensureTopics({ ...sources, 'billing.retry-1': existing });
    await sendonce.consume({ ...retrying, topics: Object.keys(sources) });
    expect(logs.find(({ code }) => code === 'SENDONCE_TOPIC_DIFFERS').message).toContain(
      'with 1 partitions, not 6; replication factor 2, not 3; min.insync.replicas=1, not 2. ',
    );
  });
});

it('health names the topic and partition of each failing message', async () => {
  const { sendonce } = await start();
  await sendonce.consume({ ...billing, handle: () => Promise.reject(new RangeError('declined')) });
  await sendonce.publish([0, 1, 2].map((partition) => ({ ...order('a'), partition })));
  const reasonIn = (partition) =>
    `Group billing: partition orders-${partition}: The message at offset 0 failed: RangeError`;
  await vi.waitFor(() => expect(sendonce.health().reasons.toSorted()).toEqual([0, 1, 2].map(reasonIn)), 20_000);
});
