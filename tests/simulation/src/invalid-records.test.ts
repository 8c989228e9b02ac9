import { gunzipSync, gzipSync } from 'node:zlib';
import { createProducer, type ProducerOptions } from '@sendonce/producer-core';
import type { Transport } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { outcomeOf, SmallCluster } from './testkit/small-cluster.testkit.ts';

/** A compacted topic rejects records without a key. */
const topics = { accounts: { configs: { 'cleanup.policy': 'compact' } } };
const record = (index: number, isValid: boolean) => ({
  topic: 'accounts',
  key: isValid ? `k${index}` : null,
  value: String(index),
});
const indexes = (length: number): number[] => Array.from({ length }, (_, index) => index);

function namingNoRecord(transport: Transport): Transport {
  const produce = transport.produce.bind(transport);
  transport.produce = async (...request) =>
    (await produce(...request)).map((result) => ({ ...result, recordErrors: undefined }));
  return transport;
}

test('C11: one invalid record costs one more request, and no epoch', async () => {
  const fixture = new SmallCluster({ topics });
  await fixture.play(async () => {
    await using producer = await createProducer(fixture.producerOptions());
    const sent = indexes(50).map((index) => producer.send(record(index, index !== 20)));
    const outcomes = await Promise.all(sent.map(outcomeOf));
    expect(outcomes).toEqual(
      indexes(49)
        .map((offset): unknown => offset)
        .toSpliced(20, 0, 'REFUSED'),
    );
    await expect(sent[20]).rejects.toMatchObject({
      deliveryStatus: 'not-stored',
      message: expect.stringContaining('without key'),
    });
    expect(await outcomeOf(producer.send(record(50, true)))).toBe(49);
    expect(producer.stats()).toMatchObject({ requests: 3, epochBumps: 0, recordsNotStored: 1, pendingRecords: 0 });
  });
});

test.each<[string, Partial<ProducerOptions>, boolean]>([
  ['several batches in flight', {}, true],
  [
    'compressed batches',
    { compression: { id: 1, name: 'gzip', compress: gzipSync, decompress: (bytes) => gunzipSync(bytes) } },
    true,
  ],
  ['no idempotence', { idempotence: false, maxInFlight: 1 }, true],
  ['a broker that names no record', {}, false],
])(
  'C11: only invalid records fail, and the others are written once and in order, with %s',
  async (_, options, names) => {
    for (let seed = 1; seed <= 12; seed++) {
      const fixture = new SmallCluster({ topics, profile: seed % 2 === 0 ? 'tutorial' : 'kafka-4' }, seed);
      const { runtime, cluster } = fixture;
      await fixture.play(async () => {
        const transport = names ? cluster.transport() : namingNoRecord(cluster.transport());
        await using producer = await createProducer(
          fixture.producerOptions({ transport, batchSize: 512, lingerMs: 0, ...options }),
        );
        const isValid = indexes(200).map(() => runtime.random() > (seed % 3 === 0 ? 0.3 : 0.03));
        const outcomes: Promise<number | string>[] = [];
        for (const [index, valid] of isValid.entries()) {
          outcomes.push(outcomeOf(producer.send(record(index, valid))));
          if (runtime.random() < 0.1) await fixture.pause(runtime.random() * 20);
        }
        let offset = 0;
        expect(await Promise.all(outcomes)).toEqual(isValid.map((valid) => (valid ? offset++ : 'REFUSED')));
        expect(fixture.values('accounts')).toEqual(
          indexes(200)
            .filter((index) => isValid[index])
            .map(String),
        );
        expect(producer.stats()).toMatchObject({ bufferUsedBytes: 0, dataLossSuspected: 0 });
      });
    }
  },
);

test('an injected INVALID_RECORD fails the whole batch', async () => {
  const fixture = new SmallCluster({ topics });
  await fixture.play(async () => {
    await using producer = await createProducer(fixture.producerOptions());
    fixture.cluster.faults.injectError(87, { api: 'produce', times: 1 });
    const sent = indexes(2).map((index) => outcomeOf(producer.send(record(index, true))));
    expect(await Promise.all(sent)).toEqual(['REFUSED', 'REFUSED']);
  });
});

test('C9: a batch that may have been written is not split', async () => {
  const fixture = new SmallCluster({ topics });
  await fixture.play(async () => {
    await using producer = await createProducer(fixture.producerOptions());
    fixture.cluster.faults.loseReply({ api: 'produce', times: 1 });
    const sent = [producer.send(record(0, true)), producer.send(record(1, false))];
    for (const each of await Promise.allSettled(sent))
      expect(each).toMatchObject({ reason: { deliveryStatus: 'unknown' } });
  });
});

test.each([1, 2] as const)(
  'X1: an invalid record aborts its transaction, and only it is blamed (version %i)',
  async (transactionVersion) => {
    const fixture = new SmallCluster({ topics, transactionVersion });
    await fixture.play(async () => {
      await using producer = await createProducer({ ...fixture.producerOptions(), transactionalId: 'billing' });
      let outcomes: unknown;
      const failing = producer.transaction(async (tx) => {
        outcomes = await Promise.all(indexes(3).map((index) => outcomeOf(tx.send(record(index, index !== 1)))));
      });
      await expect(failing).rejects.toMatchObject({ outcome: 'aborted' });
      expect(outcomes).toEqual(['TRANSACTION_ABORTED', 'REFUSED', 'TRANSACTION_ABORTED']);
      await producer.transaction((tx) => tx.send(record(3, true)));
      expect(fixture.values('accounts')).toEqual(['3']);
    });
  },
);
