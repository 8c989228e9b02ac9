import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { createProducer, type Producer, type ProducerRecord } from '@sendonce/producer-core';
import type { KafkaCluster } from '@sendonce/test-services';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { bundledProgram } from '@sendonce/test-services/node-processes';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import type pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createOutbox } from '../src/index.ts';
import { eventually, inTransaction, newTable, numbers, openPool, quiet } from './setup.testkit.ts';

export const relaySteps = [
  'after the first lease',
  'before a lease',
  'during a lease',
  'before a read',
  'during a read',
  'after a read',
  'before a send',
  'during a send',
  'after an acknowledgement',
  'before a delete',
  'during a delete',
  'after a delete',
] as const;
export const writerSteps = ['before COMMIT', 'during COMMIT', 'after COMMIT'] as const;

export interface Crash {
  readonly step: (typeof relaySteps)[number] | (typeof writerSteps)[number];
  readonly signal: 'SIGKILL' | 'SIGSTOP';
  readonly via: 'Postgres' | 'PgBouncer';
}

export interface WorkerOrder extends Crash {
  readonly url: string;
  readonly brokers: readonly string[];
  readonly table: string;
  readonly leaseMs: number;
  /** What a writer adds; `null` for a relay. */
  readonly record: ProducerRecord | null;
}

const keys = numbers(10);
const leaseMs = 1_000;

export type Broker = Pick<KafkaCluster, 'bootstrap' | 'createTopic' | 'readAll' | 'stop'>;

/** Declares one test for each crash, all on one Postgres and one broker. */
export function testCrashes(startBroker: () => Promise<Broker>, crashes: readonly Crash[]): void {
  let postgres: PostgresService;
  let kafka: Broker;
  let urls: Record<Crash['via'], string>;
  let pool: pg.Pool;
  let producer: Producer;

  beforeAll(async () => {
    [postgres, kafka] = await Promise.all([startPostgres(), startBroker()]);
    urls = { Postgres: postgres.url, PgBouncer: await postgres.startPgBouncer() };
    pool = openPool(postgres.url);
    producer = await createProducer({ transport: createKafkaTransport({ brokers: kafka.bootstrap }), logger: quiet });
  });

  afterAll(async () => {
    await Promise.all([producer?.close(), pool?.end()]);
    await Promise.all([postgres?.close(), kafka?.stop()]);
  });

  it.each(crashes)('$signal $step, via $via: every record has one effect, in key order', async (crash) => {
    const table = newTable();
    const topic = table;
    const outbox = createOutbox({ pool, table });
    await Promise.all([outbox.ensureSchema(), kafka.createTopic({ topic, partitions: 3 })]);
    const commit = (values: readonly string[]): Promise<void> =>
      inTransaction(pool, (client) =>
        outbox.add(
          client,
          values.flatMap((value) => keys.map((key) => ({ topic, key, value }))),
        ),
      );
    const drained = (): Promise<void> => eventually(async () => expect((await outbox.stats()).backlog).toBe(0));
    const values = numbers(30);
    await commit(values.slice(0, 10));

    const isWriter = crash.step.includes('COMMIT');
    const record = isWriter ? { topic, key: keys[0]!, value: 'writer' } : null;
    const worker = await startWorker({
      ...crash,
      url: urls[crash.via],
      brokers: kafka.bootstrap,
      table,
      leaseMs,
      record,
    });
    await worker.failed;
    await using _successor = outbox.startRelay({ producer, leaseMs, logger: quiet });
    await commit(values.slice(10, 20));
    await drained();
    await commit(values.slice(20));
    worker.resume();
    await drained();
    expect(await worker.end()).toEqual(crash.signal === 'SIGKILL' ? [null, 'SIGKILL'] : [0, null]);
    await drained();

    const effects = await applyOnce(pool, kafka, topic);
    const ofWriter = effects.filter(({ value }) => value === 'writer');
    expect(ofWriter).toHaveLength(isWriter && !(crash.step === 'before COMMIT' && crash.signal === 'SIGKILL') ? 1 : 0);
    for (const key of keys) {
      expect(effects.filter((each) => each.key === key && each.value !== 'writer').map(({ value }) => value)).toEqual(
        values,
      );
    }
  });
}

async function startWorker(order: WorkerOrder) {
  const file = await bundledProgram(join(import.meta.dirname, 'crash-worker.ts'));
  const child = spawn(process.execPath, [file, JSON.stringify(order)], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  child.stdin.on('error', () => {});
  const exited = once(child, 'close');
  const reached = once(child.stdout, 'data');
  const failed = Promise.race([reached, exited]).then(([line]) => expect(String(line).trim()).toBe(order.step));
  return {
    failed,
    resume: () => void child.kill('SIGCONT'),
    end(): Promise<unknown[]> {
      child.stdin.end();
      // In case the worker had printed its line and not yet stopped when it was resumed.
      const resuming = setInterval(() => child.kill('SIGCONT'), 100);
      return exited.finally(() => clearInterval(resuming));
    },
  };
}

/** Passes the topic through the deduplicator, and returns what its handler stored. */
async function applyOnce(pool: pg.Pool, kafka: Broker, topic: string): Promise<{ key: string; value: string }[]> {
  const store = postgresStore({ pool });
  await store.ensureSchema();
  await pool.query(`CREATE TABLE ${topic}_effects (n serial, key text, value text)`);
  const dedup = createDeduplicator({ store, namespace: topic, logger: quiet });
  const records = await kafka.readAll(topic);
  for (const partition of [0, 1, 2]) {
    const messages = records.filter((each) => each.partition === partition);
    await dedup.processBatch(
      messages,
      async (fresh, { client }) => {
        const columns = [fresh.map(({ key }) => String(key)), fresh.map(({ value }) => String(value))];
        await client.query(
          `INSERT INTO ${topic}_effects (key, value) SELECT * FROM unnest($1::text[], $2::text[])`,
          columns,
        );
      },
      { at: { topic, partition } },
    );
  }
  await dedup.close();
  return (await pool.query(`SELECT key, value FROM ${topic}_effects ORDER BY n`)).rows;
}
