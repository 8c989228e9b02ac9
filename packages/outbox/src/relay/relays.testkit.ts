/** Relays with their real SQL, producer and cluster, on virtual time. A test can fail or hold each kind of a relay's requests to Postgres. */
import { PGlite } from '@electric-sql/pglite';
import { TransportError } from '@sendonce/foundation';
import { createProducer, type Producer, type ProducerOptions } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll } from 'vitest';
import type { OutboxRecord } from '../model/delay.ts';
import { clusterFrom } from '../model/home.ts';
import type { OutboxOptions, RelayOptions } from '../options.ts';
import { createOutbox, homeTableOf } from '../outbox.ts';

export const table = 'relayed';

const patterns = {
  read: /AS packed/,
  scan: /enable_sort/,
  move: /SKIP LOCKED/,
  settle: /pg_locks/,
  delete: /DELETE FROM \S+ WHERE id BETWEEN/,
  markFailed: /SET failed_at = clock/,
  lease: /SET holder = '/,
  release: /SET holder = NULL/,
  measure: /AS backlog/,
  flush: /AS first/,
  home: /AS is_copy/,
  any: /./,
};
type Kind = keyof typeof patterns;

/** One instance's way to Postgres. */
class Link {
  /** The transactions that Postgres reports as having taken IDs. PGlite has one session, so it cannot have any. */
  committers: string[] = [];
  readonly #requests: string[] = [];
  readonly #faults = new Set<{ readonly kind: Kind; readonly strike: () => Promise<void> }>();
  readonly #db: PGlite;
  readonly #nowMs: () => number;

  constructor(db: PGlite, nowMs: () => number) {
    this.#db = db;
    this.#nowMs = nowMs;
  }

  count(kind: Kind): number {
    return this.#requests.filter((sql) => patterns[kind].test(sql)).length;
  }

  /** Refuses these requests until the result is called. */
  fail(kind: Kind): () => void {
    return this.#add(kind, () => Promise.reject(new Error('Connection refused')));
  }

  /** Keeps these requests from Postgres until the result is called. */
  hold(kind: Kind): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    const remove = this.#add(kind, () => promise);
    return () => {
      remove();
      resolve();
    };
  }

  async exec(sql: string): Promise<unknown> {
    this.#requests.push(sql);
    for (const { kind, strike } of [...this.#faults]) if (patterns[kind].test(sql)) await strike();
    // The lease expires on virtual time too.
    const now = `to_timestamp(${this.#nowMs() / 1_000})`;
    const results = await this.#db.exec(sql.includes('expires_at') ? sql.replaceAll('clock_timestamp()', now) : sql);
    if (patterns.settle.test(sql)) results.at(-2)!.rows.push(...this.committers.map((xid) => ({ xid })));
    return results;
  }

  #add(kind: Kind, strike: () => Promise<void>): () => void {
    const fault = { kind, strike };
    this.#faults.add(fault);
    return () => void this.#faults.delete(fault);
  }
}

export interface InstanceOptions extends Partial<Omit<RelayOptions, 'producer'>> {
  readonly outbox?: OutboxOptions;
  readonly producer?: Partial<ProducerOptions>;
  /** Returns members that replace the producer's. */
  readonly wrap?: (producer: Producer) => Partial<Producer>;
}

/** Opens one database for a test file. The result empties it for a test. Topic `tiny` refuses a record of over 1,000 bytes. */
export function useRelays() {
  const db = new PGlite();
  const operator = createOutbox({ db, table });
  beforeAll(() => operator.ensureSchema());
  afterAll(() => db.close());

  return async function setUp() {
    await db.exec(`DELETE FROM ${table}; DELETE FROM ${table}_lease; DELETE FROM ${table}_v4_delayed; DELETE FROM ${table}_v6_home;
      ALTER SEQUENCE ${table}_commit_seq RESTART`);
    const runtime = createSimulatedRuntime({ seed: 1 });
    const topics = {
      orders: { partitions: 1 },
      wide: { partitions: 3 },
      tiny: { partitions: 1, maxMessageBytes: 1_000 },
    };
    const cluster = createMemoryCluster({ runtime, brokers: 1, topics, autoCreateTopics: false });
    // The relay that creates the home would take more steps, and so lose the race for the lease.
    const metadata = await runtime.runUntilSettled(cluster.transport().metadata([]));
    await homeTableOf(operator).create(clusterFrom(metadata));
    const column = async (sql: string) =>
      (await db.query<unknown[]>(sql, [], { rowMode: 'array' })).rows.map(([value]) => value);

    /** Prepares an instance of a service. Its relay polls every 100 ms by default, and takes its first step when time moves. */
    async function instance({
      outbox: outboxOptions,
      producer: producerOptions,
      wrap,
      ...options
    }: InstanceOptions = {}) {
      const kafka = { isCut: false };
      const transport = cluster.transport();
      for (const method of ['produce', 'metadata'] as const) {
        const call = transport[method].bind(transport) as (...args: unknown[]) => Promise<never>;
        const error = new TransportError('No route to host.', { sent: 'no', kind: 'unreachable' });
        Object.assign(transport, {
          [method]: (...args: unknown[]) => (kafka.isCut ? Promise.reject(error) : call(...args)),
        });
      }
      const quiet = { info() {}, warn() {} };
      const real = await runtime.runUntilSettled(
        createProducer({ transport, runtime, logger: quiet, compression: 'none', ...producerOptions }),
      );
      const replaced = wrap?.(real) ?? {};
      const producer = new Proxy(real, {
        get(_, name) {
          const member = Reflect.get(name in replaced ? replaced : real, name);
          return typeof member === 'function' ? member.bind(real) : member;
        },
      });
      const postgres = new Link(db, runtime.wallClockMs);
      const outbox = createOutbox({ db: postgres, table, ...outboxOptions });
      const logs: { readonly message: string; readonly code?: string | undefined }[] = [];
      const logger: RelayOptions['logger'] = (entry) => void logs.push(entry);
      const relayOptions = { producer, runtime, logger, pollIntervalMs: 100, ...options };
      const warnings = () => logs.flatMap(({ code }) => code ?? []);
      return { kafka, postgres, producer, outbox, relayOptions, logs, warnings };
    }

    return {
      db,
      runtime,
      cluster,
      /** An outbox without a relay, as that of another process. */
      operator,
      column,
      instance,
      async start(options?: InstanceOptions) {
        const prepared = await instance(options);
        return { ...prepared, relay: prepared.outbox.startRelay(prepared.relayOptions) };
      },
      /** Commits events. Text stands for an event of the record key `k` in `orders`. */
      add: (...events: (string | OutboxRecord)[]) =>
        db.transaction((tx) =>
          operator.add(
            tx,
            events.map((each) => (typeof each === 'string' ? { topic: 'orders', key: 'k', value: each } : each)),
          ),
        ),
      sent: (topic = 'orders') => cluster.records(topic).map(({ value }) => String(value).trim()),
      /** The values of the rows in the table. */
      rows: () => column(`SELECT trim(encode(value, 'escape')) FROM ${table} ORDER BY id`),
      holder: async () => (await column(`SELECT holder FROM ${table}_lease`))[0] ?? null,
      revision: async () => (await column(`SELECT revision::text FROM ${table}_lease`))[0],
    };
  };
}

/** An event that topic `tiny` refuses for good. */
export const tooLarge = (value: string): OutboxRecord => ({ topic: 'tiny', key: 'k', value: value.padEnd(1_500) });

export const numbers = (count: number): string[] => Array.from({ length: count }, (_, index) => String(index + 1));
