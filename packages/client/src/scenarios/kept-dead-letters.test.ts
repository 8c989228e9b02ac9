import { retryThenDeadLetter, UnprocessableError } from '@sendonce/consumer';
import { Admin } from '@sendonce/consumer/internal';
import { resolveDeadLetters } from '@sendonce/consumer/operations';
import { platformRuntime } from '@sendonce/foundation';
import { protocolErrorCodes as codes, incrementalAlterConfigs } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { readSettings } from '@sendonce/producer-core/internal';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it, vi } from 'vitest';
import { DeadLetterKeeper } from '../consuming/dead-letter-keeper.ts';
import { keepingAll } from '../kafka/retention.ts';
import { using, withPolicy } from '../testkit/restricted-kafka.testkit.ts';
import { billing, order, start, usePGlite } from '../testkit/service.testkit.ts';

const postgres = usePGlite();
const dayMs = 86_400_000;
const failing = { ...billing, handle: () => Promise.reject(new UnprocessableError('a bug')) };
const options = { ...failing, deadLetterTopic: 'dlq' };
const newCluster = () => createMemoryCluster({ topics: { orders: {} } });
const forbid = (kafka, api, code = codes.TOPIC_AUTHORIZATION_FAILED) =>
  kafka.faults.injectError(code, { api, times: Number.POSITIVE_INFINITY });

async function settingsOf(kafka) {
  const settings = await using(kafka, (transport) => readSettings(transport, 'dlq', Object.keys(keepingAll)));
  return Object.fromEntries(Array.from(settings, ([name, { value }]) => [name, value]));
}

describe('a dead-letter topic', () => {
  it.each([
    ['deadLetterTopic', () => options],
    ['onFailure', ({ producer }) => ({ ...failing, onFailure: retryThenDeadLetter({ producer, topic: 'dlq' }) })],
  ])('of %s is created without limits', async (_, optionsOf) => {
    const { sendonce, kafka, warnings } = await start({ kafka: newCluster() });
    await sendonce.consume(optionsOf(sendonce));
    expect([await settingsOf(kafka), warnings()]).toEqual([keepingAll, []]);
  });

  it.each([[{}], [{ 'retention.ms': '5000' }], [{ 'retention.bytes': '7', 'cleanup.policy': 'compact' }]])(
    'loses the limits that it inherits, and keeps its own: %j',
    async (config) => {
      const { sendonce, kafka } = await start({ kafka: newCluster() });
      await sendonce.ensureTopics({ dlq: { config } });
      const defaults = { 'log.retention.bytes': '1000000', 'log.cleanup.policy': 'compact,delete' };
      const configs = Object.entries(defaults).map(([name, value]) => ({ name, value }));
      const resources = [{ resourceType: 4, resourceName: '', configs }];
      await using(kafka, (own) => own.request(null, incrementalAlterConfigs, { resources }, { timeoutMs: 15_000 }));
      await sendonce.consume(options);
      expect(await settingsOf(kafka)).toEqual({ ...keepingAll, ...config });
    },
  );

  it('takes the largest record that its source does', async () => {
    const { sendonce, kafka } = await start({ kafka: createMemoryCluster(), producer: { maxRequestSize: 4_000_000 } });
    await sendonce.ensureTopics({ orders: { config: { 'max.message.bytes': 4_000_000 } } });
    await sendonce.consume(options);
    await sendonce.publish({ topic: 'orders', value: 'x'.repeat(2_000_000) });
    await sendonce.idle({ timeoutMs: 20_000 });
    expect(kafka.records('dlq')).toHaveLength(1);
  });

  it('is created with a limit if the cluster allows no other', async () => {
    const cluster = newCluster();
    forbid(cluster, 'incrementalAlterConfigs', codes.POLICY_VIOLATION);
    const kafka = withPolicy(cluster, ({ configs }) => configs.length > 0 && codes.POLICY_VIOLATION);
    await (await start({ kafka })).sendonce.consume(options);
    expect(await settingsOf(cluster)).toMatchObject({ 'retention.ms': String(7 * dayMs) });
  });

  it('that is missing during an outage gets the retention that a waiting ensureTopics chose', async () => {
    const kafka = newCluster();
    kafka.broker(1).kill();
    const { sendonce } = await start({ kafka, postgres });
    await sendonce.ensureTopics({ dlq: { config: { 'retention.ms': dayMs } } });
    await sendonce.consume(options);
    await sendonce.consume({ ...options, groupId: 'mail', from: 'earliest', deadLetterTopic: 'mail.dlq' });
    kafka.broker(1).restart();
    await vi.waitFor(() => kafka.partition('mail.dlq', 0), 20_000);
    expect(await settingsOf(kafka)).toMatchObject({ 'retention.ms': String(dayMs) });
  });

  it('that may not be created is reported, and the consumer starts', async () => {
    const { sendonce, kafka, warnings } = await start({ kafka: newCluster() });
    forbid(kafka, 'createTopics');
    await (await sendonce.consume(options)).ready();
    await vi.waitFor(() => expect(warnings()).toEqual(['SENDONCE_MISSING_TOPIC']), 20_000);
  });
});

describe('health()', () => {
  it('reports an open dead letter before it expires, until the retention is lifted', async () => {
    const { sendonce, kafka } = await start({ kafka: newCluster() });
    await sendonce.ensureTopics({ dlq: { config: { 'retention.ms': 2_000 } } });
    await sendonce.consume(options);
    await sendonce.publish(order('a'));
    const reason =
      'Group billing: Topic "dlq" has open dead letters, which Kafka may soon delete because of retention.ms=2000. Replay or discard them, or set retention.ms=-1.';
    await vi.waitFor(() => expect(sendonce.health()).toMatchObject({ isReady: true, reasons: [reason] }), 20_000);
    await using(kafka, (transport) => Admin.at(transport).setTopicConfigs('dlq', { 'retention.ms': '-1' }));
    await vi.waitFor(() => expect(sendonce.health().reasons).toEqual([]), 20_000);
  });

  /** Dead-letters two events. `reasonAfter` then checks the topic as it would be checked some days later. */
  async function withDeadLetters(config = {}) {
    const { sendonce, kafka } = await start({ kafka: newCluster() });
    forbid(kafka, 'incrementalAlterConfigs');
    await sendonce.ensureTopics({ dlq: { config } });
    const consumer = await sendonce.consume(options);
    await sendonce.publish([order('a'), order('b')]);
    await sendonce.idle();
    await consumer.close();
    let aheadMs = 0;
    const runtime = { ...platformRuntime, wallClockMs: () => Date.now() + aheadMs };
    const onFetched = vi.fn();
    const keeper = new DeadLetterKeeper('dlq', { transport: kafka.transport(), runtime, onFetched }, vi.fn(), vi.fn());
    const reasonAfter = async (days) => {
      aheadMs = days * dayMs;
      await keeper.check(await keeper.keep(options));
      return keeper.reason;
    };
    return { sendonce, kafka, reasonAfter, onFetched };
  }

  it('reads no dead letter while all are young, and reports from half of a retention that it may not lift', async () => {
    const { reasonAfter, onFetched } = await withDeadLetters();
    expect([await reasonAfter(3), onFetched.mock.calls]).toEqual([null, []]);
    expect(await reasonAfter(4)).toContain('has open dead letters');
  });

  it('does not report resolved dead letters, and reads none of them again', async () => {
    const { kafka, reasonAfter, onFetched } = await withDeadLetters();
    await using producer = await createProducer({ transport: kafka.transport(), transactionalId: 'dlq.return' });
    const discard = (key) =>
      resolveDeadLetters({
        ...{ action: 'discard', topic: 'dlq', groupId: 'dlq.return', select: (letter) => String(letter.key) === key },
        ...{ transport: kafka.transport(), runtime: platformRuntime, producer, onProgress() {} },
      });
    await discard('b');
    expect(await reasonAfter(4)).toContain('has open dead letters');
    await discard('a');
    expect(await reasonAfter(4)).toBeNull();
    onFetched.mockClear();
    expect([await reasonAfter(5), onFetched.mock.calls]).toEqual([null, []]);
  });

  it.each([[{ 'retention.bytes': 1_000_000 }], [{ 'cleanup.policy': 'compact' }]])(
    'reports an open dead letter of any age with %j',
    async (config) => {
      const { reasonAfter } = await withDeadLetters({ 'retention.ms': -1, ...config });
      expect(await reasonAfter(0)).toContain(`because of ${Object.entries(config)[0].join('=')}.`);
    },
  );

  it('assumes Kafka’s default for a user who may only write, and names the grants', async () => {
    const { kafka, reasonAfter } = await withDeadLetters();
    forbid(kafka, 'describeConfigs');
    forbid(kafka, 'fetch');
    expect([await reasonAfter(3), await reasonAfter(4), await reasonAfter(8)]).toEqual([
      null,
      expect.stringMatching(/may be open.*needs DESCRIBE_CONFIGS on it, READ on it/),
      null,
    ]);
  });
});
