import { setTimeout as sleep } from 'node:timers/promises';
import { createOutbox } from '@sendonce/outbox';
import { createProducer, type LogEntry, type Producer } from '@sendonce/producer-core';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import type pg from 'pg';

export interface Services {
  readonly pool: pg.Pool;
  readonly brokers: readonly string[];
  readonly topic: string;
  readonly keys: number;
}

/** One way to move rows to Kafka. Every one waits for all in-sync replicas, and sends the same key, value and idempotency key. */
export interface Subject {
  readonly name: string;
  /** Replaces its table by one with a backlog of `rows`. */
  prepare(rows: number): Promise<void>;
  add(client: pg.PoolClient, key: string): Promise<unknown>;
  /** Resolves to the function that stops it. */
  start(onAcknowledged: (records: number) => void): Promise<() => Promise<void>>;
}

const value = JSON.stringify({ amountMinor: 2_000, currency: 'EUR', note: 'x'.repeat(150) });
/** Every run has a new producer on purpose. */
const quiet = ({ level, code, message }: LogEntry): void => {
  if (level === 'warn' && code !== 'SENDONCE_PRODUCER_CHURN') console.error(message);
};

function sendonceProducer({ brokers }: Services, onAcknowledged: (records: number) => void): Promise<Producer> {
  return createProducer({
    transport: createKafkaTransport({ brokers }),
    logger: quiet,
    hooks: {
      onBatchSettled: ({ recordCount }, { deliveryStatus }) =>
        void (deliveryStatus === 'stored' && onAcknowledged(recordCount)),
    },
  });
}

export function sendonce(
  services: Services,
  keepSentMs?: number,
): Subject & { addMany(client: pg.PoolClient, records: number): Promise<void> } {
  const { pool, topic, keys } = services;
  const outbox = createOutbox({ pool, table: 'sendonce.outbox', keepSentMs });
  // As in another instance, whose `add` does not wake the relay.
  const writer = createOutbox({ pool, table: 'sendonce.outbox' });
  return {
    name: '@sendonce/outbox',
    async prepare(rows) {
      await pool.query('DROP SCHEMA IF EXISTS sendonce CASCADE; CREATE SCHEMA sendonce');
      await outbox.ensureSchema();
      // With their final ids, which spares the time of the trigger.
      await pool.query(
        `INSERT INTO sendonce.outbox (id, topic, key, value)
        SELECT nextval('sendonce.outbox_commit_seq'), $1, (n % ${keys})::text::bytea, $2 FROM generate_series(1, ${rows}) n`,
        [topic, Buffer.from(value)],
      );
      await pool.query('VACUUM ANALYZE sendonce.outbox');
    },
    add: (client, key) => writer.add(client, { topic, key, value }),
    addMany: (client, length) =>
      writer.add(
        client,
        Array.from({ length }, (_, n) => ({ topic, key: String(n), value })),
      ),
    async start(onAcknowledged) {
      const producer = await sendonceProducer(services, onAcknowledged);
      const relay = outbox.startRelay({ producer, logger: quiet });
      return () => relay.close().then(() => producer.close());
    },
  };
}

/** The upper bound: our producer without a lease, per-key order or handling of failures. */
export function bareLoop(services: Services): Subject {
  const { pool, topic, keys } = services;
  return {
    name: 'bare select-and-delete loop',
    async prepare(rows) {
      await pool.query(`DROP TABLE IF EXISTS bare;
        CREATE TABLE bare (id bigserial PRIMARY KEY, event uuid DEFAULT gen_random_uuid(), key text, value text)`);
      await pool.query(`INSERT INTO bare (key, value) SELECT n % ${keys}, $1 FROM generate_series(1, ${rows}) n`, [
        value,
      ]);
      await pool.query('VACUUM ANALYZE bare');
    },
    add: (client, key) => client.query('INSERT INTO bare (key, value) VALUES ($1, $2)', [key, value]),
    async start(onAcknowledged) {
      const producer = await sendonceProducer(services, onAcknowledged);
      let isStopped = false;
      const run = async (): Promise<void> => {
        while (!isStopped) {
          const { rows } = await pool.query('SELECT id, event, key, value FROM bare ORDER BY id LIMIT 2000');
          if (rows.length === 0) {
            await sleep(10);
            continue;
          }
          await producer.sendBatch(
            rows.map((row) => ({ topic, key: row.key, value: row.value, headers: { 'idempotency-key': row.event } })),
          );
          await pool.query('DELETE FROM bare WHERE id = ANY ($1)', [rows.map(({ id }) => id)]);
        }
      };
      const running = run();
      return async () => {
        isStopped = true;
        await running;
        await producer.close();
      };
    },
  };
}
