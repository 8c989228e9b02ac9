import {
  type Consumer,
  type ConsumerEvent,
  type ConsumerMessage,
  type ConsumerOptions,
  createConsumer,
} from '@sendonce/consumer';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { offsetCommit } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { betweenTransactions, type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { untilWith } from '@sendonce/test-services/until';
import { createMemoryCluster } from '@sendonce/transport-memory';
import pg from 'pg';
import { afterAll, beforeAll, onTestFinished } from 'vitest';
import { changedTransport } from '../src/testkit/changed-transport.testkit.ts';
import { applyPayment, createApplied } from './crash-consumer.ts';

export type Claim = Parameters<typeof applyPayment>[1];
export type Options = Partial<ConsumerOptions<Claim, Claim>>;

export let service: PostgresService;
export let pool: pg.Pool;
let ledgers = 0;

/** Starts PostgreSQL for the tests of a file. */
export function usePostgres(): void {
  beforeAll(async () => {
    service = await startPostgres({ own: true });
    pool = new pg.Pool({ connectionString: service.url });
    // One test stops the server under idle connections.
    pool.on('error', () => {});
    await postgresStore({ pool }).ensureSchema();
    await pool.query(createApplied);
  }, 120_000);

  afterAll(async () => {
    await pool.end();
    await service.close();
  });
}

export const until = untilWith({ timeoutMs: 15_000, intervalMs: 5, failsOnError: true });

/** A topic of one partition in a cluster of its own, and the group `ledger`, which skips what it can't handle. */
export class Ledger {
  readonly topic = `payments-${++ledgers}`;
  readonly topicPartition = { topic: this.topic, partition: 0 };
  readonly cluster = createMemoryCluster({ brokers: 1, topics: { [this.topic]: {} } });
  readonly dedup = createDeduplicator({ store: postgresStore({ pool }), namespace: 'ledger', commitOffsets: true });
  readonly #events: ConsumerEvent[] = [];

  /** The value `k/1` has the record key `k`. */
  async send(...values: string[]): Promise<void> {
    await using producer = await createProducer({ transport: this.cluster.transport() });
    for (const value of values)
      await producer.send({
        topic: this.topic,
        key: /^(\w+)\//.exec(value)?.[1] ?? null,
        value,
        headers: value === 'no key' ? {} : { 'idempotency-key': value },
      });
  }

  async consume(options: Options = {}) {
    const consumer = await createConsumer<Claim, Claim>({
      transport: this.cluster.transport(),
      groupId: 'ledger',
      topics: [this.topic],
      dedup: this.dedup,
      handle: options.handleBatch === undefined ? applyPayment : undefined,
      onFailure: () => ({ outcome: 'skipped' }),
      commitIntervalMs: 10,
      hooks: { onEvent: (event) => void this.#events.push(event) },
      logger: { info: () => {}, warn: () => {} },
      ...options,
    });
    onTestFinished(() => consumer.close());
    return consumer;
  }

  /** Lets a consumer work to the log's end. Resolves with its health there. */
  async work(options: Options = {}) {
    await using consumer = await this.consume(options);
    await this.reachEnd(consumer);
    return consumer.health();
  }

  async reachEnd(consumer: Consumer): Promise<void> {
    const end = String(this.cluster.partition(this.topic, 0).logEndOffset);
    await until(() => consumer.health().partitions[0]?.offset === end);
  }

  /** As a process that dies: Kafka takes its first `commits`, and no others. */
  dyingTransport(commits: number) {
    const own = this.cluster.transport();
    let left = commits;
    return changedTransport(own, {
      request: (brokerId, api, body, options) => {
        const isLost = api.key === offsetCommit.key && left-- <= 0;
        return own.request(brokerId, api, isLost ? { ...body, memberId: 'dead' } : body, options);
      },
    });
  }

  /** As `kafka-consumer-groups --reset-offsets` does. */
  async reset(committedOffset: bigint): Promise<void> {
    const transport = this.cluster.transport();
    await transport.connect();
    const topics = [{ name: this.topic, partitions: [{ partitionIndex: 0, committedOffset }] }];
    const { leader } = this.cluster.partition(this.topic, 0);
    await transport.request(
      leader,
      offsetCommit,
      { groupId: 'ledger', topics },
      { timeoutMs: 5_000, connection: 'reset', versions: { min: 2, max: 9 } },
    );
    await transport.close();
  }

  /** Resolves with what puts the database back to how it is now. */
  async backUp(): Promise<() => Promise<unknown>> {
    const { rows } = await pool.query("SELECT tablename AS name FROM pg_tables WHERE schemaname = 'public'");
    const backup = `"${this.topic}"`;
    const forEach = (sql: (name: string) => string) =>
      pool.query([betweenTransactions('^(applied|sendonce_)'), ...rows.map(({ name }) => sql(name))].join(';'));
    await pool.query(`CREATE SCHEMA ${backup}`);
    await forEach((name) => `CREATE TABLE ${backup}.${name} AS TABLE ${name}`);
    return () => forEach((name) => `DELETE FROM ${name}; INSERT INTO ${name} TABLE ${backup}.${name}`);
  }

  get committed(): number | null {
    return this.cluster.committedOffset('ledger', this.topic, 0);
  }

  async stored(): Promise<bigint | undefined> {
    return (await this.dedup.offsets([this.topic]))[0]?.nextOffset;
  }

  async applied(): Promise<string[]> {
    const { rows } = await pool.query('SELECT payment FROM applied WHERE topic = $1 ORDER BY 1', [this.topic]);
    return rows.map(({ payment }) => payment);
  }

  eventsOf(type: ConsumerEvent['type']): ConsumerEvent[] {
    return this.#events.filter((event) => event.type === type);
  }
}

export async function handleBatch(messages: readonly ConsumerMessage[], claim: Claim): Promise<void> {
  for (const message of messages) await applyPayment(message, claim);
}

export const ways: [string, Options][] = [
  ['handle', {}],
  ['handleBatch', { handleBatch }],
];
