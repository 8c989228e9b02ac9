import { setImmediate as nextTurn } from 'node:timers/promises';
import { PGlite } from '@electric-sql/pglite';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { pgliteStore } from '@sendonce/consumer-dedup/postgres';
import { platformRuntime } from '@sendonce/foundation';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { beforeAll, expect, test } from 'vitest';
import { type Consumer, type ConsumerMessage, createConsumer } from '../index.ts';
import { numbers } from '../testkit/simulated-group.testkit.ts';

const [partitions, perPartition] = [24, 32];
const total = partitions * perPartition;
const value = Buffer.alloc(32 * 1024, 'a');
/** A turn may exceed its 2 MiB by one partition's messages. */
const mostPerTurn = (2 * 1024 * 1024) / value.length + perPartition;
const logger = { info() {}, warn() {} };
/** The event loop is real, but the clock stands still, so that the counts do not depend on the machine's speed. */
const runtime = { ...platformRuntime, monotonicMs: () => 0 };
const cluster = createMemoryCluster({ brokers: 1, topics: { reports: { partitions } } });
let groups = 0;

// The backlog of 24 MiB is compressed, so that one fetch response has records of every partition.
beforeAll(async () => {
  await using producer = await createProducer({
    transport: cluster.transport(),
    logger,
    compression: 'gzip',
    batchSize: 540_000,
  });
  for (let partition = 0; partition < partitions; partition++) {
    const keys = numbers(perPartition, partition * perPartition);
    await producer.sendBatch(
      keys.map((key) => ({ topic: 'reports', partition, key, value, headers: { 'idempotency-key': key } })),
    );
  }
});

/** Consumes the backlog in a new group, with handlers that wait for one turn, as for I/O. */
class Run {
  /** How many values were decoded in each turn of the event loop that decoded any. */
  readonly turns: number[] = [];
  readonly offsets: bigint[] = [];
  #decoded = 0;

  readonly decode = (): string => {
    this.#decoded++;
    return 'decoded';
  };

  readonly handleBatch = (messages: readonly ConsumerMessage<unknown>[]): Promise<void> => {
    this.offsets.push(...messages.map(({ offset }) => offset));
    return nextTurn();
  };

  readonly handle = (message: ConsumerMessage<unknown>): Promise<void> => this.handleBatch([message]);

  start(options: object): Promise<Consumer> {
    return createConsumer({
      transport: cluster.transport(),
      groupId: `group-${groups++}`,
      topics: ['reports'],
      logger,
      runtime,
      ...options,
    });
  }

  async untilHandled(count: number): Promise<void> {
    while (this.offsets.length < count) {
      await nextTurn();
      if (this.#decoded > 0) this.turns.push(this.#decoded);
      this.#decoded = 0;
    }
  }
}

async function consume(optionsOf: (run: Run) => object, count = total): Promise<Run> {
  const run = new Run();
  const [consumer] = await Promise.all([run.start(optionsOf(run)), run.untilHandled(count)]);
  await consumer.close();
  return run;
}

test.each<[string, (run: Run) => object]>([
  ['handleBatch', ({ decode, handleBatch }) => ({ decode, handleBatch })],
  ['concurrency', ({ decode, handle }) => ({ decode, handle, concurrency: 32 })],
  ['holdKeys', ({ decode, handle }) => ({ decode, handle, concurrency: 32, holdKeys: true })],
  [
    'dedup alone',
    ({ decode, handleBatch }) => ({
      handleBatch,
      dedup: createDeduplicator({ store: memoryStore(), namespace: 'reports', fingerprint: decode, logger }),
    }),
  ],
])('with %s, a turn of the event loop starts about 2 MiB of a backlog', async (_, optionsOf) => {
  const { turns } = await consume(optionsOf);
  expect(Math.max(...turns)).toBeLessThanOrEqual(mostPerTurn);
  expect(turns.length).toBeLessThanOrEqual(14);
});

test('all the events that a shared transaction decodes in advance count against the turn', async () => {
  await using db = await PGlite.create();
  const store = pgliteStore({ db });
  await store.ensureSchema();
  const dedup = createDeduplicator({ store, namespace: 'reports', logger });
  const { turns } = await consume(({ decode, handle }) => ({ decode, handle, dedup, messagesPerTransaction: 16 }), 100);
  expect(Math.max(...turns)).toBeLessThanOrEqual(mostPerTurn);
}, 120_000);

test('partitions that handle one event at a time work side by side', async () => {
  const { turns } = await consume(({ decode, handle }) => ({ decode, handle }));
  expect(turns.length).toBeLessThanOrEqual(perPartition + 3);
});

test('every partition gets its first batch before any gets its third', async () => {
  const { offsets } = await consume(({ decode, handleBatch }) => ({ decode, handleBatch, maxBatchMessages: 8 }));
  expect(offsets.lastIndexOf(7n)).toBeLessThan(offsets.indexOf(16n));
});

test.each<[string, (run: Run) => object]>([
  ['handleBatch', ({ decode, handleBatch }) => ({ decode, handleBatch })],
  ['holdKeys', ({ decode, handle }) => ({ decode, handle, concurrency: 32, holdKeys: true })],
])('with %s, a partition that is paused while it waits for a turn starts only when resumed', async (_, optionsOf) => {
  const run = new Run();
  await using consumer = await run.start(optionsOf(run));
  await run.untilHandled(1);
  consumer.pause();
  const started = run.offsets.length;
  expect(started).toBeLessThan(total);
  for (let turn = 0; turn < partitions; turn++) await nextTurn();
  expect(run.offsets).toHaveLength(started);
  consumer.resume();
  await run.untilHandled(total);
  expect(run.offsets).toHaveLength(total);
});
