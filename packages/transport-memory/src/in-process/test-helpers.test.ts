import { createProducer } from '@sendonce/producer-core';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createMemoryCluster } from '../cluster.ts';
import { simulateCluster } from '../testkit/simulated-cluster.testkit.ts';

const logger = { info() {}, warn() {} };

describe('cluster.records()', () => {
  async function withRecords() {
    const cluster = createMemoryCluster({ topics: { payments: { partitions: 2 } } });
    await using producer = await createProducer({ transport: cluster.transport(), logger, compression: 'gzip' });
    const headers = [
      ['hop', 'a'],
      ['hop', 'b'],
      ['__proto__', null],
    ] as const;
    await producer.send({ topic: 'payments', partition: 1, key: 'k', value: '{"€":1}', timestamp: 5, headers });
    await Promise.all(['2', null].map((value) => producer.send({ topic: 'payments', partition: 0, value })));
    return cluster;
  }

  test('returns text by default, partition by partition', async () => {
    const records = (await withRecords()).records('payments');
    expect(records.map(({ value }) => value)).toEqual(['2', null, '{"€":1}']);
    expect(records[2]).toMatchObject({ topic: 'payments', partition: 1, offset: 0n, timestamp: 5, key: 'k' });
    expect(Object.entries(records[2]!.headers)).toEqual([
      ['hop', 'b'],
      ['__proto__', null],
    ]);
  });

  test('parses JSON, or decodes nothing', async () => {
    const cluster = await withRecords();
    expect(cluster.records('payments', { format: 'json' }).map(({ value }) => value)).toEqual([2, null, { '€': 1 }]);
    expect(cluster.records('payments', { format: 'bytes' })[0]!.value).toEqual(Buffer.from('2'));
  });

  test('leaves out deleted records, also within a batch', async () => {
    const cluster = await withRecords();
    cluster.partition('payments', 0).deleteRecordsBefore(1);
    expect(cluster.records('payments').map(({ value }) => value)).toEqual([null, '{"€":1}']);
  });

  test.each([1, 2] as const)('has a transaction as soon as it is committed, version %d', async (transactionVersion) => {
    const cluster = createMemoryCluster({ brokers: 3, topics: { payments: {} }, transactionVersion });
    await using producer = await createProducer({ transport: cluster.transport(), logger, transactionalId: 't' });
    const aborted = producer.transaction(async (tx) => {
      await tx.send({ topic: 'payments', value: 'aborted' });
      expect(cluster.records('payments')).toEqual([]);
      throw new Error('no');
    });
    await expect(aborted).rejects.toThrow('no');
    await producer.transaction((tx) => tx.send({ topic: 'payments', value: 'committed' }));
    expect(cluster.records('payments').map(({ value }) => value)).toEqual(['committed']);
    expect(() => cluster.records('payments', { format: 'json' })).toThrow('payments-0 at offset 2 is not JSON');
  });

  test('names an unknown topic or format', async () => {
    const cluster = await withRecords();
    expect(() => cluster.records('paymnts')).toThrow('"paymnts" does not exist');
    expect(() => cluster.records('payments', { format: 'xml' as 'json' })).toThrow('format');
  });
});

describe('cluster.untilConsumed()', () => {
  async function withTransaction() {
    const { cluster, runtime } = simulateCluster({ topics: { payments: {}, other: {} } });
    const options = { transport: cluster.transport(), runtime, logger, transactionalId: 't' };
    const producer = await runtime.runUntilSettled(createProducer(options));
    onTestFinished(() => runtime.runUntilSettled(producer.close()));
    const records = ['payments', 'payments', 'other'].map((topic) => ({ topic, value: 'v' }));
    await runtime.runUntilSettled(producer.transaction((tx) => tx.sendBatch(records)));
    return { cluster, runtime };
  }

  test('waits for the group to join and commit its last record, not for markers or other topics', async () => {
    const { cluster, runtime } = await withTransaction();
    const consumed = watch(cluster.untilConsumed('ledger').then(() => 'done'));
    await runtime.advance(100);
    const consumer = cluster.consumer({ groupId: 'ledger', topics: ['payments'] });
    for (const _ of [0, 1]) {
      await runtime.runUntilSettled(consumer[Symbol.asyncIterator]().next());
      await runtime.advance(100);
      expect(consumed).toEqual({});
      await runtime.runUntilSettled(consumer.commit());
    }
    await runtime.advance(100);
    expect(consumed).toEqual({ value: 'done' });
    await runtime.runUntilSettled(consumer.close());
    await runtime.runUntilSettled(cluster.untilConsumed('ledger'));
  });

  test('does not overlook a subscribed topic while the coordinator is down', async () => {
    const { cluster, runtime } = await withTransaction();
    const consumer = cluster.consumer({ groupId: 'ledger', topics: ['other', 'payments'] });
    await runtime.runUntilSettled(consumer[Symbol.asyncIterator]().next());
    await runtime.runUntilSettled(consumer.commit());
    expect(cluster.committedOffset('ledger', 'other', 0)).toBe(1);
    cluster.broker(1).kill();
    await expect(runtime.runUntilSettled(cluster.untilConsumed('ledger'))).rejects.toThrow('has no coordinator');
  });

  test('says what is missing when its time is up', async () => {
    const { cluster, runtime } = await withTransaction();
    cluster.consumer({ groupId: 'ledger', topics: ['payments'] });
    await expect(runtime.runUntilSettled(cluster.untilConsumed('ledger', { timeoutMs: 50 }))).rejects.toMatchObject({
      code: 'NOT_CONSUMED',
      message: expect.stringContaining('has not committed payments-0 from offset 0'),
    });
    await expect(runtime.runUntilSettled(cluster.untilConsumed('legder'))).rejects.toThrow('subscribes to no existing');
  });
});
