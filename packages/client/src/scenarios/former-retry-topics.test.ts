import { retryThenDeadLetter, retryTopicsThenDeadLetter } from '@sendonce/consumer';
import { Admin } from '@sendonce/consumer/internal';
import { protocolErrorCodes as codes, deleteTopics } from '@sendonce/kafka-protocol';
import { readSettings } from '@sendonce/producer-core/internal';
import { describe, expect, it, vi } from 'vitest';
import { intercepted, using } from '../testkit/restricted-kafka.testkit.ts';
import { billing, order, start } from '../testkit/service.testkit.ts';

const dayMs = 86_400_000;
const plain = { ...billing, handle() {}, deadLetterTopic: 'billing.dlq' };
const fail = () => Promise.reject(new Error('declined'));
const topicsOf = async (consumer) => {
  await consumer.ready();
  return [...new Set(consumer.health().partitions.map(({ topic }) => topic))].sort();
};
const remove = (kafka, name) =>
  using(kafka, (own) =>
    own.request(null, deleteTopics, { topics: [{ name }], topicNames: [name] }, { timeoutMs: 15_000 }),
  );

/** Leaves an event waiting in the last retry topic, or with `isDrained` none. */
async function afterRetries({ retryDelaysMs = [dayMs], isDrained = false, ...more } = {}) {
  const service = await start();
  const { sendonce, kafka } = service;
  const old = await sendonce.consume({ ...plain, handle: fail, retryDelaysMs, ...more });
  await old.ready();
  if (!isDrained) {
    await sendonce.publish(order('a'));
    await vi.waitFor(() => expect(kafka.records(`billing.retry-${retryDelaysMs.length}`)).toHaveLength(1), 20_000);
  }
  await sendonce.idle({ timeoutMs: isDrained ? 20_000 : 1 }).catch(() => {});
  await old.close();
  return service;
}

describe('an event in a former retry topic', () => {
  const policy = ({ producer }) => retryThenDeadLetter({ producer, topic: 'billing.dlq' });

  it.each([
    ['shortened', () => ({ retryDelaysMs: [1] })],
    ['removed', () => ({})],
    ['removed with the dead-letter topic', () => ({ deadLetterTopic: undefined })],
    ['replaced with holdKeys', () => ({ holdKeys: true, concurrency: 4 })],
    ['replaced with onFailure', (sendonce) => ({ deadLetterTopic: undefined, onFailure: policy(sendonce) })],
    ['removed under a pattern that matches it', () => ({ topics: [/^(orders|billing)/] })],
  ])('is handled once, after the delays were %s', async (_, changeOf) => {
    const { sendonce } = await afterRetries({ retryDelaysMs: [1, dayMs] });
    const handled = [];
    const handle = ({ topic, sourceTopic }) => void handled.push(`${sourceTopic} in ${topic}`);
    for (let starts = 0; starts < 2; starts++) {
      const consumer = await sendonce.consume({ ...plain, handle, ...changeOf(sendonce) });
      await sendonce.idle();
      expect(sendonce.health().reasons).toEqual([]);
      await consumer.close();
    }
    expect(handled).toEqual(['orders in billing.retry-2']);
  });

  it('is dead-lettered with its origin if it fails again, also after an earlier retry topic was deleted', async () => {
    const { sendonce, kafka } = await afterRetries({ retryDelaysMs: [1, dayMs] });
    await remove(kafka, 'billing.retry-1');
    await sendonce.consume({ ...plain, handle: fail, attempts: 1 });
    await sendonce.idle();
    expect(kafka.records('billing.dlq')).toMatchObject([{ headers: { 'parked-topic': 'orders' } }]);
  });

  it('is handled if it follows many retries of a topic that the consumer has dropped', async () => {
    const { sendonce, kafka } = await afterRetries({ isDrained: true });
    const retry = (origin, value) => {
      const headers = {
        'delayed-topic': origin,
        'delayed-partition': '0',
        'delayed-offset': '0',
        'delayed-group': 'billing',
      };
      return sendonce.producer.send({ topic: 'billing.retry-1', partition: 0, value, headers });
    };
    for (let count = 0; count < 6; count++) await retry('dropped', 'x'.repeat(900_000));
    await retry('orders', '{}');
    const handle = vi.fn();
    await sendonce.consume({ ...plain, handle });
    await sendonce.idle();
    expect([handle.mock.calls.length, kafka.records('billing.dlq').length]).toEqual([1, 6]);
  });

  it('is handled if the group has never committed in that topic', async () => {
    const { sendonce } = await afterRetries({ detectCrashes: false });
    const handle = vi.fn();
    await sendonce.consume({ ...plain, handle });
    await sendonce.idle();
    expect(handle).toHaveBeenCalledOnce();
  });

  it('is handled if an old member of a rolling deploy writes it later', async () => {
    const { sendonce, kafka } = await start();
    const old = await sendonce.consume({ ...plain, handle: fail, retryDelaysMs: [dayMs] });
    await sendonce.idle();
    const [fresh, handle] = [await start({ kafka }), vi.fn()];
    await (await fresh.sendonce.consume({ ...plain, handle })).ready();
    await sendonce.publish([0, 1, 2].map((partition) => ({ ...order(`o-${partition}`), partition })));
    await vi.waitFor(() => expect(kafka.records('billing.retry-1')).not.toEqual([]), 20_000);
    await old.close();
    await vi.waitFor(() => expect(handle).toHaveBeenCalledTimes(3), 20_000);
  });

  it('is reported if the start could not look for it, and handled after a restart', async () => {
    const { sendonce, kafka } = await afterRetries();
    kafka.faults.injectError(codes.GROUP_AUTHORIZATION_FAILED, { api: 'offsetFetch' });
    const handle = vi.fn();
    const consumer = await sendonce.consume({ ...plain, handle });
    await vi.waitFor(() => expect(String(sendonce.health().reasons)).toContain('Restart the service'), 20_000);
    await consumer.close();
    await sendonce.consume({ ...plain, handle });
    await sendonce.idle();
    expect([handle.mock.calls.length, sendonce.health().reasons]).toEqual([1, []]);
  });

  it('is reported if this user may not read it, while the other topics go on', async () => {
    const { sendonce, kafka } = await afterRetries();
    kafka.faults.injectError(codes.TOPIC_AUTHORIZATION_FAILED, { api: 'fetch', topic: 'billing.retry-1', times: 100 });
    expect(await topicsOf(await sendonce.consume(plain))).toEqual(['orders']);
    expect(sendonce.health().reasons).toEqual([expect.stringContaining('Grant this user READ')]);
  });
});

describe('a topic with the name of a retry topic is left alone', () => {
  it.each([true, false])('by a member that consumes other topics; drained: %s', async (isDrained) => {
    const { sendonce } = await afterRetries({ isDrained });
    expect(await topicsOf(await sendonce.consume({ ...plain, topics: ['invoices'] }))).toEqual(['invoices']);
    expect(sendonce.health().reasons).toEqual([]);
  });

  it('if it is the team’s own', async () => {
    const { sendonce } = await start();
    await sendonce.ensureTopics({ 'billing.retry-1': {}, 'billing.retry-2': {} });
    await sendonce.publish({ ...order('a'), topic: 'billing.retry-1' });
    expect(await topicsOf(await sendonce.consume(plain))).toEqual(['orders']);
  });

  it('if it is drained, and this user may no longer read it', async () => {
    const { kafka: cluster } = await afterRetries({ isDrained: true });
    const onlyDescribe = 1 << 8;
    const kafka = intercepted(cluster, async (_, body, send) => {
      const response = await send();
      if (body.includeTopicAuthorizedOperations) response.body.topics[0].topicAuthorizedOperations = onlyDescribe;
      return response;
    });
    expect(await topicsOf(await (await start({ kafka })).sendonce.consume(plain))).toEqual(['orders']);
  });
});

it('a drained retry topic can be deleted while the consumer runs', async () => {
  const { sendonce, kafka, warnings } = await afterRetries({ isDrained: true });
  const consumer = await sendonce.consume({ ...plain, metadataMaxAgeMs: 100, heartbeatIntervalMs: 100 });
  expect(await topicsOf(consumer)).toEqual(['billing.retry-1', 'orders']);
  await sendonce.idle();
  await remove(kafka, 'billing.retry-1');
  await vi.waitFor(async () => expect(await topicsOf(consumer)).toEqual(['orders']), 20_000);
  await sendonce.idle();
  expect([sendonce.health().reasons, warnings()]).toEqual([[], []]);
});

describe.each([
  [{ 'cleanup.policy': 'compact' }, 'cleanup.policy', 'delete'],
  [{ 'retention.ms': dayMs }, 'retention.ms', String(7 * dayMs)],
])('a retry topic with %j, which deletes events before they are due,', (config, name, value) => {
  const retrying = { ...plain, retryDelaysMs: [2 * dayMs] };

  it('is corrected', async () => {
    const { sendonce, kafka } = await start();
    await sendonce.ensureTopics({ 'billing.retry-1': { config } });
    await sendonce.consume(retrying);
    expect((await using(kafka, (own) => readSettings(own, 'billing.retry-1', [name]))).get(name).value).toBe(value);
  });

  it.each(['retryDelaysMs', 'onFailure'])('is refused for %s if it may not be changed, until it is', async (option) => {
    const { sendonce, kafka } = await start();
    await sendonce.ensureTopics({ 'billing.retry-1': { config } });
    const delays = [{ topic: 'billing.retry-1', afterMs: 2 * dayMs }];
    const onFailure = retryTopicsThenDeadLetter({ producer: sendonce.producer, topic: 'billing.dlq', delays });
    const options = option === 'onFailure' ? { ...billing, onFailure } : retrying;
    if (option !== 'onFailure')
      kafka.faults.injectError(codes.TOPIC_AUTHORIZATION_FAILED, { api: 'incrementalAlterConfigs' });
    await expect(sendonce.consume(options)).rejects.toThrow(`Set ${name}=${value} on it.`);
    await using(kafka, (own) => Admin.at(own).setTopicConfigs('billing.retry-1', { [name]: value }));
    await sendonce.consume(options);
  });
});
