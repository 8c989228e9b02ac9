import { randomUUID } from 'node:crypto';
import { createProducer, type Producer, type ProducerOptions, type ProducerRecord } from '@sendonce/producer-core';
import { startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import { until } from '@sendonce/test-services/until';
import { createMemoryCluster, type MemoryCluster, type MemoryClusterOptions } from '@sendonce/transport-memory';
import pg from 'pg';
import { onTestFinished } from 'vitest';
import { createOutbox, type Outbox, type OutboxOptions, type OutboxRelay, type RelayOptions } from '../src/index.ts';

export const quiet = { info(): void {}, warn(): void {} };

export const eventually = until;

export function openPool(url: string, config: pg.PoolConfig = {}): pg.Pool {
  return new pg.Pool({ connectionString: url, ...config }).on('error', () => {});
}

export async function inTransaction<T>(pool: pg.Pool, work: (client: pg.PoolClient) => Promise<T>): Promise<T> {
  const client = await pool.connect();
  try {
    await client.query('BEGIN');
    const result = await work(client);
    await client.query('COMMIT');
    client.release();
    return result;
  } catch (error) {
    client.release(true);
    throw error;
  }
}

/** A client in a transaction, whose connection ends with the test. */
export async function begin(pool: pg.Pool, statement = 'BEGIN'): Promise<pg.PoolClient> {
  const client = await pool.connect();
  onTestFinished(() => client.release(true));
  await client.query(statement);
  return client;
}

/** Forwards to a Postgres until the test ends. Silenced connections stay open and carry nothing, like those to a vanished host. */
export async function startForwarder(target: string): Promise<{ readonly url: string; silenceConnections(): void }> {
  const { url, links, close } = await startTcpProxy(target);
  onTestFinished(close);
  return { url, silenceConnections: () => void links.map((link) => link.silence()) };
}

export function newTable(): string {
  return `outbox_${randomUUID().slice(0, 8)}`;
}

export interface Setup {
  readonly table: string;
  readonly outbox: Outbox;
  readonly cluster: MemoryCluster;
  /** The values that Kafka has acknowledged to any relay, in that order. */
  readonly sent: string[];
  commit(...records: ProducerRecord[]): Promise<void>;
  /** Inserts rows of the topic with the values 1 to `count`. `key` is SQL, in which `n` is the value. */
  fill(topic: string, count: number, key: string): Promise<void>;
  producer(options?: Partial<ProducerOptions>): Promise<Producer>;
  relay(options?: Partial<RelayOptions>): Promise<OutboxRelay>;
  /** Resolves when the table has that many rows. */
  backlog(rows: number): Promise<void>;
}

/** A new table, and an in-memory cluster with the topics `a` and `b`. Everything is closed after the test. */
export async function setUp(
  pool: pg.Pool,
  clusterOptions: MemoryClusterOptions = {},
  options: OutboxOptions = {},
): Promise<Setup> {
  const table = newTable();
  const outbox = createOutbox({ pool, table, ...options });
  await outbox.ensureSchema();
  const cluster = createMemoryCluster({ topics: { a: {}, b: {} }, autoCreateTopics: false, ...clusterOptions });
  const sent: string[] = [];
  const producer: Setup['producer'] = async (more) => {
    const onRecord = ({ value }: ProducerRecord) => ({
      onSettled: (error: Error | null) => void (error === null && sent.push(String(value))),
    });
    const created = await createProducer({
      transport: cluster.transport(),
      logger: quiet,
      hooks: { onRecord },
      ...more,
    });
    onTestFinished(() => created.close({ timeoutMs: 0 }));
    return created;
  };
  return {
    table,
    outbox,
    cluster,
    sent,
    producer,
    commit: (...records) => inTransaction(pool, (client) => outbox.add(client, records)),
    async fill(topic, count, key) {
      await pool.query(
        `INSERT INTO ${table} (topic, key, value) SELECT $1, (${key})::text::bytea, n::text::bytea FROM generate_series(1, ${count}) n`,
        [topic],
      );
    },
    async relay(more) {
      const relay = outbox.startRelay({ producer: more?.producer ?? (await producer()), logger: quiet, ...more });
      onTestFinished(() => relay.close({ timeoutMs: 1_000 }));
      return relay;
    },
    backlog: (rows) =>
      eventually(async () => {
        const { backlog } = await outbox.stats();
        if (backlog !== rows) throw new Error(`The backlog is ${backlog}, not ${rows}.`);
      }),
  };
}

export function numbers(count: number): string[] {
  return Array.from({ length: count }, (_, index) => String(index + 1));
}
