import { createConsumer } from '@sendonce/consumer';
import { protocolErrorCodes as code, metadata } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, test } from 'vitest';
import { Network } from './network.ts';

/** A cluster whose topic `orders` has one partition for each of `leaders`. Clients start at broker 1. */
function setUp(leaders: number[] | null, { brokers = 3, hasTopicIds = true } = {}) {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime, brokers });
  const network = new Network(cluster, brokers, runtime);
  network.hasTopicIds = hasTopicIds;
  // Virtual time can jump to the next timer before a write is flushed, and a broker would then seem slow.
  const tick = () => void runtime.schedule(25, tick);
  tick();
  const settled = (promise) => runtime.runUntilSettled(promise);
  const create = (ids: number[]) => {
    cluster.createTopic('orders', { partitions: ids.length, replicationFactor: brokers });
    for (const [index, id] of ids.entries())
      if (cluster.partition('orders', index).leader !== id) cluster.partition('orders', index).moveLeader(id);
  };
  if (leaders !== null) create(leaders);
  const connect = (address = network.addressOf(1)) =>
    network.transport({ brokers: [address], allowAutoTopicCreation: false });
  const warnings: string[] = [];
  const logger = ({ level, message }) => void (level !== 'info' && warnings.push(message));
  const countAt = async (transport) => (await settled(transport.metadata(['orders']))).topics[0].partitions.length;
  return {
    ...{ runtime, cluster, network, settled, create, connect, countAt, warnings },
    lag: (...ids: number[]) => settled(Promise.all(ids.map((id) => network.lag(id)))),
    options: () => ({ transport: connect(), runtime, logger, metadataMaxAgeMs: 2_000 }),
    recreate(ids: number[]) {
      cluster.deleteTopic('orders');
      create(ids);
    },
    /** Asks until every broker has had its turn, and returns the partition counts without repetitions in a row. */
    async countsAt(transport) {
      const counts: number[] = [];
      for (let request = 0; request < 40; request++) {
        const count = await countAt(transport);
        if (count !== counts.at(-1)) counts.push(count);
        await runtime.advance(2_000);
      }
      return counts;
    },
  };
}

describe('a topic has grown', () => {
  test.each([
    ['one broker lags', [2], true],
    ['most brokers lag', [2, 3], true],
    ['a broker without topic IDs lags', [2], false],
  ])('each record key stays in its partition while %s', async (_, lagging, hasTopicIds) => {
    const { runtime, cluster, settled, lag, options } = setUp([1, 2, 3], { hasTopicIds });
    await lag(...lagging);
    cluster.addPartitions('orders', 6);
    const producer = await settled(createProducer(options()));
    const places = new Set();
    for (let sent = 0; sent < 160; sent++) {
      const key = `account-${sent % 10}`;
      places.add(`${key} ${(await settled(producer.send({ topic: 'orders', key, value: 'x' }))).partition}`);
      await runtime.advance(500);
    }
    expect(places.size).toBe(10);
  });

  test('it keeps its partitions if the bootstrap address now leads to a lagging broker, and no other responds', async () => {
    const { runtime, cluster, network, lag, connect, countAt, countsAt } = setUp([1]);
    await lag(2);
    cluster.addPartitions('orders', 2);
    const transport = connect(network.alias('bootstrap:9092', 1));
    await countAt(transport);
    network.alias('bootstrap:9092', 2);
    network.unreachable.add(1).add(3);
    network.resetAll();
    await runtime.advance(100);
    expect(await countsAt(transport)).toEqual([2]);
  });

  test('a client follows a broker whose older metadata is restored', async () => {
    const { cluster, network, lag, connect, countAt, countsAt } = setUp([1]);
    await lag(2);
    cluster.addPartitions('orders', 2);
    const transport = connect();
    expect(await countAt(transport)).toBe(2);
    for (const id of [1, 3]) network.lagging.set(id, network.lagging.get(2));
    expect(await countsAt(transport)).toEqual([1]);
  });
});

describe('a topic was created before its clients started, and broker 2 lags', () => {
  test.each([
    ['describes its predecessor', [1], [1], {}],
    ['led its predecessor', [2], [1], {}],
    ['leads a part of both topics', [1, 2, 3], [2, 3], {}],
    ['knows no such topic', null, [1], {}],
    ['knows no such topic, and no topic IDs', null, [1], { hasTopicIds: false }],
  ])('each record is handled once and on time if that broker %s', async (_, before, after, shape) => {
    const { runtime, settled, lag, create, recreate, options, warnings } = setUp(before, shape);
    await lag(2);
    (before === null ? create : recreate)(after);
    const handled: number[] = [];
    const handle = ({ value }) => void handled.push(Number(String(value)));
    const producer = await settled(createProducer(options()));
    const group = { groupId: 'billing', groupProtocol: shape.hasTopicIds === false ? 'classic' : 'consumer' };
    const consumer = await settled(createConsumer({ ...options(), ...group, topics: ['orders'], handle }));
    await settled(consumer.ready());
    for (let sent = 0; sent < 40; sent++) {
      await settled(producer.send({ topic: 'orders', value: `${sent}` }));
      await runtime.advance(2_000);
      expect(handled.splice(0)).toEqual([sent]);
    }
    expect(warnings).toEqual([]);
  });
});

describe('a topic is recreated with fewer partitions while a client runs', () => {
  test.each([true, false])('no second broker is asked if none lags (topic IDs: %s)', async (hasTopicIds) => {
    const { network, recreate, connect, countAt } = setUp([1, 2, 3], { hasTopicIds });
    const transport = connect();
    await countAt(transport);
    recreate([2]);
    expect(await countAt(transport)).toBe(1);
    expect(network.wires).toHaveLength(1);
  });

  test.each([
    ['leads nothing', [2, 2]],
    ['is the old leader', [1, 1]],
    ['is one of the old leaders', [1, 2]],
  ])('the client changes over once if its usual broker lags, and %s', async (_, leaders) => {
    const { lag, recreate, connect, countAt, countsAt } = setUp(leaders);
    const transport = connect();
    await countAt(transport);
    await lag(1);
    recreate([3]);
    expect(await countsAt(transport)).toEqual([2, 1]);
  });

  test.each([
    ['there is no third broker', 2, () => {}],
    ['the third broker is unreachable', 3, ({ network }) => network.unreachable.add(3)],
    [
      'the third address leads to another cluster',
      3,
      ({ network, runtime }) => network.foreign.set(3, createMemoryCluster({ runtime, brokers: 3 })),
    ],
  ])('a lagging old leader does not pin the client if %s', async (_, brokers, fault) => {
    const world = setUp([1, 1], { brokers });
    const { network, lag, recreate, connect, countAt, countsAt } = world;
    const transport = connect();
    await countAt(transport);
    await lag(1);
    fault(world);
    recreate([2]);
    expect(await countsAt(transport)).toContain(1);
    network.lagging.clear();
    expect(await countsAt(transport)).toEqual([1]);
  });

  test('two lagging brokers are believed only until one has caught up', async () => {
    const { network, lag, recreate, connect, countAt, countsAt } = setUp([1, 2]);
    const transport = connect();
    await countAt(transport);
    await lag(1, 2);
    recreate([3]);
    expect(await countsAt(transport)).toEqual([2]);
    network.lagging.delete(1);
    expect(await countsAt(transport)).toContain(1);
  });
});

test('a deletion is confirmed once, without waiting long for an unreachable broker or creating the topic again', async () => {
  const { runtime, cluster, network, settled, countAt } = setUp([1]);
  const transport = network.transport({ brokers: [network.alias('bootstrap:9092', 1)] });
  await countAt(transport);
  cluster.deleteTopic('orders');
  network.unreachable.add(3);
  const startedMs = runtime.monotonicMs();
  for (let request = 0; request < 3; request++) {
    const { topics } = await settled(transport.metadata(['orders'], { allowAutoTopicCreation: false }));
    expect(topics).toMatchObject([{ errorCode: code.UNKNOWN_TOPIC_OR_PARTITION }]);
  }
  expect(runtime.monotonicMs() - startedMs).toBeLessThan(500);
  expect(network.wires.slice(1).flatMap(({ requests }) => requests.filter((key) => key === metadata.key))).toHaveLength(
    2,
  );
});
