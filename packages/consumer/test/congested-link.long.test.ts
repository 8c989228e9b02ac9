import { connect, type Socket } from 'node:net';
import { createProducer } from '@sendonce/producer-core';
import { type KafkaCluster, startKafka } from '@sendonce/test-services';
import { startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { type ConsumerOptions, createConsumer } from '../src/index.ts';
import { changedTransport } from '../src/testkit/changed-transport.testkit.ts';

const sessionTimeoutMs = 6_000;
const heartbeatIntervalMs = 500;
/** How many heartbeats follow a delayed one in each session timeout. */
const beatsInSession = 3;
const polling = { timeout: 40_000, interval: 10 };
let kafka: KafkaCluster;

beforeAll(async () => {
  const session = String(sessionTimeoutMs);
  const config = {
    'group.consumer.session.timeout.ms': session,
    'group.consumer.min.session.timeout.ms': session,
  };
  kafka = await startKafka({ brokers: 1, config });
});
afterAll(() => kafka?.stop());

/** A tunnel with one queue for the responses of all connections. While it is slow, it delivers 20 KB a second. */
async function startTunnel() {
  const queue: { readonly client: Socket; readonly bytes: Buffer }[] = [];
  const speed = { isSlow: false };
  const proxy = await startTcpProxy(kafka.bootstrap[0]!, {
    onLink(link) {
      link.onResponse = (bytes) => {
        for (let at = 0; at < bytes.length; at += 200) queue.push({ ...link, bytes: bytes.subarray(at, at + 200) });
      };
    },
  });
  const timer = setInterval(() => {
    for (const { client, bytes } of queue.splice(0, speed.isSlow ? 1 : queue.length)) client.write(bytes);
  }, 10);
  onTestFinished(() => {
    clearInterval(timer);
    return proxy.close();
  });
  const transport = createKafkaTransport({
    brokers: kafka.bootstrap,
    socketFactory: ({ onConnect }) => connect(proxy.port, '127.0.0.1', onConnect),
  });
  return { transport, speed };
}

test.each(['consumer', 'classic'] as const)(
  'H5: Kafka keeps a member whose heartbeats get no responses for two sessions (%s)',
  async (groupProtocol) => {
    const [topic, otherTopic] = [`orders-${groupProtocol}`, `refunds-${groupProtocol}`];
    for (const each of [topic, otherTopic])
      await kafka.createTopic({ topic: each, partitions: 1, replicationFactor: 1 });
    const direct = () => createKafkaTransport({ brokers: kafka.bootstrap });
    await using producer = await createProducer({ transport: direct(), compression: 'none' });
    const { transport, speed } = await startTunnel();
    const seen = { keepAlives: 0, losses: 0, offsets: [] as bigint[] };
    const join = async (options: Partial<ConsumerOptions>) => {
      const consumer = await createConsumer({
        groupId: groupProtocol,
        groupProtocol,
        sessionTimeoutMs,
        heartbeatIntervalMs,
        requestTimeoutMs: 5_000,
        logger: { info() {}, warn() {} },
        handle: ({ offset }) => void seen.offsets.push(offset),
        ...options,
      } as ConsumerOptions);
      onTestFinished(() => consumer.close({ timeoutMs: 0 }));
      return consumer;
    };
    const consumer = await join({
      topics: [topic],
      hooks: { onEvent: ({ type }) => void (type === 'partitions-lost' && seen.losses++) },
      transport: changedTransport(transport, {
        request(brokerId, api, body, options) {
          if (options.isDelayed !== undefined) seen.keepAlives++;
          return transport.request(brokerId, api, body, options);
        },
      }),
    });
    await consumer.ready();

    speed.isSlow = true;
    await producer.send({ topic, value: Buffer.alloc(900_000) });
    await vi.waitUntil(() => seen.keepAlives > 2, polling);
    // With KIP-848 this raises the first member's epoch, so that its further heartbeats have an outdated one.
    const other = await join({ topics: [otherTopic], transport: direct() });
    await vi.waitUntil(() => seen.keepAlives > 2 * beatsInSession, polling);
    speed.isSlow = false;

    await other.ready();
    await producer.send({ topic, value: 'last' });
    await vi.waitUntil(() => seen.offsets.includes(1n), polling);
    expect([seen.offsets, seen.losses]).toEqual([[0n, 1n], 0]);
  },
);
