import { fetch, findCoordinator, produce } from '@sendonce/kafka-protocol';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { MemoryClusterOptions, TopicOptions } from '../config/options.ts';
import { createMemoryCluster } from '../index.ts';
import { batchOf, type TestBatch } from '../testkit/batches.testkit.ts';
import { compactedRecords, writeCompactedLog } from '../testkit/compacted-log.testkit.ts';
import { simulateCluster } from '../testkit/simulated-cluster.testkit.ts';
import { TransactionClient } from '../transaction/transaction-client.testkit.ts';

const dayMs = 86_400_000;

/** `a=1` is a record, `a` a tombstone. */
const recordsOf = (text: string): TestBatch['records'] =>
  text.split(' ').map((record) => ({ key: record.split('=')[0]!, value: record.split('=')[1] ?? null }));

function fixture(configs: TopicOptions['configs'] = {}, options: MemoryClusterOptions = {}) {
  const topics = { payments: { configs: { 'cleanup.policy': 'compact', ...configs } } };
  const simulated = simulateCluster({ topics, ...options });
  const { cluster, runtime } = simulated;
  const partition = cluster.partition('payments', 0);
  const client = new TransactionClient(cluster, runtime, 2);
  return {
    ...simulated,
    partition,
    client,
    write: (text: string, batch: TestBatch = {}) =>
      simulated.produce({
        records: recordsOf(text),
        timestampMs: runtime.wallClockMs(),
        broker: partition.leader,
        ...batch,
      }),
    read: () =>
      cluster
        .records('payments')
        .map(({ offset, key, value }) => `${offset}:${key}${value ? `=${value}` : ''}`)
        .join(' '),
    markers: () => partition.log().flatMap(({ endTxnMarker }) => endTxnMarker ?? []),
    /** Writes in a new transaction, and returns the function that ends it. */
    async begin(transactionalId: string, text: string) {
      const identity = await client.start(transactionalId);
      const records = [batchOf({ ...identity, records: recordsOf(text), isTransactional: true })];
      const topicData = [{ name: 'payments', partitionData: [{ records }] }];
      await client.request(produce, 12, { transactionalId, acks: -1, timeoutMs: 1_000, topicData }, partition.leader);
      return async (isCommit: boolean) => {
        await client.end(transactionalId, identity, isCommit);
        await runtime.advance(1);
      };
    },
  };
}

it('keeps the latest record of each key at its offset, on every replica', async () => {
  const { write, read, partition } = fixture({}, { brokers: 3 });
  for (const text of ['a=1', 'a=2 b=1 c=1', 'a=3', 'c=2']) await write(text);
  expect(partition.compact()).toBe(3);
  expect(read()).toBe('2:b=1 4:a=3 5:c=2');
  expect([partition.logStartOffset, partition.logEndOffset]).toEqual([0, 6]);
  expect(partition.log()[0]).toMatchObject({ baseOffset: 1, lastOffset: 3, count: 1, isvalid: true });
  for (const broker of [2, 3]) expect(partition.batches(broker)).toEqual(partition.batches(1));
  expect((await write('a=4')).baseOffset).toBe(6n);
});

it('keeps a tombstone for delete.retention.ms after its first compaction', async () => {
  const { write, read, partition, runtime } = fixture({ 'delete.retention.ms': 1_000 });
  for (const text of ['a=1 b=1', 'a']) await write(text);
  await runtime.advance(5_000);
  partition.compact();
  await runtime.advance(999);
  partition.compact();
  expect(read()).toBe('1:b=1 2:a');
  await runtime.advance(1);
  partition.compact();
  expect(read()).toBe('1:b=1');
  // An empty batch still takes a consumer to the end.
  expect(partition.log().at(-1)).toMatchObject({ lastOffset: 2, count: 0 });
});

it('leaves records younger than min.compaction.lag.ms', async () => {
  const { write, read, partition, runtime } = fixture({ 'min.compaction.lag.ms': 1_000 });
  await write('a=1 a=2');
  await runtime.advance(1_001);
  await write('a=3 a=4');
  partition.compact();
  expect(read()).toBe('1:a=2 2:a=3 3:a=4');
});

it('rejects a whole batch in which a record has no key', async () => {
  const { produce, partition } = fixture();
  const result = await produce({
    records: [
      { key: 'a', value: '1' },
      { key: null, value: '2' },
    ],
  });
  expect(result).toMatchObject({ errorCode: 87, recordErrors: [{ batchIndex: 1 }] });
  expect(partition.logEndOffset).toBe(0);
});

it('refuses to compact a topic whose policy is delete', () => {
  expect(() => simulateCluster().cluster.partition('payments', 0).compact()).toThrow(/cleanup\.policy/);
});

it("keeps a producer's sequence number when all its records are gone, even without snapshots", async () => {
  const { write, partition, cluster } = fixture();
  await write('a=1', { producerId: 7 });
  await write('a=2 a=3', { producerId: 7, baseSequence: 1 });
  await write('a=4');
  partition.compact();
  partition.loseSnapshots();
  cluster.broker(1).kill();
  cluster.broker(1).restart();
  expect(await write('a=2 a=3', { producerId: 7, baseSequence: 1 })).toMatchObject({ errorCode: 0, baseOffset: 1n });
  expect((await write('a=5', { producerId: 7, baseSequence: 9 })).errorCode).toBe(45);
  expect(partition.logEndOffset).toBe(4);
});

describe('with transactions', () => {
  it('stops at an open one, and lets no aborted record replace a committed one', async () => {
    const { write, read, begin, partition } = fixture();
    await write('a=1 b=1');
    const end = await begin('one', 'a=2');
    await write('b=2');
    expect(partition.compact()).toBe(0);
    await end(false);
    partition.compact();
    expect(read()).toBe('0:a=1 3:b=2');
  });

  it('removes a marker delete.retention.ms after its records, and the aborted transaction with it', async () => {
    const { read, begin, markers, partition, runtime, client } = fixture({ 'delete.retention.ms': 1_000 });
    await (await begin('one', 'a=1'))(false);
    await (await begin('one', 'b=1'))(true);
    await (await begin('one', 'c=1'))(true);
    const aborted = async () => {
      const topics = [{ topic: 'payments', partitions: [{ partitionMaxBytes: 10_000 }] }];
      return (await client.request(fetch, 12, { isolationLevel: 1, topics })).responses[0]!.partitions[0]!
        .abortedTransactions;
    };
    partition.compact();
    partition.compact();
    expect([markers(), await aborted()]).toMatchObject([['ABORT', 'COMMIT', 'COMMIT'], [{ firstOffset: 0n }]]);
    await runtime.advance(1_000);
    partition.compact();
    expect([markers(), await aborted()]).toEqual([['COMMIT', 'COMMIT'], []]);
    expect(read()).toBe('2:b=1 4:c=1');
  });

  it('brings a follower that missed a tombstone and a marker to the same state', async () => {
    const { write, read, begin, partition, cluster, runtime } = fixture({ 'delete.retention.ms': 0 }, { brokers: 3 });
    const replicas = partition.replicas;
    await write('a=1');
    const end = await begin('c', 'b=1');
    cluster.broker(replicas[2]!).kill();
    await end(false);
    await (await begin('c', 'c=1'))(true);
    await write('a');
    await write('d=1');
    for (let pass = 0; pass < 3; pass++) partition.compact();
    cluster.broker(replicas[2]!).restart();
    await runtime.advance(1);
    partition.moveLeader(replicas[2]);
    expect(read()).toBe('3:c=1 6:d=1');
    expect([partition.logStartOffset, partition.lastStableOffset]).toEqual([0, 7]);
  });
});

describe('without a call', () => {
  it('compacts closed segments when one rolls, once they are dirty enough', async () => {
    const { write, read, runtime } = fixture({ 'segment.ms': 1_000 });
    await write('a=1 a=2 b=1 c=1 d=1 e=1');
    expect(read()).toContain('0:a=1');
    await runtime.advance(1_001);
    await write('a=3');
    await runtime.advance(1_001);
    await write('a=4');
    expect(read()).toBe('1:a=2 2:b=1 3:c=1 4:d=1 5:e=1 6:a=3 7:a=4');
  });

  it('compacts after max.compaction.lag.ms, whatever the ratio, and later drops the tombstones', async () => {
    const { write, read, runtime } = fixture({ 'max.compaction.lag.ms': 1_000, 'min.cleanable.dirty.ratio': 1 });
    await write('a=1 a');
    await runtime.advance(1_001);
    await write('b=1');
    expect(read()).toBe('1:a 2:b=1');
    await runtime.advance(dayMs);
    expect(read()).toBe('2:b=1');
  });

  it.each([
    ['compact', '0:a=1'],
    ['compact,delete', ''],
  ])('applies retention.ms only if the policy includes delete: %s', async (policy, left) => {
    const { write, read, runtime } = fixture({ 'cleanup.policy': policy, 'retention.ms': 1_000 });
    await write('a=1');
    await runtime.advance(dayMs);
    expect(read()).toBe(left);
  });
});

it('counts a group as done although the last records of a batch are gone', async () => {
  const { write, partition, cluster, runtime } = fixture({ 'delete.retention.ms': 0 });
  await write('a=1 b=1 b');
  for (let pass = 0; pass < 2; pass++) partition.compact();
  const consumer = cluster.consumer({ groupId: 'ledger', topics: ['payments'] });
  await runtime.runUntilSettled(consumer[Symbol.asyncIterator]().next());
  await runtime.runUntilSettled(consumer.commit());
  await runtime.runUntilSettled(cluster.untilConsumed('ledger'));
  expect([cluster.committedOffset('ledger', 'payments', 0), partition.logEndOffset]).toEqual([1, 3]);
});

describe('after records are deleted', () => {
  it('the last stable offset is not below the log start', async () => {
    const { begin, write, read, partition } = fixture();
    const end = await begin('one', 'a=1 b=1');
    await write('c=1');
    partition.deleteRecordsBefore(1);
    expect(partition.lastStableOffset).toBe(1);
    await end(true);
    expect(read()).toBe('1:b=1 2:c=1');
  });

  it('an in-sync follower that was paused does not bring them back as the leader', async () => {
    const { write, read, partition, cluster } = fixture({}, { brokers: 2 });
    await write('a=1 b=1');
    cluster.broker(2).pause();
    partition.deleteRecordsBefore(1);
    cluster.broker(1).kill();
    cluster.broker(2).resume();
    expect([partition.leader, read()]).toEqual([2, '1:b=1']);
  });

  it('a crash does not reopen a transaction whose marker was among them', async () => {
    const { begin, write, read, partition, cluster } = fixture();
    const end = await begin('one', 'a=1');
    cluster.broker(1).restart();
    await end(true);
    partition.deleteRecordsBefore(2);
    cluster.broker(1).kill();
    cluster.broker(1).restart();
    await write('b=1');
    expect(read()).toBe('2:b=1');
  });

  it('a crash does not take a producer back to an earlier sequence number', async () => {
    const { write, partition, cluster } = fixture();
    await write('a=1', { producerId: 7 });
    cluster.broker(1).restart();
    await write('a=2', { producerId: 7, baseSequence: 1 });
    partition.deleteRecordsBefore(2);
    cluster.broker(1).kill();
    cluster.broker(1).restart();
    expect(await write('a=3', { producerId: 7, baseSequence: 2 })).toMatchObject({ errorCode: 0 });
  });
});

it('never changes the latest value of a key, through transactions, restarts and elections', async () => {
  const text = fc.array(fc.constantFrom('a=1', 'a=2', 'a', 'b=1', 'b=2', 'b', 'c=1'), { minLength: 1, maxLength: 3 });
  const step = fc.tuple(fc.constantFrom('write', 'commit', 'abort', 'compact', 'compact', 'restart', 'elect'), text);
  const applied = (table: Map<string, string>, records: readonly { key: string | null; value: string | null }[]) => {
    for (const { key, value } of records) value === null ? table.delete(key!) : table.set(key!, value);
    return table;
  };
  const property = fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 25 }), async (steps) => {
    const { write, begin, partition, cluster, client } = fixture({ 'delete.retention.ms': 0 }, { brokers: 3 });
    const expected = new Map<string, string>();
    for (const [action, records] of steps) {
      if (action === 'write') await write(records.join(' '));
      else if (action === 'compact') partition.compact();
      else if (action === 'elect') partition.moveLeader();
      else if (action === 'restart') {
        partition.loseSnapshots();
        const broker = cluster.broker(partition.leader);
        broker.kill();
        broker.restart();
      } else {
        client.coordinator = (await client.request(findCoordinator, 3, { key: 'c', keyType: 1 })).nodeId;
        await (await begin('c', records.join(' ')))(action === 'commit');
      }
      if (action === 'write' || action === 'commit') applied(expected, recordsOf(records.join(' '))!);
      expect(applied(new Map(), cluster.records('payments'))).toEqual(expected);
      expect(partition.lastStableOffset).toBe(partition.logEndOffset);
    }
  });
  await fc.assert(property, { numRuns: 30 });
});

it('lets the in-process consumer read a compacted log', async () => {
  const cluster = createMemoryCluster();
  await writeCompactedLog(cluster);
  expect(cluster.dump('balances', 0).map(({ count }) => count)).toContain(0);
  await using consumer = cluster.consumer({ groupId: 'ledger', topics: ['balances'] });
  const read: string[] = [];
  for await (const { offset, key, value } of consumer)
    if (read.push(`${offset} ${key} ${value}`) === compactedRecords.length) break;
  expect(read).toEqual(compactedRecords);
});
