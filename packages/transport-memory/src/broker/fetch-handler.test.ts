import { fetch, type Given, protocolErrorCodes, type ValueOf } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { expect, it } from 'vitest';
import { createMemoryCluster, type MemoryClusterOptions } from '../index.ts';

const { FETCH_SESSION_ID_NOT_FOUND, FETCH_SESSION_TOPIC_ID_ERROR, INVALID_FETCH_SESSION_EPOCH, UNKNOWN_TOPIC_ID } =
  protocolErrorCodes;

function setUp(options: MemoryClusterOptions = {}) {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime, topics: { payments: { partitions: 3 } }, ...options });
  const transport = cluster.transport();
  const run = <T>(work: Promise<T>) => runtime.runUntilSettled(work, { untilMs: 3_600_000 });
  const send = async (partition: number, bytes = 10) => {
    const producer = await createProducer({ transport: cluster.transport(), runtime });
    await producer.send({ topic: 'payments', partition, value: Buffer.alloc(bytes) });
    await producer.close();
  };
  /** Each partition of the response as `[index, error code, whether it has records]`. */
  const request = async (body: Given<ValueOf<typeof fetch.request>>, version = 12, brokerId = 1) => {
    const limits = { timeoutMs: 5_000, connection: 'test', versions: { min: version, max: version } };
    const { body: response } = await run(transport.request(brokerId, fetch, body, limits));
    const members = response.responses.flatMap(({ partitions }) => partitions);
    const partitions = members.map((each) => [each.partitionIndex, each.errorCode, Boolean(each.records?.[0]?.length)]);
    return { ...response, members, partitions };
  };
  const pause = (ms: number) => run(new Promise<void>((resolve) => void runtime.schedule(ms, resolve)));
  return {
    cluster,
    transport,
    run,
    request,
    pause,
    send: (partition: number, bytes?: number) => run(send(partition, bytes)),
  };
}

const at = (partition: number, fetchOffset = 0n) => ({ partition, fetchOffset, partitionMaxBytes: 100_000 });
const topics = [{ topic: 'payments', partitions: [at(0), at(1), at(2)] }];

it('an incremental fetch returns only changed partitions, until they are forgotten', async () => {
  const { request, send } = setUp();
  const { sessionId, partitions } = await request({ sessionEpoch: 0, topics });
  expect(partitions).toHaveLength(3);
  expect(await request({ sessionId, sessionEpoch: 1 })).toMatchObject({ sessionId, partitions: [] });
  await send(1);
  expect((await request({ sessionId, sessionEpoch: 2 })).partitions).toEqual([[1, 0, true]]);
  await send(2);
  const moved = [{ topic: 'payments', partitions: [at(1, 1n)] }];
  const forgottenTopicsData = [{ topic: 'payments', partitions: [2] }];
  expect((await request({ sessionId, sessionEpoch: 3, topics: moved, forgottenTopicsData })).partitions).toEqual([]);
});

it('a partition that got records is read last in the next fetch of its session', async () => {
  const { request, send } = setUp();
  for (const partition of [0, 1]) await send(partition);
  const { sessionId } = await request({ sessionEpoch: 0, topics, maxBytes: 1 });
  expect((await request({ sessionId, sessionEpoch: 1, maxBytes: 1 })).partitions).toEqual([[1, 0, true]]);
});

it('a request that does not match its session is refused as a whole', async () => {
  const { cluster, request, pause } = setUp();
  const { sessionId } = await request({ sessionEpoch: 0, topics });
  expect((await request({ sessionId, sessionEpoch: 2 })).errorCode).toBe(INVALID_FETCH_SESSION_EPOCH);
  expect((await request({ sessionId, sessionEpoch: 1 }, 13)).errorCode).toBe(FETCH_SESSION_TOPIC_ID_ERROR);
  await request({ sessionId, sessionEpoch: -1 });
  expect((await request({ sessionId, sessionEpoch: 1 })).errorCode).toBe(FETCH_SESSION_ID_NOT_FOUND);
  const second = await request({ sessionEpoch: 0, topics });
  cluster.broker(1).restart();
  await pause(1);
  expect((await request({ sessionId: second.sessionId, sessionEpoch: 1 })).errorCode).toBe(FETCH_SESSION_ID_NOT_FOUND);
});

it('a full cache grants a session only in place of a stale one', async () => {
  const { request, pause } = setUp({ fetchSessionSlots: 1 });
  const open = async () => (await request({ sessionEpoch: 0, topics })).sessionId > 0;
  expect([await open(), await open()]).toEqual([true, false]);
  await pause(120_001);
  expect(await open()).toBe(true);
});

it('a session does not read a recreated topic under the old ID', async () => {
  const { cluster, transport, run, request, send } = setUp();
  const { topicId } = (await run(transport.metadata(['payments']))).topics[0]!;
  const { sessionId } = await request({ sessionEpoch: 0, topics: [{ topicId, partitions: [at(0)] }] }, 13);
  cluster.deleteTopic('payments');
  cluster.createTopic('payments');
  await send(0);
  expect((await request({ sessionId, sessionEpoch: 1 }, 13)).partitions).toEqual([[0, UNKNOWN_TOPIC_ID, false]]);
});

it('a fault for a topic hits an incremental fetch that does not name it', async () => {
  const { cluster, request } = setUp();
  const { sessionId } = await request({ sessionEpoch: 0, topics });
  cluster.faults.injectError(29, { api: 'fetch', topic: 'payments' });
  expect((await request({ sessionId, sessionEpoch: 1 })).partitions).toEqual(
    [0, 1, 2].map((each) => [each, 29, false]),
  );
});

it('a client over its quota gets an empty response with the time to wait', async () => {
  const { request, send, pause } = setUp({ consumerByteRate: 1_000 });
  await send(0, 8_000);
  expect((await request({ topics })).throttleTimeMs).toBe(0);
  const { throttleTimeMs, partitions } = await request({ topics });
  expect([Math.floor(throttleTimeMs / 1_000), partitions]).toEqual([6, []]);
  await pause(throttleTimeMs);
  expect((await request({ topics })).partitions[0]).toEqual([0, 0, true]);
});

it('the leader names the follower in the client’s rack, which serves the records', async () => {
  const racks = ['a', 'b', 'c'];
  const { cluster, request, send } = setUp({ brokers: 3, racks });
  await send(0);
  const { leader } = cluster.partition('payments', 0);
  const follower = (leader % 3) + 1;
  const from = async (brokerId: number, rackId: string) => {
    const { members, partitions } = await request({ rackId, topics }, 12, brokerId);
    return [members[0]!.preferredReadReplica, partitions[0]![2]];
  };
  expect(await from(leader, racks[follower - 1]!)).toEqual([follower, false]);
  expect(await from(follower, racks[follower - 1]!)).toEqual([-1, true]);
  expect(await from(leader, racks[leader - 1]!)).toEqual([-1, true]);
  expect(await from(leader, 'elsewhere')).toEqual([-1, true]);
});
