/** A relay, its SQL, a producer and a cluster, all on virtual time. */
import { PGlite } from '@electric-sql/pglite';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { decodeRecordBatch } from '@sendonce/kafka-protocol/record-batch';
import { createProducer, type Producer, type ProducerOptions, type ProducerRecord } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { createOutbox, type OutboxRecord, type RelayOptions } from '../index.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const quiet = { info(): void {}, warn(): void {} };
let db: PGlite;
let tables = 0;

beforeAll(async () => {
  db = await PGlite.create();
});

afterAll(() => db.close());

/** Topic `a` has a small `max.message.bytes`, and its brokers refuse the value `invalid`. */
async function setUp(seed = 1) {
  const runtime = createSimulatedRuntime({ seed });
  const table = `outbox_${++tables}`;
  const counts = { transactions: 0, requests: 0 };
  const exec = (sql: string): Promise<unknown> => {
    counts.transactions++;
    return db.exec(sql);
  };
  const outbox = createOutbox({ db: { exec }, table });
  await outbox.ensureSchema();
  const topics = { a: { partitions: 2, maxMessageBytes: 3_000 }, b: { partitions: 2 } };
  const cluster = createMemoryCluster({ runtime, topics, autoCreateTopics: false });
  const producer = (options: Partial<ProducerOptions> = {}): Promise<Producer> => {
    const transport = cluster.transport();
    const produce = transport.produce.bind(transport);
    transport.produce = async (broker, request) => {
      counts.requests++;
      const invalid = request.partitions.map(({ batch }) =>
        decodeRecordBatch(Buffer.from(batch)).records.findIndex(({ value }) => String(value).endsWith('invalid')),
      );
      const partitions = request.partitions.filter((_, index) => invalid[index]! < 0);
      const results = await produce(broker, { ...request, partitions });
      await new Promise<void>((resolve) => runtime.schedule(5, resolve));
      return request.partitions.map(({ topic, partition }, index) => {
        const batchIndex = invalid[index]!;
        if (batchIndex < 0) return results.shift()!;
        const recordErrors = runtime.random() < 0.5 ? [{ batchIndex }] : [];
        const unknown = { baseOffset: -1n, logAppendTimeMs: -1, logStartOffset: -1n };
        return { topic, partition, errorCode: protocolErrorCodes.INVALID_RECORD, recordErrors, ...unknown };
      });
    };
    return runtime.runUntilSettled(createProducer({ transport, runtime, logger: quiet, ...options }));
  };
  return {
    runtime,
    table,
    counts,
    outbox,
    cluster,
    producer,
    relay: (options: RelayOptions) => outbox.startRelay({ runtime, logger: quiet, ...options }),
    /** As another instance would, without a hint to the relay. */
    commit: (records: OutboxRecord[]) => db.transaction((tx) => createOutbox({ db, table }).add(tx, records)),
    async timeUntil(condition: () => boolean): Promise<number> {
      const startedAtMs = runtime.monotonicMs();
      await runtime.run({ until: condition, untilMs: startedAtMs + 60_000 });
      return runtime.monotonicMs() - startedAtMs;
    },
  };
}

const backlogOf = (rows: number, keyOf: (n: number) => number, topic = 'b'): ProducerRecord[] =>
  Array.from({ length: rows }, (_, n) => ({ topic, key: `k${keyOf(n)}`, value: String(n) }));

describe('O3: runs', () => {
  const seeds = Number(process.env.OUTBOX_SEEDS ?? 8);

  it.each(Array.from({ length: seeds }, (_, index) => index + 1))(
    'keep key order through refusals, splits, timeouts and crashes, with seed %i',
    async (seed) => {
      const { runtime, table, outbox, cluster, producer, relay, commit } = await setUp(seed);
      const below = (count: number): number => Math.floor(runtime.random() * count);
      const records = backlogOf(400, () => below(4), 'a').map((record) => {
        const flaw = [' invalid', ' '.repeat(3_000)][below(120)] ?? '';
        return { ...record, value: `${record.value}${flaw}` };
      });
      const flawed = records.filter(({ value }) => value.includes(' '));
      const start = async () => {
        const sender = await producer({
          requestTimeoutMs: 100,
          deliveryTimeoutMs: 150,
          batchSize: [2_048, 262_144][below(2)],
          idempotence: below(4) > 0,
          // More than a run leaves room for.
          hooks: { onRecord: () => (below(50) === 0 ? { headers: { baggage: 'b'.repeat(1_500) } } : undefined) },
        });
        return { sender, running: relay({ producer: sender, leaseMs: 300, maxBufferedRows: [64, 4_000][below(2)] }) };
      };
      const errorCode = [protocolErrorCodes.REQUEST_TIMED_OUT, protocolErrorCodes.UNKNOWN_SERVER_ERROR][below(2)];
      let instance = await start();
      const stop = (): Promise<unknown> =>
        runtime.runUntilSettled(
          Promise.all([instance.sender.close({ timeoutMs: 0 }), instance.running.close({ timeoutMs: 0 })]),
        );
      const repaired: string[] = [];
      await commit(records);
      for (let round = 0; round < 500 && (await outbox.stats()).backlog > 0; round++) {
        const rate = 0.03;
        cluster.faults.rates(
          { loseRequest: rate, loseReply: rate, resetAfter: rate, errorBefore: rate, errorAfter: rate, errorCode },
          { topic: 'a' },
        );
        await runtime.advance(below(300));
        if (below(8) === 0) {
          cluster.faults.clear();
          await stop();
          instance = await start();
        }
        // An operator repairs each failed row, which must still precede the rest of its key.
        const { rows } = await db.query<{ value: string }>(`UPDATE ${table} SET failed_at = NULL,
          value = split_part(encode(value, 'escape'), ' ', 1)::bytea WHERE failed_at IS NOT NULL RETURNING encode(value, 'escape') AS value`);
        repaired.push(...rows.map(({ value }) => value));
      }
      await stop();
      const numbered = (all: readonly { key?: unknown; value: unknown }[]): string[] =>
        [...new Set(all.map(({ key, value }) => `${key} ${Number.parseInt(String(value), 10)}`))].sort((one, other) =>
          one.slice(0, 2).localeCompare(other.slice(0, 2)),
        );
      expect(numbered(cluster.records('a'))).toEqual(numbered(records));
      expect(repaired.sort()).toEqual(flawed.map(({ value }) => value.split(' ')[0]).sort());
    },
  );

  it('carry the backlog of a few keys in a few requests', async () => {
    const { counts, producer, relay, commit, timeUntil } = await setUp();
    await commit(backlogOf(2_000, (n) => n % 2));
    const running = relay({ producer: await producer() });
    expect(await timeUntil(() => running.health().published === 2_000)).toBeLessThan(200);
    expect(counts.requests).toBeLessThan(20);
  });

  it('are not formed by a producer that does not know them', async () => {
    const { counts, producer, relay, commit, timeUntil } = await setUp();
    await commit(backlogOf(30, () => 0));
    const wrapped = await producer();
    const send = wrapped.send.bind(wrapped);
    wrapped.send = (record, options) => send(record, { signal: options?.signal });
    const running = relay({ producer: wrapped });
    await timeUntil(() => running.health().published === 30);
    expect(counts.requests).toBe(30);
  });
});

describe('a quiet key does not wait for', () => {
  it.each([
    ['mixed', (n: number) => n % 20],
    ['one after the other', (n: number) => Math.floor(n / 100)],
  ])('twenty busy keys, %s', async (_, keyOf) => {
    const { cluster, producer, relay, commit, timeUntil } = await setUp();
    await commit([...backlogOf(2_000, keyOf), ...backlogOf(2, () => 99)]);
    const running = relay({ producer: await producer(), maxBufferedRows: 200 });
    const valuesOfQuietKey = () =>
      cluster.records('b').flatMap(({ key, value }) => (`${key}` === 'k99' ? `${value}` : []));
    await timeUntil(() => running.health().published >= 500);
    expect(valuesOfQuietKey()).toEqual(['0', '1']);
  });

  it('a key that gets no response, and whose backlog exceeds the buffer', async () => {
    const { runtime, producer, relay, commit, timeUntil } = await setUp();
    const stuck = await producer();
    const send = stuck.send.bind(stuck);
    stuck.send = (record, options) => (`${record.key}` === 'k0' ? new Promise(() => {}) : send(record, options));
    await commit(backlogOf(200, () => 0));
    const running = relay({ producer: stuck, maxBufferedRows: 40 });
    await runtime.advance(5_000);
    await commit(backlogOf(50, () => 1));
    expect(await timeUntil(() => running.health().published === 50)).toBeLessThan(1_000);
  });
});

it('makes fewer than 60 transactions a second at 1,000 rows a second', async () => {
  const { runtime, counts, producer, relay, commit } = await setUp();
  const running = relay({ producer: await producer() });
  counts.transactions = 0;
  for (let n = 0; n < 200; n++) {
    await commit(backlogOf(5, (key) => key));
    await runtime.advance(5);
  }
  expect(running.health().published).toBeGreaterThan(950);
  expect(counts.transactions).toBeLessThan(60);
});

describe('an idle relay', () => {
  it.each([
    ['active', 1, 5],
    ['with a standby', 2, 7.5],
  ])('makes at most five transactions a second: %s', async (_, relays, perSecond) => {
    const { runtime, counts, producer, relay, commit } = await setUp();
    await commit(backlogOf(1, () => 0));
    for (let count = 0; count < relays; count++) relay({ producer: await producer() });
    await runtime.advance(3_000);
    counts.transactions = 0;
    await runtime.advance(20_000);
    expect(counts.transactions / 20).toBeLessThanOrEqual(perSecond);
  });

  it('O6: publishes a delayed record within 400 ms of its time', async () => {
    const { runtime, table, producer, relay, commit, timeUntil } = await setUp();
    const running = relay({ producer: await producer() });
    for (const [index, pauseMs] of [3_000, 3_100, 3_200, 20].entries()) {
      await commit([{ topic: 'b', value: 'v', delayMs: 3_600_000 }]);
      await runtime.advance(pauseMs);
      expect(running.health().published).toBe(index);
      await db.exec(`UPDATE ${table}_v4_delayed SET due_at = now()`);
      expect(await timeUntil(() => running.health().published > index)).toBeLessThan(400);
    }
  });

  it('publishes within 300 ms, within 20 ms at ten commits a second, and at once what its own outbox adds', async () => {
    const { runtime, outbox, producer, relay, commit, timeUntil } = await setUp();
    const running = relay({ producer: await producer() });
    const latencies = async (
      pauseMs: number,
      write: (records: ProducerRecord[]) => Promise<void>,
    ): Promise<number[]> => {
      const samples: number[] = [];
      for (let round = 0; round < 9; round++) {
        await runtime.advance(pauseMs * (0.5 + runtime.random()));
        const { published } = running.health();
        await write(backlogOf(1, () => 0));
        samples.push(await timeUntil(() => running.health().published > published));
      }
      return samples.sort((a, b) => a - b);
    };
    expect((await latencies(5_000, commit)).at(-1)).toBeLessThan(300);
    expect((await latencies(100, commit))[4]).toBeLessThan(20);
    expect((await latencies(5_000, (records) => db.transaction((tx) => outbox.add(tx, records)))).at(-1)).toBeLessThan(
      20,
    );
  });

  it('keeps a given pollIntervalMs', async () => {
    const { runtime, counts, producer, relay } = await setUp();
    relay({ producer: await producer(), pollIntervalMs: 50 });
    await runtime.advance(3_000);
    counts.transactions = 0;
    await runtime.advance(2_000);
    expect(counts.transactions).toBeGreaterThanOrEqual(40);
    expect(counts.transactions).toBeLessThan(45);
  });
});
