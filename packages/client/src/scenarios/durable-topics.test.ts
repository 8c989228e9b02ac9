import { resolutionsTopicOf, resolveDeadLetters } from '@sendonce/consumer/operations';
import { platformRuntime } from '@sendonce/foundation';
import { protocolErrorCodes as codes, incrementalAlterConfigs } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { readSettings } from '@sendonce/producer-core/internal';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, it } from 'vitest';
import { intercepted, using, withPolicy } from '../testkit/restricted-kafka.testkit.ts';
import { billing, order, start } from '../testkit/service.testkit.ts';

const minInSync = 'min.insync.replicas';
const setsMinimum = ({ configs }) => configs.some(({ name }) => name === minInSync);

/** Returns the number of replicas and their minimum in sync, such as "3/2". */
async function replicationOf(cluster, topic = 'orders') {
  const settings = await using(cluster, (transport) => readSettings(transport, topic, [minInSync]));
  return `${cluster.partition(topic, 0).replicas.length}/${settings.get(minInSync).value}`;
}

async function created(cluster, orders = {}, kafka = cluster) {
  const { sendonce, warnings } = await start({ kafka });
  await sendonce.ensureTopics({ orders });
  return [await replicationOf(cluster), ...warnings()];
}

it.each([
  [1, {}, ['1/1']],
  [2, {}, ['2/1', 'SENDONCE_TOPIC_DIFFERS']],
  [3, {}, ['3/2']],
  [5, {}, ['3/2']],
  [3, { replicationFactor: 1 }, ['1/1']],
  [3, { replicationFactor: 2 }, ['2/1']],
  [5, { replicationFactor: 4 }, ['4/2']],
  [3, { config: { [minInSync]: 1 } }, ['3/1']],
  [3, { config: { [minInSync]: 3 } }, ['3/3']],
])('on %i brokers, a topic with the options %j becomes %j', async (brokers, options, expected) => {
  expect(await created(createMemoryCluster({ brokers }), options)).toEqual(expected);
});

it('refuses a chosen replication factor that the cluster cannot give', async () => {
  await expect(created(createMemoryCluster({ brokers: 2 }), { replicationFactor: 3 })).rejects.toThrow(
    'INVALID_REPLICATION_FACTOR',
  );
});

it('never lowers the defaults of a cluster', async () => {
  const cluster = createMemoryCluster({ brokers: 5 });
  const resources = [{ resourceType: 4, resourceName: '', configs: [{ name: minInSync, value: '3' }] }];
  await using(cluster, (own) => own.request(null, incrementalAlterConfigs, { resources }, { timeoutMs: 15_000 }));
  const withDefault = (topic) => (topic.replicationFactor < 0 ? { ...topic, replicationFactor: 4 } : topic);
  const kafka = intercepted(cluster, (api, body, send) =>
    send(api === 'CreateTopics' ? { ...body, topics: body.topics.map(withDefault) } : body),
  );
  expect(await created(cluster, {}, kafka)).toEqual(['4/3']);
});

it('is durable if Kafka hides its defaults, as from a user without DESCRIBE_CONFIGS', async () => {
  const cluster = createMemoryCluster({ brokers: 3 });
  const kafka = intercepted(cluster, async (api, _, send) => {
    const response = await send();
    if (api === 'CreateTopics')
      Object.assign(response.body.topics[0], { numPartitions: -1, replicationFactor: -1, configs: null });
    return response;
  });
  expect(await created(cluster, {}, kafka)).toEqual(['3/2']);
});

it.each([
  ['demands three replicas', ({ replicationFactor }) => replicationFactor !== 3, ['3/2']],
  ['forbids setting the minimum', setsMinimum, ['3/1', 'SENDONCE_TOPIC_DIFFERS']],
  ['allows only its defaults', (topic) => topic.replicationFactor > 0, ['1/1', 'SENDONCE_TOPIC_DIFFERS']],
])('gets as much as it can from a policy that %s', async (_, refuses, expected) => {
  const cluster = createMemoryCluster({ brokers: 3 });
  const kafka = withPolicy(cluster, (topic) => refuses(topic) && codes.POLICY_VIOLATION);
  expect(await created(cluster, {}, kafka)).toEqual(expected);
});

it('does not settle for less after a passing error', async () => {
  const cluster = createMemoryCluster({ brokers: 3 });
  let errors = 1;
  const kafka = withPolicy(cluster, (topic) => setsMinimum(topic) && errors-- > 0 && codes.REQUEST_TIMED_OUT);
  expect(await created(cluster, {}, kafka)).toEqual(['3/2']);
});

it.each([
  ['KRaft', () => 0],
  ['ZooKeeper', ({ replicationFactor }) => replicationFactor > 2 && codes.INVALID_REPLICATION_FACTOR],
])('gets three replicas while one of three brokers is down, under %s', async (_, judge) => {
  const cluster = createMemoryCluster({ brokers: 3, sessionTimeoutMs: 0, topics: { older: {} } });
  cluster.broker(3).kill();
  expect(await created(cluster, { partitions: 4 }, withPolicy(cluster, judge))).toEqual(['3/2']);
  expect(cluster.partition('orders', 3).replicas).toHaveLength(3);
});

it('makes retry and dead-letter topics durable, even if their source is not', async () => {
  const kafka = createMemoryCluster({ brokers: 3, topics: { orders: { replicationFactor: 1, minInsyncReplicas: 1 } } });
  const { sendonce, warnings } = await start({ kafka });
  const options = { ...billing, deadLetterTopic: 'billing.dlq', retryDelaysMs: [1] };
  for (let starts = 0; starts < 2; starts++) await (await sendonce.consume(options)).close();
  for (const topic of ['billing.retry-1', 'billing.dlq']) expect(await replicationOf(kafka, topic)).toBe('3/2');
  expect(warnings()).toEqual([]);
});

it('makes the resolutions topic durable, even if its dead-letter topic is not', async () => {
  const kafka = createMemoryCluster({ brokers: 3, topics: { orders: {}, dlq: { replicationFactor: 1 } } });
  const { sendonce } = await start({ kafka });
  await sendonce.consume({
    ...billing,
    deadLetterTopic: 'dlq',
    attempts: 1,
    handle: () => Promise.reject(new Error()),
  });
  await sendonce.publish(order('a'));
  await sendonce.idle();
  await using producer = await createProducer({ transport: kafka.transport(), transactionalId: 'dlq.return' });
  await resolveDeadLetters({
    ...{ action: 'discard', topic: 'dlq', groupId: 'dlq.return', select: () => true },
    ...{ transport: kafka.transport(), runtime: platformRuntime, producer, onProgress() {} },
  });
  expect(await replicationOf(kafka, resolutionsTopicOf('dlq'))).toBe('3/2');
});
