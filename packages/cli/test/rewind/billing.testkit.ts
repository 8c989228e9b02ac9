/** A service with its own topics, group and database. Version 1 of its handler has a bug, and version 2 is the fixed one. */
import { randomUUID } from 'node:crypto';
import { type Client, createClient } from '@sendonce/client';
import { withAdmin } from '@sendonce/test-services';
import type { Redis } from 'ioredis';
import { expect, onTestFinished } from 'vitest';
import { hourMs, patiently, type Servers } from '../advice/shop.testkit.ts';
import { createDatabase, logger, sendonce } from '../command.testkit.ts';

export type Billing = Awaited<ReturnType<typeof openBilling>>;

/** Any other field is an option of `consume`. */
export interface VersionOptions extends Record<string, unknown> {
  readonly before?: (id: number, topic: string) => unknown;
  readonly redis?: Redis;
}

export const longAgo = { timestamp: Date.now() - 3 * hourMs };

export const failing =
  (ids: readonly unknown[], error: Error = new Error('A bug.')) =>
  (id: number) => {
    if (ids.includes(id)) throw error;
  };

/** `sdk` replaces this checkout's `createClient`. */
export async function openBilling(
  { kafka, postgres }: Pick<Servers, 'kafka' | 'postgres'>,
  { sdk = { createClient } } = {},
) {
  const suffix = randomUUID().replaceAll('-', '');
  const [orders, group, deadLetterTopic] = [`${suffix}-orders`, `${suffix}-billing`, `${suffix}-billing.dlq`];
  const { url, pool } = await createDatabase(postgres, `billing_${suffix}`);
  const environment = { KAFKA_BROKERS: kafka.bootstrap.join(), DATABASE_URL: url };
  const rowsOf = async (sql: string, values: unknown[] = []) => (await pool.query(sql, values)).rows;
  const onKeys = (sql: string) =>
    pool.query([0, 1, 2].map((n) => sql.replace('KEYS', `sendonce.sendonce_dedup_keys_${n}`)).join(';'));
  async function connect(options: object) {
    const client = await sdk.createClient({ kafka: { brokers: kafka.bootstrap }, logger, ...options });
    onTestFinished(() => client.close({ timeoutMs: 2_000 }));
    return client as unknown as Client;
  }
  const sender = await connect({});
  await sender.ensureTopics({ [orders]: { partitions: 2 }, [deadLetterTopic]: { partitions: 1 } });
  await pool.query('CREATE TABLE effects (at serial, version int, id int)');
  const recordKeys: string[] = [];

  const billing = {
    ...{ orders, group, deadLetterTopic, environment, pool, onKeys },
    /** Sends new orders, and returns their IDs. */
    async place(count: number, fields: { key?: string; partition?: number; timestamp?: number } = {}) {
      const ids = Array.from({ length: count }, () => recordKeys.push(fields.key ?? `order-${recordKeys.length}`));
      const recordOf = (id: number) => ({
        key: recordKeys[id - 1]!,
        value: `${id}`,
        headers: { 'idempotency-key': `placed-${id}` },
      });
      await Promise.all(
        ids.map((id) => sender.producer.send({ topic: orders, partition: 0, ...recordOf(id), ...fields })),
      );
      return ids;
    },
    byRecordKey: (ids: number[]) => Object.groupBy(ids, (id) => recordKeys[id - 1]!),
    async start(version: number, { before, redis, ...options }: VersionOptions = {}) {
      const client = await connect(redis ? { redis } : { postgres: pool, relay: false });
      await client.consume({
        groupId: group,
        topics: [orders],
        async handle({ value, topic }, context) {
          await before?.(Number(value), topic);
          await (redis ? pool : context.client).query('INSERT INTO effects (version, id) VALUES ($1, $2)', [
            version,
            Number(value),
          ]);
        },
        ...(options as object),
      });
      return client;
    },
    /** Runs a version until it has caught up, and returns the orders that it has handled, in their order. */
    async drain(version: number, options: VersionOptions = {}): Promise<number[]> {
      const client = await billing.start(version, options);
      await client.idle({ timeoutMs: patiently.timeout });
      await client.close();
      return billing.ran(version);
    },
    ran: async (version: number): Promise<number[]> =>
      (await rowsOf('SELECT id FROM effects WHERE version = $1 ORDER BY at', [version])).map(({ id }) => id),
    /** Lets two hours pass for the idempotency keys that are stored so far. */
    age: () => onKeys(`UPDATE KEYS SET processed_at = processed_at - interval '2 hours'`),
    /** Handles two orders before the bug, and returns five that were handled with it. */
    async history(options: VersionOptions = {}) {
      await billing.place(2, longAgo);
      await billing.drain(1, options);
      await billing.age();
      const ids = await billing.place(5);
      await billing.drain(1, options);
      return ids;
    },
    async state() {
      const [offsets] = await withAdmin(kafka.bootstrap, (admin) =>
        admin.fetchOffsets({ groupId: group, topics: [orders] }),
      );
      const keys = (await rowsOf('SELECT FROM sendonce.sendonce_dedup_keys')).length;
      return { keys, commits: offsets!.partitions.sort((a, b) => a.partition - b.partition) };
    },
    rewind: (flags = '') => sendonce(`rewind ${group} --since 1h ${flags}`.trim(), environment),
    /** Previews, and returns a function that runs the printed command. */
    async prepare(flags = '--again') {
      const { out, err } = await billing.rewind(flags);
      expect(out, err).toContain('npx sendonce');
      const printed = /npx sendonce (.*)/.exec(out)![1]!.replaceAll("'", '');
      return (more = '', interrupt?: AbortSignal) => sendonce(`${printed} ${more}`.trim(), environment, interrupt);
    },
    repair: async (flags?: string) => (await billing.prepare(flags))(),
    /** Stops the command inside Postgres, at its `DELETE` or its `COMMIT`, until `open` is called. */
    async gate(at: 'DELETE' | 'COMMIT') {
      const holder = await pool.connect();
      onTestFinished(() => holder.release(true));
      await holder.query(`SELECT pg_advisory_lock(1); CREATE FUNCTION gate() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN NULL; END'`);
      await onKeys(
        `CREATE CONSTRAINT TRIGGER gate AFTER DELETE ON KEYS ${at === 'COMMIT' ? 'INITIALLY DEFERRED' : ''} FOR EACH ROW EXECUTE FUNCTION gate()`,
      );
      const waiting = `FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'`;
      return {
        reached: ({ count = 1, forSeconds = 0 } = {}) =>
          expect
            .poll(() => rowsOf(`SELECT ${waiting} AND query_start < now() - interval '${forSeconds} s'`), patiently)
            .toHaveLength(count),
        cut: () => rowsOf(`SELECT pg_terminate_backend(pid) ${waiting}`),
        open: () => holder.query('SELECT pg_advisory_unlock(1)'),
      };
    },
  };
  return billing;
}
