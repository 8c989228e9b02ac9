import { randomUUID } from 'node:crypto';
import { type Client, type ClientOptions, createClient } from '@sendonce/client';
import { createProducer } from '@sendonce/producer-core';
import type { PostgresService } from '@sendonce/test-services/databases';
import { createMemoryCluster, type MemoryCluster, type MemoryClusterOptions } from '@sendonce/transport-memory';
import { Pool } from 'pg';
import { onTestFinished } from 'vitest';
import { logger, sendonce } from './command.testkit.ts';

export const hourMs = 3_600_000;
export const patiently = { timeout: 60_000 };
const ordersIn = (kafka: MemoryCluster) => kafka.records('orders');
export type Stored = ReturnType<typeof ordersIn>[number];

export function connect(url: string): Pool {
  const pool = new Pool({ connectionString: url });
  onTestFinished(() => pool.end());
  return pool;
}

export async function listeningCluster(topics: MemoryClusterOptions['topics'] = { orders: {} }) {
  const kafka = createMemoryCluster({ topics });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  return { kafka, brokers: address.brokers };
}

/** Copies records as MirrorMaker does: with their partition, headers and timestamp. */
export async function copy(records: readonly Stored[], to: MemoryCluster, topic = 'orders'): Promise<void> {
  await using producer = await createProducer({ transport: to.transport(), logger });
  await Promise.all(
    records.map(({ partition, key, value, headers, timestamp }) =>
      producer.send({ topic, partition, key, value, headers, timestamp }),
    ),
  );
}

/** Returns events of the topic `orders`. The record key of the value `a1` is `a`. */
export const orders = (values: string) =>
  values.split(' ').map((value) => ({ topic: 'orders', key: value[0]!, value }));

export async function send(client: Client, values: string): Promise<void> {
  await client.publish(orders(values));
  await client.relay!.flush();
}

/** Gives a test its own schema and cluster. */
export async function setUp({ url }: Pick<PostgresService, 'url'>, topics?: MemoryClusterOptions['topics']) {
  const schema = `kept_${randomUUID().slice(0, 8)}`;
  const pool = connect(url);
  const { kafka, brokers } = await listeningCluster(topics);
  const [outbox, sent] = [`${schema}.sendonce_outbox`, `${schema}.sendonce_outbox_v5_sent`];
  const warnings: string[] = [];

  async function start(options: ClientOptions<Pool, undefined> = {}): Promise<Client> {
    // The producer warns of the many clients that these tests start, so only the relay's warnings count.
    const warn = (message: string): void => void (message.includes('outbox relay') && warnings.push(message));
    const defaults = { kafka, schema, outbox: { keepSentMs: hourMs }, logger: { ...logger, warn } };
    const client: Client = await createClient({ ...defaults, ...options, postgres: options.postgres ?? pool });
    onTestFinished(() => client.close({ timeoutMs: 1_000 }));
    return client;
  }
  const run = (args: string) =>
    sendonce(`${args.trim()} --schema ${schema}`, { DATABASE_URL: url, KAFKA_BROKERS: brokers.join() });
  async function verify(args = '') {
    const { code, out, err } = await run(`outbox verify --json ${args}`);
    if (out === '') throw new Error(err);
    return { code, ...JSON.parse(out) };
  }
  /** Leaves the topic `orders` without the records that have these values. */
  async function lose(values: string): Promise<void> {
    const left = ordersIn(kafka).filter(({ value }) => !values.split(' ').includes(String(value)));
    kafka.deleteTopic('orders');
    kafka.createTopic('orders', topics?.orders);
    await copy(left, kafka);
  }
  /** Starts a service, sends the events, and stops the service. */
  async function sendOnce(values: string, options?: ClientOptions<Pool, undefined>): Promise<void> {
    await using client = await start(options);
    await send(client, values);
  }
  async function valuesIn(table: string): Promise<string> {
    const { rows } = await pool.query(`SELECT value FROM ${table} WHERE id > 0 ORDER BY id`);
    return rows.map(({ value }) => value).join(' ');
  }
  return { schema, outbox, sent, pool, kafka, warnings, start, run, verify, lose, sendOnce, valuesIn };
}
