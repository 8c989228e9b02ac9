import { TransportError } from '@sendonce/foundation';
import { watch } from '@sendonce/test-services/outcome';
import { expect, test } from 'vitest';
import { RecordRun } from '../accumulator/record-run.ts';
import { type ProducerOptions, type ProducerRecord, partitionForKey } from '../index.ts';
import { acknowledgeAll, bench, holdMetadata } from '../testkit/producer.testkit.ts';

const maxAgeMs = 300_000;
const keyed = { topic: 'payments', key: 'a', value: 'keyed' };
const grown = { payments: Array(8).fill(1) };
const moved = partitionForKey('a', 8);

/** A producer that has sent one record to a topic with one partition. */
async function started(options: Partial<ProducerOptions> = {}) {
  const all = await bench(options);
  const stored = acknowledgeAll(all);
  const send = (record: ProducerRecord = keyed) => all.runtime.runUntilSettled(all.producer.send(record));
  await send();
  await all.runtime.settle();
  stored.length = 0;
  all.transport.metadataRequests = [];
  /** Lets each metadata response take this long. It describes the topic as it was at the request. */
  const slowMetadata = (ms: number): void => {
    all.transport.onMetadata = (topics) => {
      const described = all.transport.describe(topics);
      return new Promise((resolve) => all.runtime.schedule(ms, () => resolve(described)));
    };
  };
  return { ...all, stored, send, slowMetadata };
}

test('after a pause, send, enqueue and partitionFor place a record key among the added partitions', async () => {
  const { producer, runtime, transport } = await started();
  transport.topics = grown;
  await runtime.advance(maxAgeMs);
  expect(transport.metadataRequests, 'an idle producer is quiet').toEqual([]);
  expect(producer.stats().deadlines).toBe(0);

  const partitions = Promise.all([
    producer.send(keyed).then(({ partition }) => partition),
    new Promise((resolve) => producer.enqueue(keyed, (_, metadata) => resolve(metadata?.partition))),
    producer.partitionFor(keyed),
  ]);
  expect(moved).not.toBe(0);
  expect(await runtime.runUntilSettled(partitions)).toEqual([moved, moved, moved]);
});

test('after a pause, a partitioner gets the new count, also for a record without a record key', async () => {
  const { runtime, transport, send } = await started({ partitioner: (_, count) => count - 1 });
  transport.topics = grown;
  await runtime.advance(maxAgeMs);
  expect(await send({ topic: 'payments', value: 'v' })).toMatchObject({ partition: 7 });
});

test('a record that needs no count does not wait for metadata, unless it would overtake one that does', async () => {
  const all = await started();
  const { producer, runtime, stored } = all;
  await runtime.advance(maxAgeMs);
  const respond = holdMetadata(all);
  const others = [{ value: 'keyless' }, { value: 'placed', key: 'a', partition: 0 }];
  for (const record of [...others, keyed, ...others]) watch(producer.send({ topic: 'payments', ...record }));
  await runtime.advance(100);
  expect(stored).toEqual(['keyless', 'placed']);
  respond();
  await runtime.advance(100);
  expect(stored).toEqual(['keyless', 'placed', 'keyed', 'keyless', 'placed']);
});

test('a record that needs the count does not join a run under outdated metadata', async () => {
  const { producer, runtime } = await started();
  await runtime.advance(maxAgeMs);
  const run = new RecordRun();
  watch(producer.send({ ...keyed, partition: 0 }, run.options));
  expect([run.accepts({ ...keyed, partition: 0 }), run.accepts(keyed)]).toEqual([true, false]);
});

test('an active producer refreshes ahead, so no record waits for slow metadata', async () => {
  const { producer, runtime, transport, slowMetadata } = await started();
  slowMetadata(20_000);
  for (let ms = 0; ms < 4 * maxAgeMs; ms += 5_000) {
    watch(producer.send(keyed));
    expect(producer.stats().waitingRecords).toBe(0);
    await runtime.advance(5_000);
  }
  expect(transport.metadataRequests.length).toBeLessThanOrEqual(12);
});

test('metadata is as old as its request, so a response that was held up places no later record', async () => {
  const { producer, runtime, transport, send, slowMetadata } = await started({ metadataMaxAgeMs: 1_000 });
  slowMetadata(5_000);
  await runtime.advance(600);
  await send();
  transport.topics = grown;
  await runtime.advance(1_000);
  const placed = Promise.all([producer.send(keyed), producer.partitionFor(keyed)]);
  expect(await runtime.runUntilSettled(placed)).toMatchObject([{ partition: moved }, moved]);
});

test('if every response takes longer than metadataMaxAgeMs, records are still stored in order', async () => {
  const { producer, runtime, stored, slowMetadata } = await started({ metadataMaxAgeMs: 1 });
  slowMetadata(1_000);
  const values = Array.from({ length: 100 }, (_, index) => String(index));
  for (const value of values) {
    watch(producer.send({ ...keyed, value }));
    await runtime.advance(300);
    expect(producer.stats().waitingRecords).toBeLessThanOrEqual(8);
  }
  expect(producer.health().blocked).toEqual([]);
  await runtime.advance(2_000);
  expect(stored).toEqual(values);
});

test('without current metadata, a keyed record fails as not stored, and the producer then stays quiet', async () => {
  const { producer, runtime, transport, stored } = await started();
  await runtime.advance(maxAgeMs);
  transport.onMetadata = () => Promise.reject(new TransportError('The connection was refused.', { sent: 'no' }));
  const sent = watch(producer.send(keyed));
  await runtime.advance(65_000);
  expect(sent.error).toMatchObject({ code: 'METADATA_TIMEOUT', deliveryStatus: 'not-stored', retriable: true });
  expect([stored, producer.stats().deadlines]).toEqual([[], 0]);
});
