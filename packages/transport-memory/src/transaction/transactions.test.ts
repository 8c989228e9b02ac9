import {
  apiVersions,
  describeProducers,
  describeTransactions,
  fetch,
  findCoordinator,
  listOffsets,
  listTransactions,
  writeTxnMarkers,
} from '@sendonce/kafka-protocol';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import { describe, expect, it } from 'vitest';
import { createMemoryCluster, type MemoryCluster } from '../cluster.ts';
import type { MemoryClusterOptions } from '../config/options.ts';
import { groupId, TransactionClient, topic } from './transaction-client.testkit.ts';

const readCommitted = 1;
const id = 'billing-1';

interface Fixture {
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  readonly client: TransactionClient;
  /** What a consumer has seen so far. */
  readonly seen: string[];
}

function fixture(version: 1 | 2, options: MemoryClusterOptions = {}): Fixture {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ topics: { [topic]: {} }, profile: 'kafka-4', runtime, ...options });
  const seen: string[] = [];
  void (async () => {
    for await (const { value } of cluster.consumer({ groupId: 'reader', topics: [topic] })) seen.push(String(value));
  })();
  return { runtime, cluster, seen, client: new TransactionClient(cluster, runtime, version) };
}

describe('M8: what is read', () => {
  it('is what was committed: neither what is open nor what was aborted', async () => {
    const { client, runtime, cluster, seen } = fixture(2);
    let me = await client.start(id);
    await client.produce(id, me, { value: 'aborted' });
    me = { ...me, epoch: (await client.end(id, me, false)).producerEpoch };
    await client.produce(id, me, { value: 'committed' });
    await runtime.settle();
    expect(seen).toEqual([]);
    expect(cluster.partition(topic, 0)).toMatchObject({ highWatermark: 3, lastStableOffset: 2 });
    await client.end(id, me, true);
    await runtime.settle();
    expect(seen).toEqual(['committed']);
    expect(cluster.dump(topic, 0).filter(({ isControl }) => isControl)).toMatchObject([
      {
        endTxnMarker: 'ABORT',
        baseOffset: 1,
        producerEpoch: 1,
        baseSequence: -1,
        isTransactional: true,
        isvalid: true,
      },
      { endTxnMarker: 'COMMIT', baseOffset: 3, producerEpoch: 2, coordinatorEpoch: 0 },
    ]);
  });

  it('comes to a fetch that waits as soon as the transaction has ended', async () => {
    const { client, runtime } = fixture(2);
    const me = await client.start(id);
    await client.produce(id, me);
    let records: readonly Uint8Array[] | null = null;
    const topics = [{ topic, partitions: [{ partition: 0, partitionMaxBytes: 1_000 }] }];
    void client
      .send(fetch, 12, { maxWaitMs: 500, minBytes: 1, isolationLevel: readCommitted, topics })
      .then(({ responses }) => {
        records = responses[0]!.partitions[0]!.records;
      });
    await runtime.advance(100);
    expect(records).toBeNull();
    await client.end(id, me, true);
    await runtime.settle();
    expect(records).toHaveLength(1);
  });

  it('ends at the last stable offset, also when the latest offset is requested', async () => {
    const { client } = fixture(2);
    const me = await client.start(id);
    await client.produce(id, me, { count: 3 });
    const endFor = async (isolationLevel: number) => {
      const topics = [{ name: topic, partitions: [{ partitionIndex: 0, timestamp: -1n }] }];
      return (await client.request(listOffsets, 7, { isolationLevel, topics })).topics[0]!.partitions[0]!.offset;
    };
    expect([await endFor(0), await endFor(readCommitted)]).toEqual([3n, 0n]);
  });
});

describe('M8: while markers are in flight', () => {
  it('version 1: the next request must be retried, and nothing of the transaction can be read', async () => {
    const { client, cluster, runtime, seen } = fixture(1);
    cluster.faults.delayTransactionMarkers(1_000);
    const me = await client.start(id);
    await client.add(id, me);
    await client.produce(id, me, { value: 'first' });
    expect(await client.end(id, me, true)).toMatchObject({ errorCode: 0 });
    expect(await client.add(id, me)).toBe(51);
    expect(await client.addOffsets(id, me)).toBe(51);
    expect(await client.end(id, me, true)).toMatchObject({ errorCode: 51 });
    expect(await client.init(id)).toMatchObject({ errorCode: 51 });
    const { transactionStates } = await client.request(describeTransactions, 0, { transactionalIds: [id] });
    expect(transactionStates[0]).toMatchObject({ transactionState: 'PrepareCommit', topics: [{ topic }] });
    expect(seen).toEqual([]);
    await runtime.advance(1_000);
    expect(await client.add(id, me)).toBe(0);
    expect(seen).toEqual(['first']);
  });

  it('version 2: an empty abort right after a commit must be retried, and fences no producer', async () => {
    const { client, cluster, runtime, seen } = fixture(2);
    let me = await client.start(id);
    await client.produce(id, me, { value: 'first' });
    cluster.faults.delayTransactionMarkers(1_000);
    me = { ...me, epoch: (await client.end(id, me, true)).producerEpoch };
    expect(await client.end(id, me, false)).toMatchObject({ errorCode: 51 });
    await runtime.advance(1_000);
    expect(await client.end(id, me, false)).toMatchObject({ errorCode: 0, producerEpoch: me.epoch + 1 });
    me = { ...me, epoch: me.epoch + 1 };
    await runtime.advance(1_000);
    expect(await client.produce(id, me, { value: 'second' })).toMatchObject({ errorCode: 0 });
    await client.end(id, me, true);
    await runtime.advance(1_000);
    expect(seen).toEqual(['first', 'second']);
  });

  it('version 2: the leader retries for a tenth of a second, and then its client has to', async () => {
    const { client, cluster, runtime } = fixture(2);
    let me = await client.start(id);
    await client.produce(id, me);
    cluster.faults.delayTransactionMarkers(50);
    me = { ...me, epoch: (await client.end(id, me, true)).producerEpoch };
    expect(await client.produce(id, me)).toMatchObject({ errorCode: 0, baseOffset: 2n });
    cluster.faults.delayTransactionMarkers(500);
    me = { ...me, epoch: (await client.end(id, me, true)).producerEpoch };
    const beforeMs = runtime.monotonicMs();
    expect(await client.produce(id, me)).toMatchObject({ errorCode: 51 });
    expect(runtime.monotonicMs() - beforeMs).toBe(100);
    cluster.faults.clear();
    await runtime.advance(500);
    expect(await client.produce(id, me)).toMatchObject({ errorCode: 0 });
  });
});

it('a transaction ends though its topic is deleted while a marker waits for a leader', async () => {
  const { client, cluster, runtime } = fixture(2, { brokers: 2, topics: { [topic]: { replicationFactor: 1 } } });
  client.coordinator = cluster.partition(topic, 0).leader === 1 ? 2 : 1;
  const ids = Array.from({ length: 10 }, (_, n) => `id-${n}`);
  // One whose coordinator is the other broker, which continues when the leader dies.
  let other = '';
  for (const each of ids) if ((await client.init(each)).errorCode === 0) other = each;
  let me = await client.start(other);
  await client.produce(other, me);
  cluster.broker(cluster.partition(topic, 0).leader).kill();
  me = { ...me, epoch: (await client.end(other, me, true)).producerEpoch };
  const state = async () =>
    (await client.request(describeTransactions, 0, { transactionalIds: [other] })).transactionStates[0]!
      .transactionState;
  expect(await state()).toBe('PrepareCommit');
  cluster.deleteTopic(topic);
  await runtime.settle();
  expect(await state()).toBe('CompleteCommit');
});

describe('a transaction that lasts too long', () => {
  it('is aborted at the coordinator’s next check, and transaction version 1 then fences its producer', async () => {
    const { client, cluster, runtime, seen } = fixture(1);
    const me = await client.start(id, 12_000);
    await client.add(id, me);
    await client.produce(id, me, { value: 'too late' });
    await runtime.advance(12_000);
    expect(cluster.partition(topic, 0).lastStableOffset).toBe(0);
    await runtime.advance(8_000);
    expect(cluster.partition(topic, 0)).toMatchObject({ highWatermark: 2, lastStableOffset: 2 });
    expect(cluster.events).toContainEqual(
      expect.objectContaining({ type: 'transaction-timed-out', transactionalId: id, timeoutMs: 12_000 }),
    );
    expect(await client.produce(id, me, { baseSequence: 1 })).toMatchObject({ errorCode: 47 });
    expect(await client.end(id, me, true)).toMatchObject({ errorCode: 90 });
    expect(seen).toEqual([]);
  });

  it('cannot commit under transaction version 2, but its producer can abort it and go on with a new epoch', async () => {
    const { client, runtime } = fixture(2);
    const me = await client.start(id, 5_000);
    await client.produce(id, me);
    await runtime.advance(10_000);
    expect(await client.produce(id, me, { baseSequence: 1 })).toMatchObject({ errorCode: 47 });
    expect(await client.end(id, me, true)).toMatchObject({ errorCode: 48 });
    const { errorCode, producerEpoch } = await client.end(id, me, false);
    expect(errorCode).toBe(0);
    expect(await client.produce(id, { ...me, epoch: producerEpoch })).toMatchObject({ errorCode: 0 });
  });

  it('may not request a longer timeout than the cluster allows', async () => {
    const { client } = fixture(2, { transactionMaxTimeoutMs: 1_000 });
    expect(await client.init(id, null, 1_001)).toMatchObject({ errorCode: 50 });
    expect(await client.init(id, null, 1_000)).toMatchObject({ errorCode: 0 });
  });
});

it('a new instance fences the one before, and its transaction is aborted', async () => {
  const { client, seen, runtime } = fixture(2);
  const old = await client.start(id);
  await client.produce(id, old, { value: 'of the old one' });
  expect(await client.init(id)).toMatchObject({ errorCode: 51 });
  const me = await client.start(id);
  expect(me).toEqual({ producerId: old.producerId, epoch: 2 });
  expect(await client.produce(id, old, { baseSequence: 1 })).toMatchObject({ errorCode: 47 });
  expect(await client.end(id, old, true)).toMatchObject({ errorCode: 90 });
  await client.produce(id, me, { value: 'of the new one' });
  await client.end(id, me, true);
  await runtime.settle();
  expect(seen).toEqual(['of the new one']);
});

it('an ID that is unused for seven days expires', async () => {
  const { client, runtime } = fixture(2);
  const before = await client.start(id);
  await runtime.advance(7 * 24 * 60 * 60 * 1_000);
  expect(await client.produce(id, before)).toMatchObject({ errorCode: 49 });
  expect((await client.start(id)).producerId).not.toBe(before.producerId);
});

it('the transaction version is advertised to clients, also when it changes', async () => {
  const { client, cluster } = fixture(2, { transactionVersion: 1 });
  const reported = async (version: number) => {
    const { finalizedFeatures, finalizedFeaturesEpoch, supportedFeatures } = await client.request(
      apiVersions,
      version,
      {
        clientSoftwareName: 'test',
        clientSoftwareVersion: '1',
      },
    );
    return [finalizedFeaturesEpoch, finalizedFeatures.map((each) => each.maxVersionLevel), supportedFeatures.length];
  };
  expect(await reported(4)).toEqual([0n, [1], 1]);
  cluster.setTransactionVersion(2);
  expect(await reported(4)).toEqual([1n, [2], 1]);
  expect(await reported(3)).toEqual([1n, [2], 0]);
  expect(() => cluster.setTransactionVersion(3 as never)).toThrow('version must be 1 or 2, not 3');
});

describe('M8: with three brokers', () => {
  const threeBrokers = { brokers: 3, topics: { [topic]: { partitions: 1 } } };

  async function findCoordinators({ client, runtime }: Fixture): Promise<void> {
    await runtime.settle();
    const contact = [1, 2, 3].find((brokerId) => brokerId !== client.coordinator)!;
    const { coordinators } = await client.request(findCoordinator, 4, { keyType: 1, coordinatorKeys: [id] }, contact);
    client.coordinator = coordinators[0]!.nodeId;
  }

  it.each([1, 2] as const)('version %i: an open transaction survives its coordinator', async (version) => {
    const here = fixture(version, threeBrokers);
    const { client, cluster, runtime, seen } = here;
    await findCoordinators(here);
    const me = await client.start(id);
    if (version === 1) await client.add(id, me);
    await client.produce(id, me, { value: 'kept' });
    const died = client.coordinator;
    cluster.broker(died).kill();
    await findCoordinators(here);
    expect(client.coordinator).not.toBe(died);
    expect(await client.end(id, me, true)).toMatchObject({ errorCode: 0 });
    await runtime.settle();
    expect(seen).toEqual(['kept']);
  });

  it('an acknowledged EndTxn completes even if its coordinator died before writing the markers', async () => {
    const here = fixture(2, threeBrokers);
    const { client, cluster, runtime, seen } = here;
    await findCoordinators(here);
    const me = await client.start(id);
    await client.produce(id, me, { value: 'promised' });
    cluster.faults.delayTransactionMarkers(1_000);
    const { producerEpoch } = await client.end(id, me, true);
    cluster.broker(client.coordinator).kill();
    await runtime.advance(999);
    expect(seen).toEqual([]);
    await runtime.advance(1);
    expect(seen).toEqual(['promised']);
    await findCoordinators(here);
    // Its response may have been lost: the repeat gets the same.
    expect(await client.end(id, me, true)).toMatchObject({ errorCode: 0, producerEpoch });
  });

  it('what one coordinator began, a frozen one can’t end when it wakes up', async () => {
    const here = fixture(1, { ...threeBrokers, sessionTimeoutMs: 100 });
    const { client, cluster, runtime, seen } = here;
    await findCoordinators(here);
    const me = await client.start(id);
    await client.add(id, me);
    await client.produce(id, me, { value: 'aborted' });
    cluster.faults.delayTransactionMarkers(50);
    await client.end(id, me, false);
    const frozen = client.coordinator;
    cluster.broker(frozen).pause();
    await runtime.advance(1_000);
    await findCoordinators(here);
    expect(await client.add(id, me)).toBe(0);
    await client.produce(id, me, { baseSequence: 1, value: 'committed' });
    cluster.broker(frozen).resume();
    await runtime.settle();
    expect(cluster.partition(topic, 0).lastStableOffset).toBe(cluster.partition(topic, 0).highWatermark - 1);
    await client.end(id, me, true);
    await runtime.advance(50);
    expect(seen).toEqual(['committed']);
  });

  it('a transaction is aborted in the end, though the coordinators’ log could not take it when its time was over', async () => {
    const here = fixture(2, { ...threeBrokers, sessionTimeoutMs: 60_000 });
    const { client, cluster, runtime } = here;
    await findCoordinators(here);
    const me = await client.start(id, 9_000);
    await client.produce(id, me);
    const state = [0, 1, 2].find((n) => cluster.partition('__transaction_state', n).leader === client.coordinator)!;
    const followers = cluster.partition('__transaction_state', state).isr.filter((each) => each !== client.coordinator);
    // Nobody has noticed yet that the others hang, so that what the coordinator writes waits for them.
    await runtime.advance(9_500 - runtime.monotonicMs());
    for (const brokerId of followers) cluster.broker(brokerId).pause();
    await runtime.advance(8_000);
    expect(cluster.partition(topic, 0).lastStableOffset).toBe(0);
    for (const brokerId of followers) cluster.broker(brokerId).resume();
    await runtime.advance(10_000);
    expect(cluster.partition(topic, 0).lastStableOffset).toBe(2);
  });

  it('a new leader of a partition knows what is open, and what was aborted', async () => {
    const here = fixture(2, threeBrokers);
    const { client, cluster, runtime, seen } = here;
    await findCoordinators(here);
    let me = await client.start(id);
    await client.produce(id, me, { value: 'aborted' });
    me = { ...me, epoch: (await client.end(id, me, false)).producerEpoch };
    await client.produce(id, me, { value: 'open' });
    cluster.partition(topic, 0).moveLeader();
    await runtime.settle();
    expect(cluster.partition(topic, 0).lastStableOffset).toBe(2);
    await client.produce(id, me, { baseSequence: 1, value: 'under another leader' });
    await client.end(id, me, true);
    await runtime.settle();
    expect(seen).toEqual(['open', 'under another leader']);
  });

  it('only its coordinator serves an ID', async () => {
    const here = fixture(2, threeBrokers);
    await findCoordinators(here);
    here.client.coordinator = (here.client.coordinator % 3) + 1;
    expect(await here.client.init(id)).toMatchObject({ errorCode: 16 });
  });
});

it('offsets that were committed in a transaction count when it commits', async () => {
  const { client, cluster } = fixture(2);
  let me = await client.start(id);
  await client.commitOffset(id, me, 0, 7);
  expect(cluster.committedOffset(groupId, topic, 0)).toBeNull();
  me = { ...me, epoch: (await client.end(id, me, true)).producerEpoch };
  expect(cluster.committedOffset(groupId, topic, 0)).toBe(7);
  await client.commitOffset(id, me, 0, 9);
  await client.end(id, me, false);
  expect(cluster.committedOffset(groupId, topic, 0)).toBe(7);
});

it('transactions are listed by state, producer and duration', async () => {
  const { client, runtime } = fixture(2);
  const me = await client.start(id);
  await client.start('other');
  await client.produce(id, me);
  await runtime.advance(5_000);
  const list = async (filters: object) => {
    const { transactionStates, unknownStateFilters } = await client.request(listTransactions, 1, filters);
    return [...transactionStates.map(({ transactionalId }) => transactionalId), ...unknownStateFilters];
  };
  expect(await list({})).toEqual([id, 'other']);
  expect(await list({ stateFilters: ['Ongoing', 'Strange'] })).toEqual([id, 'Strange']);
  expect(await list({ producerIdFilters: [me.producerId] })).toEqual([id]);
  expect(await list({ durationFilter: 4_999n })).toEqual([id]);
  expect(await list({ durationFilter: 5_000n })).toEqual([]);
});

it('an administrator sees whose transaction holds a partition back, and can end it', async () => {
  const { client, cluster } = fixture(2);
  const me = await client.start(id);
  await client.produce(id, me, { count: 2 });
  const { topics } = await client.request(describeProducers, 0, {
    topics: [{ name: topic, partitionIndexes: [0, 7] }],
  });
  const { producerId, epoch: producerEpoch } = me;
  const open = { producerId, producerEpoch, lastSequence: 1, currentTxnStartOffset: 0n, coordinatorEpoch: -1 };
  expect(topics[0]!.partitions).toMatchObject([{ errorCode: 0, activeProducers: [open] }, { errorCode: 3 }]);
  const marker = { producerId, producerEpoch, topics: [{ name: topic, partitionIndexes: [0, 7] }] };
  const abort = async () => (await client.request(writeTxnMarkers, 1, { markers: [marker] })).markers[0]!.topics[0];
  expect(await abort()).toMatchObject({ partitions: [{ errorCode: 0 }, { errorCode: 3 }] });
  expect(cluster.partition(topic, 0)).toMatchObject({ highWatermark: 3, lastStableOffset: 3 });
  await client.start(id);
  expect(await abort()).toMatchObject({ partitions: [{ errorCode: 47 }, { errorCode: 3 }] });
});

it('the transaction log stays bounded, and keeps the current state', async () => {
  const { client, cluster } = fixture(2);
  const idle = await client.start('idle');
  let me = await client.start(id);
  for (let n = 0; n < 6_000; n++) me = { ...me, epoch: (await client.end(id, me, false)).producerEpoch };
  const log = cluster.partition('__transaction_state', 0);
  expect(log.logStartOffset).toBeGreaterThan(0);
  expect(log.batches().reduce((bytes, batch) => bytes + batch.length, 0)).toBeLessThan(1_300_000);
  cluster.broker(1).restart();
  expect(await client.end(id, me, false)).toMatchObject({ errorCode: 0, producerEpoch: me.epoch + 1 });
  expect(await client.end('idle', idle, false)).toMatchObject({ errorCode: 0 });
});
