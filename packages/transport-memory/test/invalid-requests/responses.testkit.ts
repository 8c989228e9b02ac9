import { setTimeout as sleep } from 'node:timers/promises';
import * as kafka from '@sendonce/kafka-protocol';
import { createMemoryCluster } from '../../src/index.ts';
import { batchOf } from '../../src/testkit/batches.testkit.ts';
import { RawClient } from '../../src/wire/raw-client.testkit.ts';
import { servedApis } from '../../src/wire/served-apis.ts';
import { adminRequests } from './admin-requests.testkit.ts';
import { configRequests } from './config-requests.testkit.ts';
import { coordinatorRequests } from './coordinator-requests.testkit.ts';
import type { Fixture, InvalidRequest } from './invalid-request.testkit.ts';
import { logRequests } from './log-requests.testkit.ts';

export const invalidRequests = [...logRequests, ...adminRequests, ...configRequests, ...coordinatorRequests];

const topics = {
  plain: {},
  'with.dot': {},
  compacted: { 'cleanup.policy': 'compact' },
  strict: { 'max.message.bytes': '200', 'min.insync.replicas': '2', 'message.timestamp.before.max.ms': '60000' },
  timely: { 'message.timestamp.after.max.ms': '60000' },
};

/** Repeats a request while a real broker is still electing a leader or loading a coordinator. */
async function untilReady<T>(send: () => Promise<T>, errorOf: (response: T) => number | undefined): Promise<T> {
  for (let attempt = 0; ; attempt++) {
    const response = await send();
    if (errorOf(response) === 0) return response;
    if (attempt === 1_000) throw new Error(`The broker still returns error ${errorOf(response)}`);
    await sleep(50);
  }
}

async function setUp(address: string): Promise<Fixture> {
  using client = new RawClient(address);
  const created = await client.request(kafka.createTopics, 7, {
    topics: Object.entries(topics).map(([name, configs]) => ({
      name,
      numPartitions: 1,
      replicationFactor: 1,
      configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
    })),
  });
  const topicIds = Object.fromEntries(created.topics.map(({ name, topicId }) => [name, topicId]));
  for (const name of Object.keys(topics))
    await untilReady(
      () =>
        client.request(kafka.listOffsets, 1, { replicaId: -1, topics: [{ name, partitions: [{ timestamp: -1n }] }] }),
      (response) => response.topics[0]?.partitions[0]?.errorCode,
    );
  const records = [batchOf({ producerId: 7_777, epoch: 1, count: 3, timestampMs: Date.now() })];
  await client.request(kafka.produce, 9, { acks: 1, topicData: [{ name: 'plain', partitionData: [{ records }] }] });
  const succeed = <T extends { readonly errorCode: number }>(send: () => Promise<T>) =>
    untilReady(send, ({ errorCode }) => errorCode);
  for (const keyType of [0, 1]) await succeed(() => client.request(kafka.findCoordinator, 3, { key: 'any', keyType }));
  const initialize = () =>
    succeed(() => client.request(kafka.initProducerId, 4, { transactionalId: 'idle', transactionTimeoutMs: 60_000 }));
  await initialize();
  const { producerId } = await initialize();
  const { memberId } = await succeed(() =>
    client.request(kafka.joinGroup, 3, {
      groupId: 'classic',
      sessionTimeoutMs: 600_000,
      rebalanceTimeoutMs: 600_000,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: kafka.consumerSubscription.encode(0, { topics: ['plain'] }) }],
    }),
  );
  await succeed(() => client.request(kafka.syncGroup, 3, { groupId: 'classic', generationId: 1, memberId }));
  await succeed(() =>
    client.request(kafka.consumerGroupHeartbeat, 1, {
      groupId: 'modern',
      memberId: 'member',
      instanceId: 'instance',
      rebalanceTimeoutMs: 600_000,
      subscribedTopicNames: ['absent'],
      topicPartitions: [],
    }),
  );
  const { sessionId } = await client.request(kafka.fetch, 12, {
    sessionEpoch: 0,
    topics: [{ topic: 'plain', partitions: [{ partitionMaxBytes: 1_000 }] }],
  });
  return { plainId: topicIds.plain!, topicIds, memberId, producerId, sessionId };
}

/** Replaces what brokers choose freely: IDs, ports, clock readings, a regex engine's explanation and the order of lists. */
function normalized(value: unknown, fixture: Fixture, field = ''): unknown {
  const textOf = (item: unknown): string =>
    JSON.stringify(item, (_, each: unknown) => (typeof each === 'bigint' ? `${each}` : each));
  if (field === 'records') return Buffer.concat((value as Uint8Array[] | null) ?? []).length;
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex');
  if (Array.isArray(value))
    return value.map((item) => normalized(item, fixture)).sort((one, other) => (textOf(one) < textOf(other) ? -1 : 1));
  if (typeof value === 'object' && value !== null)
    return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, normalized(each, fixture, name)]));
  if ((field === 'clusterId' && value !== null) || (field === 'port' && value !== -1)) return field;
  if (field === 'producerId' && value === fixture.producerId) return field;
  if (typeof value !== 'string') return value;
  return Object.entries({ ...fixture.topicIds, member: fixture.memberId })
    .reduce((text, [name, id]) => text.replaceAll(id, `<${name}>`), value)
    .replace(/within \[\S+, \d+\]$/, 'within [<from>, <to>]')
    .replace(/(is not a valid regular expression).*/, '$1');
}

/** The response in each version that the in-memory broker serves. */
export type Responses = Record<`v${number}`, unknown>;

/** Sends every invalid request, in every version, to a new cluster of one broker. */
export async function responsesOf(address: string): Promise<Map<InvalidRequest, Responses>> {
  const fixture = await setUp(address);
  const all = new Map<InvalidRequest, Responses>();
  let client = new RawClient(address);
  for (const request of invalidRequests) {
    const { api } = request;
    const { announced } = servedApis.get(api.key)!;
    const responses: Responses = {};
    all.set(request, responses);
    for (let version = Math.max(api.versions.min, announced.min); version <= announced.max; version++) {
      const body = request.body(fixture, version);
      if (body === null) continue;
      const response = await Promise.race([client.request(api, version, body), client.closed]);
      responses[`v${version}`] = response === undefined ? 'connection closed' : normalized(response, fixture);
      if (response === undefined) client = new RawClient(address);
    }
  }
  client[Symbol.dispose]();
  return all;
}

export async function responsesOfMemory(): Promise<Map<InvalidRequest, Responses>> {
  const cluster = createMemoryCluster();
  await using address = await cluster.listen();
  return await responsesOf(address.brokers[0]!);
}
