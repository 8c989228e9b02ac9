/** What Kafka 4 and the Kafka transport refuse by default is refused in memory too. */
import { findCoordinator, joinGroup, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { createMemoryCluster, type MemoryCluster, type MemoryClusterOptions } from '../index.ts';

const { INVALID_SESSION_TIMEOUT, MEMBER_ID_REQUIRED, NONE, UNKNOWN_TOPIC_OR_PARTITION } = protocolErrorCodes;
const hourMs = 3_600_000;
const topics = { bookings: {} };

afterEach(() => void vi.useRealTimers());

describe('a timestamp', () => {
  async function outcomeOf(cluster: MemoryCluster, timestamp?: number): Promise<string> {
    const transport = cluster.transport({ allowAutoTopicCreation: true });
    await using producer = await createProducer({ transport, logger() {} });
    return await producer.send({ topic: 'bookings', value: 'booked', timestamp }).then(
      () => 'stored',
      ({ message }) => /INVALID_TIMESTAMP/.exec(message)?.[0] ?? message,
    );
  }

  it.each<[string, MemoryClusterOptions, ((cluster: MemoryCluster) => void)?]>([
    ['listed', { topics }],
    ['created by the test', {}, (cluster) => cluster.createTopic('bookings')],
    ['created automatically', { autoCreateTopics: true }],
  ])('may be at most an hour ahead in a topic that is %s', async (_, options, prepare) => {
    const cluster = createMemoryCluster(options);
    prepare?.(cluster);
    expect(await outcomeOf(cluster, Date.now() + hourMs - 60_000)).toBe('stored');
    expect(await outcomeOf(cluster, Date.now() + hourMs + 60_000)).toBe('INVALID_TIMESTAMP');
  });

  it.each([
    [48 * hourMs, 24 * hourMs, 'stored'],
    [1_000, 60_000, 'INVALID_TIMESTAMP'],
  ])("follows the topic's own limit of %i ms", async (limitMs, aheadMs, outcome) => {
    const configs = { 'message.timestamp.after.max.ms': limitMs };
    expect(await outcomeOf(createMemoryCluster({ topics: { bookings: { configs } } }), Date.now() + aheadMs)).toBe(
      outcome,
    );
  });

  it.each([2001, 2099])("may come from a fake clock in %i or, as an outbox's does, from a real one", async (year) => {
    const realMs = Date.now();
    vi.useFakeTimers({ now: Date.UTC(year, 0, 1) });
    const cluster = createMemoryCluster({ topics });
    expect([await outcomeOf(cluster), await outcomeOf(cluster, realMs)]).toEqual(['stored', 'stored']);
    expect(await outcomeOf(cluster, Date.now() + 24 * hourMs)).toBe('INVALID_TIMESTAMP');
  });

  it("may come from a real clock while the cluster's is virtual", async () => {
    const runtime = createSimulatedRuntime({ seed: 1, wallClockStartMs: 0 });
    const transport = createMemoryCluster({ topics, runtime }).transport();
    const producer = await runtime.runUntilSettled(createProducer({ transport, runtime }));
    const sent = producer.send({ topic: 'bookings', value: 'booked', timestamp: Date.now() });
    expect(await runtime.runUntilSettled(sent)).toMatchObject({ offset: 0n });
    await runtime.runUntilSettled(producer.close());
  });
});

it.each([
  [true, undefined, UNKNOWN_TOPIC_OR_PARTITION],
  [false, true, UNKNOWN_TOPIC_OR_PARTITION],
  [true, true, NONE],
])(
  'a missing topic needs both autoCreateTopics (%s) and allowAutoTopicCreation (%s)',
  async (autoCreateTopics, allowAutoTopicCreation, errorCode) => {
    const transport = createMemoryCluster({ autoCreateTopics }).transport({ allowAutoTopicCreation });
    await transport.metadata(['new']);
    expect((await transport.metadata(['new'])).topics).toMatchObject([{ errorCode }]);
    await transport.close();
  },
);

it.each([
  [5_999, {}, INVALID_SESSION_TIMEOUT],
  [6_000, {}, MEMBER_ID_REQUIRED],
  [1_800_000, {}, MEMBER_ID_REQUIRED],
  [1_800_001, {}, INVALID_SESSION_TIMEOUT],
  [100, { groupMinSessionTimeoutMs: 0 }, MEMBER_ID_REQUIRED],
])('a session timeout of %i ms with %j gets the error code %i', async (sessionTimeoutMs, options, errorCode) => {
  const transport = createMemoryCluster(options).transport();
  const sending = { timeoutMs: 30_000, connection: 'group' };
  await transport.request(1, findCoordinator, { key: 'g', coordinatorKeys: ['g'] }, sending);
  const member = { groupId: 'g', sessionTimeoutMs, protocolType: 'consumer', protocols: [{ name: 'range' }] };
  expect((await transport.request(1, joinGroup, member, sending)).body).toMatchObject({ errorCode });
  await transport.close();
});
