import { createConsumer } from '@sendonce/consumer';
import { protocolErrorCodes as code, metadata } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { lookUpCoordinator } from '@sendonce/producer-core/transport';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, test } from 'vitest';
import { Network } from './network.ts';

function setUp({ brokers = 3, seed = 1 } = {}) {
  const runtime = createSimulatedRuntime({ seed });
  const cluster = createMemoryCluster({ runtime, brokers, topics: { orders: { replicationFactor: 3 } } });
  const network = new Network(cluster, brokers, runtime);
  const leader = cluster.partition('orders', 0).leader;
  const logger = () => {};
  const settled = (promise) => runtime.runUntilSettled(promise);
  const transportFrom = (first) => network.transport({ brokers: [network.addressOf(first)] });
  const handled = [];
  return {
    ...{ runtime, cluster, network, leader, settled, transportFrom, handled },
    producerOn: (transport, options = {}) => settled(createProducer({ transport, runtime, logger, ...options })),
    transactionalOn: (transport) => settled(createProducer({ transport, runtime, logger, transactionalId: 'shop' })),
    async consumerOn(transport, options = {}) {
      const handle = ({ value }) => void handled.push(String(value));
      const given = { transport, runtime, logger, groupId: 'billing', topics: ['orders'], handle, ...options };
      const consumer = await settled(createConsumer(given));
      await settled(consumer.ready());
      return consumer;
    },
    /** Returns how many seconds pass until the condition holds. */
    async secondsUntil(condition, limit = 400) {
      for (let seconds = 0; seconds < limit; seconds++) {
        if (condition()) return seconds;
        await runtime.advance(1_000);
      }
      return limit;
    },
    metadataWires: () => network.wires.filter(({ requests }) => requests.slice(1).includes(metadata.key)),
  };
}

/** Virtual time can jump to the next timer before a write is flushed, and the broker whose turn it is would then seem slow. */
const takeSmallSteps = (runtime) => void runtime.schedule(25, () => takeSmallSteps(runtime));

const order = (value) => ({ topic: 'orders', value });

describe('a broker that is cut off from its controller, and is the one that the client asks for metadata', () => {
  test.each([
    ['lets writes time out', code.REQUEST_TIMED_OUT, {}],
    [
      'lets writes time out within a requestTimeoutMs that is set',
      code.REQUEST_TIMED_OUT,
      { requestTimeoutMs: 30_000 },
    ],
    ['reports too few replicas', code.NOT_ENOUGH_REPLICAS, {}],
  ])('%s, and the producer changes to the new leader', async (_, errorCode, options) => {
    const { cluster, network, leader, settled, producerOn, transportFrom, secondsUntil } = setUp();
    const producer = await producerOn(transportFrom(leader), options);
    await settled(producer.send(order('before')));
    await settled(network.cutOff(leader, errorCode));

    let isSent = false;
    void producer.send(order('after')).then(() => {
      isSent = true;
    });
    expect(await secondsUntil(() => isSent)).toBeLessThan(35);
    expect(cluster.records('orders').map(({ value }) => value)).toEqual(['before', 'after']);
    expect(producer.health()).toMatchObject({ canSend: true, blocked: [] });
  });

  test.each([0, 70, 130, 190])(
    'returns empty fetches from second %i on, and the consumer changes to the new leader within two metadata intervals',
    async (second) => {
      const { runtime, cluster, network, leader, handled, settled, ...start } = setUp();
      takeSmallSteps(runtime);
      await start.consumerOn(start.transportFrom(leader));
      await runtime.advance(second * 1_000);
      await settled(network.cutOff(leader));
      const producer = await start.producerOn(cluster.transport());
      await settled(producer.send(order('after')));

      expect(await start.secondsUntil(() => handled.length > 0)).toBeLessThanOrEqual(120);
      expect(handled).toEqual(['after']);
    },
  );
});

test.each([
  ['the only broker that it asks, as in the KafkaJS alias', 300_000, 1],
  ['both brokers that it asks', 60_000, 2],
])('an idle consumer finds the new leader after the cut-off of %s', async (_, metadataMaxAgeMs, asked) => {
  const { runtime, cluster, network, leader, handled, settled, ...start } = setUp({ brokers: 5 });
  takeSmallSteps(runtime);
  // This group's coordinator is not cut off. Its loss would make the consumer ask further brokers.
  await start.consumerOn(start.transportFrom(leader), { metadataMaxAgeMs, groupId: 'b' });
  await runtime.advance(200_000);
  const brokerIds = new Set(start.metadataWires().map(({ brokerId }) => brokerId));
  expect(brokerIds.size).toBe(asked);
  await settled(network.cutOff([...brokerIds]));
  const producer = await start.producerOn(cluster.transport());
  await settled(producer.send(order('after')));

  expect(await start.secondsUntil(() => handled.length > 0, 1_500)).toBeLessThanOrEqual(600 + metadataMaxAgeMs / 1_000);
});

describe('the brokers take turns at metadata requests', () => {
  test.each([3, 12])(
    'an idle consumer of %i brokers asks once a minute, on two connections that it keeps, and a further broker every ten minutes',
    async (brokers) => {
      const { runtime, network, consumerOn, metadataWires } = setUp({ brokers });
      takeSmallSteps(runtime);
      await consumerOn(network.transport({ brokers: [network.alias('bootstrap:9092', 1)] }));
      await runtime.advance(210_000);
      const count = () => metadataWires().flatMap(({ requests }) => requests.filter((key) => key === metadata.key));
      const [requests, wires] = [count().length, network.wires.length];

      await runtime.advance(1_200_000);
      expect(count().length - requests).toBe(20 + 2);
      expect(network.wires.length).toBe(wires + 2);
      expect(metadataWires().filter(({ socket }) => !socket.destroyed)).toHaveLength(2);
    },
  );

  test('a consumer that asks too rarely to keep two connections opens only one every ten minutes', async () => {
    const { runtime, network, consumerOn } = setUp();
    await consumerOn(network.transport(), { metadataMaxAgeMs: 100_000 });
    await runtime.advance(30_000);
    const wires = network.wires.length;
    await runtime.advance(1_000_000);
    expect(network.wires.length).toBe(wires + 1);
  });

  test('a broker of another cluster at a listed address gets no turn, for metadata or for coordinators', async () => {
    const { runtime, network, settled, transportFrom } = setUp();
    const foreign = createMemoryCluster({ runtime, brokers: 3, topics: { orders: {} } });
    const transport = transportFrom(1);
    const { clusterId } = await settled(transport.metadata(['orders']));
    for (const brokerId of [2, 3]) network.foreign.set(brokerId, foreign);
    for (let round = 0; round < 20; round++) {
      await runtime.advance(6_000);
      const lookUp = () =>
        lookUpCoordinator(transport, { key: 'billing', keyType: 0 }, { timeoutMs: 5_000, connection: 'find' });
      if (round % 4 < 3) await settled(lookUp());
      else expect(await settled(transport.metadata(['orders']))).toMatchObject({ clusterId });
    }
    const asked = network.wires.filter(({ brokerId }) => brokerId !== 1);
    expect(asked.length).toBeGreaterThan(0);
    expect(asked.filter(({ socket }) => !socket.destroyed)).toHaveLength(0);
  });

  test('lookups of a coordinator alone move the client away from a broker that is cut off', async () => {
    const { runtime, cluster, network, settled, transportFrom } = setUp();
    const transport = transportFrom(1);
    await settled(transport.metadata(['orders']));
    await settled(network.cutOff(1));
    const coordinators = [];
    for (let round = 0; round < 8; round++) {
      const options = { timeoutMs: 5_000, connection: 'find' };
      coordinators.push((await settled(lookUpCoordinator(transport, { key: 'billing', keyType: 0 }, options))).nodeId);
      await runtime.advance(3_000);
    }
    expect(coordinators[0]).toBe(1);
    expect(cluster.broker(coordinators.at(-1)).state).toBe('running');
  });

  test('an idle producer opens no further connection for its health checks', async () => {
    const { runtime, network, producerOn } = setUp();
    const producer = await producerOn(network.transport());
    for (let check = 0; check < 30; check++) {
      await runtime.advance(10_000);
      producer.health();
    }
    expect(network.wires).toHaveLength(1);
  });

  test('a client that asks often reaches every broker, and keeps one connection to each', async () => {
    const { runtime, network, settled, metadataWires } = setUp({ brokers: 5 });
    const transport = network.transport({ brokers: [network.alias('bootstrap:9092', 1)] });
    for (let request = 0; request < 100; request++) {
      await settled(transport.metadata(['orders']));
      await runtime.advance(2_000);
    }
    const open = metadataWires().filter(({ socket }) => !socket.destroyed);
    expect(open.map(({ brokerId }) => brokerId).sort()).toEqual([1, 2, 3, 4, 5]);
    expect(metadataWires()).toHaveLength(6);
  });

  test.each([
    ['unreachable', ({ network }, brokerId) => network.unreachable.add(brokerId)],
    ['silent', ({ cluster }, broker) => cluster.faults.loseRequest({ api: 'metadata', broker, times: Infinity })],
    ['failing', ({ cluster }, broker) => cluster.faults.resetConnection({ api: 'metadata', broker, times: Infinity })],
    [
      'slow',
      ({ cluster }, broker) => cluster.faults.delay({ api: 'metadata', broker, times: Infinity }, { replyMs: 2_500 }),
    ],
  ])('if the other brokers are %s, no request fails or waits for them', async (_, disturb) => {
    const scene = setUp();
    const { runtime, settled } = scene;
    const transport = scene.transportFrom(1);
    for (const brokerId of [2, 3]) disturb(scene, brokerId);
    for (let request = 0; request < 40; request++) {
      const startMs = runtime.monotonicMs();
      const endMs = await settled(transport.metadata(['orders']).then(() => runtime.monotonicMs()));
      expect(endMs - startMs).toBeLessThan(1_000);
      await runtime.advance(4_000);
    }
  });
});

describe('a connection that leads to the wrong broker', () => {
  async function misrouteFor(seconds, { runtime, network }) {
    for (const brokerId of [1, 2, 3]) network.misrouted.set(brokerId, (brokerId % 3) + 1);
    network.resetAll();
    void runtime.schedule(seconds * 1_000, () => network.misrouted.clear());
    await runtime.advance(10);
  }

  test('is replaced soon after the name is right again, for the leader and the transaction coordinator', async () => {
    const scene = setUp();
    const { cluster, network, runtime, settled } = scene;
    const producer = await scene.transactionalOn(network.transport());
    const send = (value) => settled(producer.transaction((transaction) => transaction.send(order(value))));
    await send('before');
    await misrouteFor(5, scene);
    const startMs = runtime.monotonicMs();
    await send('after');
    expect(runtime.monotonicMs() - startMs).toBeLessThan(20_000);
    expect(cluster.records('orders').map(({ value }) => value)).toEqual(['before', 'after']);
  });

  test.each(['classic', 'consumer'])('is replaced for fetches and the %s group protocol', async (groupProtocol) => {
    const scene = setUp();
    const { cluster, network, handled, settled } = scene;
    const consumer = await scene.consumerOn(network.transport(), { groupProtocol });
    await misrouteFor(5, scene);
    await settled((await scene.producerOn(cluster.transport())).send(order('after')));
    expect(await scene.secondsUntil(() => cluster.committedOffset('billing', 'orders', 0) === 1)).toBeLessThan(30);
    expect(handled).toEqual(['after']);
    expect(await scene.secondsUntil(() => consumer.health().blocked.length === 0)).toBeLessThan(10);
  });

  test('is not suspected when a leader moves now and then', async () => {
    const { runtime, cluster, network, settled, producerOn } = setUp();
    const producer = await producerOn(network.transport());
    for (let move = 0; move < 12; move++) {
      await settled(producer.send(order('before')));
      cluster.partition('orders', 0).moveLeader();
      await settled(producer.send(order('after')));
      await runtime.advance(15_000);
    }
    expect(network.wires.filter(({ socket }) => socket.destroyed).length).toBe(0);
  });

  test('fails no request in flight when it is replaced, although the broker was the right one', async () => {
    const { runtime, cluster, network, settled, producerOn } = setUp();
    cluster.createTopic('refunds', { partitions: 12, replicationFactor: 3 });
    const producer = await producerOn(network.transport());
    cluster.faults.injectError(code.NOT_LEADER_OR_FOLLOWER, { times: Infinity });
    cluster.faults.delay({ times: Infinity }, { replyMs: 900 });
    const sends = [];
    for (let index = 0; index < 300; index++) {
      sends.push(producer.send({ topic: 'refunds', partition: index % 12, value: String(index) }));
      await runtime.advance(100);
    }
    cluster.faults.clear();
    await settled(Promise.all(sends));
    expect(network.wires.some(({ socket }) => socket.destroyed)).toBe(true);
    expect(producer.stats().attemptsLost).toBe(0);
  });
});
