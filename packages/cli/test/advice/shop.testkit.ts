/**
 * A running system on which a test follows the manual's advice, and then counts the effects. Orders keep arriving through the outbox. The
 * group `billing` is the one in trouble, `audit` lags until the count, and `mail` keeps up and deduplicates in Redis.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ClientOptions, type ConsumeOptions, createClient, type OutgoingEvent } from '@sendonce/client';
import {
  defaultKafkaVersion,
  type KafkaCluster,
  type NewTopic,
  offsetsOf,
  startKafka,
  withAdmin,
} from '@sendonce/test-services';
import { type PostgresService, type RedisService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import type { Pool } from 'pg';
import { expect, onTestFinished } from 'vitest';
import { createDatabase, sendonce } from '../command.testkit.ts';

/** Kafka's number for a topic in requests about settings. */
const topicResource = 2;
export const patiently = { timeout: 120_000, interval: 200 };
export const hourMs = 3_600_000;
export const once = { lost: [], repeated: [] };
export const allOnce = { billing: once, audit: once, mail: once, charges: once };

export interface Servers {
  readonly kafka: KafkaCluster;
  readonly postgres: PostgresService;
  readonly redis: RedisService;
  stop(): Promise<unknown>;
}

export async function startServers(): Promise<Servers> {
  // Naming a version starts a cluster of our own even if KAFKA_BROKERS is set.
  const [kafka, postgres, redis] = await Promise.all([
    startKafka({
      version: defaultKafkaVersion,
      config: { 'log.retention.check.interval.ms': 500, 'log.initial.task.delay.ms': 0 },
    }),
    startPostgres({ own: true }),
    startRedis({ own: true }),
  ]);
  return { kafka, postgres, redis, stop: () => Promise.all([kafka.stop(), postgres.close(), redis.close()]) };
}

export interface ShopOptions {
  /** Settings of the topic `orders`. */
  readonly config?: NewTopic['config'];
  /** How far back the orders' timestamps lie, until the test calls `backdate`. */
  readonly ageMs?: number;
  /** Options of the client that publishes the orders. */
  readonly publisher?: ClientOptions<Pool, undefined>;
}

type GroupOptions = Partial<Pick<ConsumeOptions, 'holdKeys' | 'deadLetterTopic' | 'retryDelaysMs' | 'from'>> & {
  readonly dedup?: { namespace?: string; commitOffsets?: boolean; retentionMs?: number };
  readonly onFailure?: () => { readonly outcome: 'skipped' };
  readonly maxDecompressedBytes?: number;
  /** Runs first in the handler, and may throw. */
  readonly before?: (order: number, topic: string) => unknown;
};

export type Shop = Awaited<ReturnType<typeof openShop>>;

/** Makes a handler, which gets `before`, throw `error` for the orders that `place` has placed, until `fix` is called. */
export function bugIn(shop: Shop, error: Error = new Error('A bug.')) {
  const failing = new Set<number>();
  return {
    before(id: number): void {
      if (failing.has(id)) throw error;
    },
    place: (partition: number, fields: Partial<OutgoingEvent> = {}): Promise<number> =>
      shop.place(partition, (id) => {
        failing.add(id);
        return fields;
      }),
    fix: (): void => failing.clear(),
  };
}

export async function openShop({ kafka, postgres, redis }: Servers, options: ShopOptions = {}) {
  const { config = {}, publisher } = options;
  // Tests share the servers, so each has its own names.
  const suffix = randomUUID().slice(0, 8);
  const named = (text: string): string => text.replaceAll(/\b(orders|billing|audit|mail)\b/g, `$1-${suffix}`);
  const [orders, deadLetterTopic] = [named('orders'), named('billing.dlq')];
  const { url, pool } = await createDatabase(postgres, `shop_${suffix}`);
  pool.options.max = 30;
  pool.on('error', () => {});
  await pool.query('CREATE TABLE effects (name text, id integer)');
  await kafka.createTopic({ topic: orders, partitions: 2, config });
  await kafka.createTopic({ topic: deadLetterTopic });
  const environment = { KAFKA_BROKERS: kafka.bootstrap.join(), DATABASE_URL: url };
  const warnings: string[] = [];
  const common = {
    kafka: { brokers: kafka.bootstrap },
    logger: { info: () => {}, warn: (message: string) => void warnings.push(message) },
  };
  const running = new Set<{ idle(options: { timeoutMs: number }): Promise<void> }>();

  async function connect(options: ClientOptions<Pool, undefined> = {}) {
    const client = await createClient({ ...common, ...options, postgres: options.postgres ?? pool });
    onTestFinished(() => client.close({ timeoutMs: 2_000 }));
    return client;
  }

  const client = await connect({ outbox: { keepSentMs: 86_400_000 }, ...publisher });
  const placed: number[] = [];
  let nextId = 0;
  let ageMs = options.ageMs ?? 0;
  function backdate(byMs: number): void {
    ageMs = byMs;
  }
  const eventOf = (id: number) => ({
    ...{ topic: orders, partition: id % 2, key: `order-${id}`, value: String(id) },
    timestamp: Date.now() - ageMs,
  });
  /** Returns the ID of a new order in `partition`, which the caller sends. */
  function newOrder(partition: number): number {
    const id = 2 * nextId++ + partition;
    placed.push(id);
    return id;
  }
  async function place(partition: number, fields: (id: number) => Partial<OutgoingEvent> = () => ({})) {
    const id = newOrder(partition);
    await client.publish({ ...eventOf(id), ...fields(id) });
    return id;
  }
  const placeInEach = async (): Promise<number[]> => [await place(0), await place(1)];

  let isOpen = false;
  let traffic = Promise.resolve();
  function startTraffic(): void {
    isOpen = true;
    traffic = (async () => {
      while (isOpen) await placeInEach().then(() => sleep(200));
    })();
  }
  function stopTraffic(): Promise<void> {
    isOpen = false;
    return traffic;
  }
  startTraffic();
  onTestFinished(stopTraffic);

  /** The provider charges once for each call key. */
  const charges = new Map<string, number>();
  async function consume(name: 'billing' | 'audit', { before, ...options }: GroupOptions = {}) {
    const own = await connect({ relay: false });
    const consumer = await own.consume({
      groupId: named(name),
      topics: [orders],
      from: 'earliest',
      ...options,
      async handle({ value, topic }, { call, client: sql }) {
        const id = Number.parseInt(String(value), 10);
        await before?.(id, topic);
        if (name === 'billing') await call('charge', ({ idempotencyKey }) => void charges.set(idempotencyKey, id));
        await sql.query('INSERT INTO effects VALUES ($1, $2)', [name, id]);
      },
    });
    running.add(own);
    await consumer.ready();
    function stop(): Promise<void> {
      running.delete(own);
      return own.close({ timeoutMs: 10_000 });
    }
    return { consumer, stop };
  }

  const mails: number[] = [];
  async function startMail() {
    const connection = new Redis(redis.url).on('error', () => {});
    onTestFinished(() => connection.disconnect());
    const own = await createClient({ ...common, redis: connection });
    onTestFinished(() => own.close({ timeoutMs: 2_000 }));
    const handle = ({ value }: { value: unknown }): void => void mails.push(Number.parseInt(String(value), 10));
    const consumer = await own.consume({ groupId: named('mail'), topics: [orders], handle });
    running.add(own);
    function stop(): Promise<void> {
      running.delete(own);
      return own.close({ timeoutMs: 10_000 });
    }
    return { consumer, stop };
  }

  async function effectsOf(name: string): Promise<number[]> {
    if (name === 'mail') return mails;
    if (name === 'charges') return [...charges.values()];
    return (await pool.query('SELECT id FROM effects WHERE name = $1', [name])).rows.map(({ id }) => id);
  }

  /** Places an order in each partition, and waits until these groups have handled both. */
  async function untilCurrent(...names: string[]): Promise<void> {
    const last = await placeInEach();
    for (const name of names) await expect.poll(() => effectsOf(name), patiently).toEqual(expect.arrayContaining(last));
  }

  const [audit, mail] = await Promise.all([consume('audit'), startMail()]);
  await untilCurrent('audit', 'mail');
  audit.consumer.pause();

  /** Ends the traffic, lets every group catch up, and returns the orders that have not had exactly one effect. */
  async function count(): Promise<Record<keyof typeof allOnce, { lost: number[]; repeated: number[] }>> {
    await stopTraffic();
    audit.consumer.resume();
    for (const each of running) await each.idle({ timeoutMs: patiently.timeout });
    const of = async (name: string) => {
      const effects = Map.groupBy(await effectsOf(name), (id) => id);
      const repeated = placed.filter((id) => (effects.get(id)?.length ?? 0) > 1);
      return { lost: placed.filter((id) => !effects.has(id)), repeated };
    };
    return {
      billing: await of('billing'),
      audit: await of('audit'),
      mail: await of('mail'),
      charges: await of('charges'),
    };
  }

  /** Replaces the settings of `orders`, and waits until the broker has them. */
  const configure = (settings: Record<string, number>): Promise<void> =>
    withAdmin(kafka.bootstrap, async (admin) => {
      const topic = { type: topicResource, name: orders };
      const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }));
      await admin.alterConfigs({ validateOnly: false, resources: [{ ...topic, configEntries }] });
      const resources = [{ ...topic, configNames: Object.keys(settings) }];
      const stored = async () => {
        const described = await admin.describeConfigs({ includeSynonyms: false, resources });
        const entries = described.resources[0]!.configEntries;
        return Object.fromEntries(entries.map(({ configName, configValue }) => [configName, Number(configValue)]));
      };
      await expect.poll(stored, patiently).toEqual(settings);
    });

  /** Deletes the records of partition 0 before `offset`, or else all of them. */
  const purge = (topic: string, offset = -1n): Promise<void> =>
    withAdmin(kafka.bootstrap, async (admin) => {
      // KafkaJS needs the topic's metadata first.
      await offsetsOf(admin, topic);
      await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: String(offset) }] });
    });

  const run = (args: string) => sendonce(named(args), environment);
  return {
    ...{ orders, deadLetterTopic, named, environment, pool, warnings, client, placed, audit, mail },
    ...{ eventOf, newOrder, place, backdate, startTraffic, stopTraffic },
    ...{ connect, consume, startMail, run, configure, purge, effectsOf, untilCurrent, count },
  };
}
