import { findCoordinator, joinGroup, offsetFetch } from '@sendonce/kafka-protocol';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { createMemoryCluster, type MemoryCluster } from '../index.ts';
import { groupId, TransactionClient, topic } from '../transaction/transaction-client.testkit.ts';
import { GroupScriptPlayer, type GroupStep, type SendRequest } from './group-scripts.testkit.ts';

const join = { epoch: 0, timeoutMs: 60_000, topics: ['t'], owned: {} };
const day = 24 * 60 * 60 * 1000;

let runtime: SimulatedRuntime;
let cluster: MemoryCluster;
let send: SendRequest;
let play: (...step: GroupStep) => Promise<unknown>;

beforeEach(() => {
  runtime = createSimulatedRuntime({ seed: 1 });
  cluster = createMemoryCluster({ brokers: 3, topics: { t: { partitions: 4 } }, runtime });
  const transport = cluster.transport();
  send = async (connection, api, version, body) => {
    const options = { timeoutMs: 60_000, connection, versions: { min: version, max: version } };
    return (await transport.request(await coordinator(), api, body, options)).body;
  };
  const coordinator = async (): Promise<number> => {
    const options = { timeoutMs: 60_000, connection: 'any' };
    const { body } = await transport.request(null, findCoordinator, { coordinatorKeys: ['g'] }, options);
    return body.coordinators[0]!.nodeId;
  };
  const settle = () => new Promise<void>((resolve) => void runtime.schedule(1, resolve));
  const player = new GroupScriptPlayer('g', send, settle);
  play = (...step) => runtime.runUntilSettled(player.play(step));
});

const logOfGroup = () =>
  [0, 1, 2]
    .map((index) => cluster.partition('__consumer_offsets', index))
    .find((partition) => partition.log().length > 0)!;

describe('M9: when its coordinator dies', () => {
  it('a group of KIP-848 continues as it was, and members keep their epochs', async () => {
    await play('heartbeat', ['M', join]);
    await play('heartbeat', ['N', join]);
    await play('heartbeat', ['M', { epoch: 1, owned: { t: [0, 1, 2, 3] } }]);
    const before = await play('describe', []);
    expect(before).toMatchObject({ epoch: 2, state: 'Reconciling', members: [{ epoch: 1 }, { epoch: 2 }] });
    cluster.broker(logOfGroup().leader).kill();
    expect(await play('describe', [])).toEqual(before);
    // The response to its join was lost: it comes again.
    expect(await play('heartbeat', ['N', join])).toMatchObject({ error: 0, epoch: 2 });
    expect(await play('heartbeat', ['M', { epoch: 1, owned: { t: [0, 1] } }])).toEqual({ error: 0, epoch: 2 });
    expect(await play('heartbeat', ['N', { epoch: 2 }])).toEqual({ error: 0, epoch: 2, assignment: { t: [2, 3] } });
  });

  it('a classic group stays stable, and its leader leads', async () => {
    await play('join', [{ member: 'a', topics: ['t'] }]);
    await play('join', [
      { member: 'b', topics: ['t'] },
      { member: 'a', topics: ['t'] },
    ]);
    const synced = await play('sync', ['a', 'b']);
    cluster.broker(logOfGroup().leader).kill();
    expect(await play('beat', ['b', 2])).toEqual({ error: 0 });
    expect(await play('sync', ['a', 'b'])).toEqual(synced);
    expect(await play('state', [])).toMatchObject({ state: 'Stable', members: ['a', 'b'] });
  });

  it.each([
    ['classic', () => play('commit', ['', -1, 2, 7])],
    ['KIP-848', () => play('heartbeat', ['M', join])],
  ])('no member id is given twice, though the log of a %s group does not have it yet', async (_, begin) => {
    await begin();
    const protocols = [{ name: 'range', metadata: Buffer.alloc(10) }];
    const request = { groupId: 'g', sessionTimeoutMs: 10_000, protocolType: 'consumer', protocols };
    const requestId = async () => (await runtime.runUntilSettled(send('new', joinGroup, 5, request))).memberId;
    const ids = new Set([await requestId()]);
    for (const _ of ['once', 'twice']) {
      cluster.broker(logOfGroup().leader).kill();
      ids.add(await requestId());
    }
    expect(ids.size).toBe(3);
  });

  it('nothing committed is lost, not even when all brokers die one after the other', async () => {
    await play('commit', ['', -1, 2, 7]);
    for (const brokerId of [1, 2, 3]) {
      cluster.broker(brokerId).kill();
      await runtime.settle();
      cluster.broker(brokerId).restart();
    }
    expect(await play('offsets', [null, -1])).toEqual({ 2: [7, ''] });
    expect(cluster.committedOffset('g', 't', 2)).toBe(7);
  });

  it('offsets of an open transaction are held back all the same, and count when it commits', async () => {
    const alone = createMemoryCluster({ topics: { [topic]: {} }, runtime });
    const client = new TransactionClient(alone, runtime, 2);
    const me = await client.start('billing-1');
    expect(await client.commitOffset('billing-1', me, 0, 7)).toBe(0);
    alone.broker(1).kill();
    alone.broker(1).restart();
    const groups = [{ groupId, topics: [{ name: topic, partitionIndexes: [0] }] }];
    const read = async () =>
      (await client.request(offsetFetch, 8, { groups, requireStable: true })).groups[0]!.topics[0]!;
    expect((await read()).partitions).toMatchObject([{ committedOffset: -1n, errorCode: 88 }]);
    await client.end('billing-1', me, true);
    expect((await read()).partitions).toMatchObject([{ committedOffset: 7n, errorCode: 0 }]);
  });

  it('a waiting member is redirected to the next coordinator', async () => {
    await play('join', [{ member: 'a', topics: ['t'] }]);
    await play('sync', ['a']);
    const waiting = play('join', [{ member: 'b', topics: ['t'] }]);
    runtime.schedule(100, () => logOfGroup().moveLeader());
    expect(await waiting).toMatchObject([{ member: 'b', error: 16 }]);
  });
});

it('the group log stays bounded, and keeps the current state', async () => {
  const metadata = 'm'.repeat(4_000);
  for (let offset = 1; offset <= 600; offset++) await play('commit', [metadata, -1, offset % 4, offset]);
  const bytes = logOfGroup()
    .log()
    .reduce((sum, { size }) => sum + size, 0);
  expect(bytes).toBeLessThan(1.2 * 1024 * 1024);
  cluster.broker(logOfGroup().leader).kill();
  expect([0, 1, 2, 3].map((partition) => cluster.committedOffset('g', 't', partition))).toEqual([600, 597, 598, 599]);
});

describe('time', () => {
  it('a member without a heartbeat for 45 s is removed, and the next heartbeat of another brings its partitions', async () => {
    await play('heartbeat', ['M', join]);
    await play('heartbeat', ['N', join]);
    await play('heartbeat', ['M', { epoch: 1, owned: { t: [0, 1] } }]);
    await runtime.advance(30_000);
    expect(await play('heartbeat', ['N', { epoch: 2 }])).toMatchObject({ assignment: { t: [2, 3] } });
    await runtime.advance(15_001);
    expect(await play('heartbeat', ['N', { epoch: 2 }])).toMatchObject({ epoch: 3, assignment: { t: [0, 1, 2, 3] } });
    expect(await play('heartbeat', ['M', { epoch: 2 }])).toEqual({ error: 25 });
  });

  it('each of two revocations in a row gets the whole rebalance timeout, and no more', async () => {
    await play('heartbeat', ['M', { ...join, timeoutMs: 10_000 }]);
    await play('heartbeat', ['N', join]);
    await play('heartbeat', ['M', { epoch: 1, owned: { t: [0, 1, 2, 3] } }]);
    await play('heartbeat', ['O', join]);
    await play('heartbeat', ['P', join]);
    await runtime.advance(8_000);
    const second = await play('heartbeat', ['M', { epoch: 1, owned: { t: [0, 1] } }]);
    expect(second).toEqual({ error: 0, epoch: 2, assignment: { t: [expect.any(Number)] } });
    await runtime.advance(8_000);
    expect(await play('heartbeat', ['M', { epoch: 2 }])).toEqual({ error: 0, epoch: 2 });
    await runtime.advance(3_000);
    expect(await play('heartbeat', ['M', { epoch: 2 }])).toEqual({ error: 25 });
  });

  it('an in-process consumer notices by itself that another member has died', async () => {
    await play('heartbeat', ['M', join]);
    const consumer = cluster.consumer({ groupId: 'g', topics: ['t'] });
    await play('heartbeat', ['M', { epoch: 1, owned: { t: [0, 1, 2, 3] } }]);
    await play('heartbeat', ['M', { epoch: 1, owned: { t: [0, 1] } }]);
    expect(consumer.assignment).toHaveLength(2);
    await runtime.advance(45_001);
    expect(consumer.assignment).toHaveLength(4);
  });

  it('offsets expire seven days after the commit, but not while the group reads the topic', async () => {
    await play('commit', ['', -1, 0, 7]);
    const consumer = cluster.consumer({ groupId: 'g', topics: ['t'] });
    await runtime.advance(8 * day);
    expect(cluster.committedOffset('g', 't', 0)).toBe(7);
    await consumer.close();
    expect(cluster.committedOffset('g', 't', 0)).toBeNull();
  });
});

it('an empty group has no protocol: the next member decides', async () => {
  await play('heartbeat', ['M', join]);
  await play('heartbeat', ['M', { epoch: -1 }]);
  expect(await play('state', [])).toMatchObject({ listed: ['consumer', 'Empty', 'consumer'] });
  await play('join', [{ member: 'a', topics: ['t'] }]);
  expect(await play('state', [])).toMatchObject({ listed: ['classic', 'CompletingRebalance', 'consumer'] });
  expect(await play('quit', ['a'])).toEqual({ error: 0 });
  expect(await play('heartbeat', ['M', join])).toMatchObject({ error: 0, epoch: 1 });
  expect(await play('deleteGroup', [])).toEqual({ error: 68 });
  await play('heartbeat', ['M', { epoch: -1 }]);
  expect(await play('deleteGroup', [])).toEqual({ error: 0 });
  expect(await play('deleteGroup', [])).toEqual({ error: 69 });
  expect(await play('quit', ['a'])).toEqual({ error: 25 });
});

it('events cover client topics, not internal ones', async () => {
  await play('commit', ['', -1, 0, 7]);
  cluster.broker(logOfGroup().leader).kill();
  expect(cluster.eventCounts['batch-stored']).toBeUndefined();
  expect(cluster.events.filter((event) => 'topic' in event && event.topic !== 't')).toMatchObject([
    { type: 'topic-created', topic: '__consumer_offsets' },
  ]);
});
