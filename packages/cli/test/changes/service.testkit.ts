/**
 * A shop and its billing service, on which the tests follow the reference page "Changing a running service".
 *
 * The shop publishes orders in waves. In a wave, each record key gets a repeat of its previous order, a new order, and an order that fails
 * once if the group has a retry topic. Billing runs two instances, each with its own clients and connections.
 *
 * Lag comes from gates and not from time: a partition is paused while `isHeld` selects it. By default the gate holds the retry topics, so
 * that retries wait through every deploy, until `drain`. `deploy` also closes the gate on everything before it starts or stops an instance,
 * and publishes a wave. So each rebalance meets a backlog, and old and new instances both handle a part of it.
 */

import { randomUUID } from 'node:crypto';
import {
  type Call,
  type Client,
  type ClientOptions,
  createClient,
  type OutgoingEvent,
  type Publish,
  type SqlClient,
} from '@sendonce/client';
import type { Consumer, ConsumerEvent, ConsumerMessage, TopicPartition } from '@sendonce/consumer';
import { type KafkaCluster, startKafka } from '@sendonce/test-services';
import { type PostgresService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { untilWith } from '@sendonce/test-services/until';
import { Redis } from 'ioredis';
import { Pool } from 'pg';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { createDatabase, sendonce } from '../command.testkit.ts';
import { type Count, countOf, type Effect, type Order, sumOf } from './count.testkit.ts';

export type Message = ConsumerMessage<Order> & { readonly decodedValue?: Order };
export type Context = { readonly client: SqlClient; readonly call: Call; readonly publish: Publish };
/** The options of `consume` that differ from the usual ones, with those of its client as `client`. */
export type Job = { readonly client?: Partial<ClientOptions>; readonly [option: string]: unknown };
type Gate = (place: TopicPartition & { readonly groupId: string }) => boolean;
interface Member {
  readonly client: Client;
  readonly consumer: Consumer;
  readonly topics: readonly string[];
}

export const until = untilWith({ timeoutMs: 90_000, intervalMs: 50 });
export const retries: Gate = ({ topic }) => topic.includes('.retry-');
/** With three partitions, each of the three instances that run during a deploy gets one. Each partition has one of these record keys. */
const recordKeys = ['a', 'd', 'f'];
const partitions = recordKeys.length;

let kafka: KafkaCluster;
let postgres: PostgresService;

export function useServers(): void {
  beforeAll(async () => {
    const config = {
      'group.consumer.heartbeat.interval.ms': 100,
      'group.consumer.min.heartbeat.interval.ms': 100,
      'group.consumer.assignment.interval.ms': 0,
    };
    [kafka, postgres] = await Promise.all([startKafka({ config }), startPostgres({ own: true })]);
  });
  afterAll(() => Promise.all([kafka.stop(), postgres.close()]));
}

export async function openRedis(): Promise<Redis> {
  const server = await startRedis();
  const redis = new Redis(server.url);
  onTestFinished(async () => void (await redis.quit().finally(() => server.close())));
  return redis;
}

export class Service {
  readonly #id = `t${randomUUID().slice(0, 8)}`;
  readonly brokers = [...kafka.bootstrap];
  readonly orders = this.name('orders');
  readonly billing = this.name('billing');
  readonly deadLetters = this.name('dlq');
  readonly placed: Order[] = [];
  readonly warnings: { code: string; message: string }[] = [];
  /** The provider's ledger, which has one charge for each call key. */
  readonly charges = new Map<string, Effect>();
  database!: { url: string; pool: Pool };
  shop!: Client;
  /** The shop's current release, which turns an order into its events. */
  eventsOf: (order: Order) => OutgoingEvent | OutgoingEvent[] = (order) => this.event(order);
  /** The orders that the next wave repeats. */
  repeats: Order[] = [];
  /** The time in the orders' values. A test moves it past its cut-over. */
  now = 0;
  /** Whether late orders fail in their original topic. */
  isFailing = true;
  #instances: Member[][] = [];
  #isHeld = retries;

  static async open(): Promise<Service> {
    const service = new Service();
    service.database = await service.newDatabase('production');
    await service.database.pool.query('CREATE TABLE effects (position serial, job text, id int)');
    service.shop = await service.newClient();
    await service.newTopic('orders');
    await service.shop.ensureTopics({ [service.deadLetters]: { partitions: 1 } });
    return service;
  }

  name(suffix: string): string {
    return `${this.#id}-${suffix}`;
  }

  async newTopic(suffix: string): Promise<string> {
    await this.shop.ensureTopics({ [this.name(suffix)]: { partitions } });
    return this.name(suffix);
  }

  newDatabase(suffix: string, server = postgres): Promise<Service['database']> {
    return createDatabase(server, `${this.#id}_${suffix}`);
  }

  async newClient(options: Partial<ClientOptions> = {}): Promise<Client> {
    const pool = new Pool({ connectionString: this.database.url, max: 4, idleTimeoutMillis: 1_000 });
    const client = await createClient({
      kafka: { brokers: this.brokers },
      postgres: pool,
      logger: ({ code, message }) => void (code && this.warnings.push({ code, message })),
      ...options,
    });
    onTestFinished(() => client.close({ timeoutMs: 2_000 }).then(() => pool.end()));
    return client as Client;
  }

  event(order: Order, topic = this.orders): OutgoingEvent {
    const value = { type: 'placed', ...order };
    return { topic, key: order.key, value, idempotencyKey: `placed-${order.id}` };
  }

  /** Records one new order for each record key, without publishing it. */
  newOrders(isLate = false): Order[] {
    const orders = recordKeys.map((key, index) => ({ id: this.placed.length + index, key, at: this.now, isLate }));
    this.placed.push(...orders);
    return orders;
  }

  async wave(): Promise<void> {
    const fresh = this.newOrders();
    await this.shop.publish([...this.repeats, ...fresh, ...this.newOrders(true)].flatMap(this.eventsOf));
    this.repeats = fresh;
    await this.shop.relay?.flush();
  }

  /** Schedules an order for each record key. They wait until `releaseDelayed`. */
  async schedule(): Promise<Order[]> {
    const orders = this.newOrders(true);
    await this.shop.publish(orders.map((order) => ({ ...this.event(order), delayMs: 3_600_000 })));
    return orders;
  }

  async releaseDelayed(pool = this.database.pool, sender = this.shop): Promise<void> {
    await pool.query('UPDATE sendonce.sendonce_outbox_v4_delayed SET due_at = now()');
    await until(async () => expect((await pool.query('TABLE sendonce.sendonce_outbox_v4_delayed')).rows).toEqual([]));
    await sender.relay!.flush();
  }

  async restartShop(options: Partial<ClientOptions> = {}): Promise<void> {
    await this.shop.close();
    this.shop = await this.newClient(options);
    await this.shop.relay?.flush();
  }

  /** Charges the order for each job, fails once if the order is to be late, and then writes each job's row. */
  async work(jobs: readonly string[], message: Message, { client, call }: Context): Promise<void> {
    const { id } = message.value;
    for (const job of jobs) await this.charge(job, id, call);
    this.failOnce(message);
    for (const job of jobs) await this.write(job, id, client);
  }

  async charge(job: string, id: number, call: Call): Promise<void> {
    await call(job, ({ idempotencyKey }) => {
      this.charges.set(idempotencyKey, { job, id });
      return { id };
    });
  }

  failOnce({ value, topic, sourceTopic }: Message): void {
    if (this.isFailing && value.isLate && topic === sourceTopic) throw new Error('The order needs a retry.');
  }

  async write(job: string, id: number, client: SqlClient = this.database.pool): Promise<void> {
    await client.query('INSERT INTO effects (job, id) VALUES ($1, $2)', [job, id]);
  }

  /** Starts two instances, and lets them handle a wave. */
  async start(...release: Job[]): Promise<void> {
    await this.startInstance(...release);
    await this.startInstance(...release);
    await this.wave();
    await this.settle();
  }

  /** Replaces the instances one by one, while orders arrive. */
  async deploy(...release: Job[]): Promise<void> {
    for (const _ of [1, 2]) {
      await this.#withBacklog(() => this.startInstance(...release));
      await this.#withBacklog(() => this.stop(1));
    }
  }

  async startInstance(...release: Job[]): Promise<void> {
    const members: Member[] = [];
    this.#instances.push(members);
    for (const { client: clientOptions, ...job } of release.length === 0 ? [{} as Job] : release) {
      const client = await this.newClient({ relay: false, ...clientOptions });
      let consumer: Consumer | undefined;
      const options = {
        groupId: this.billing,
        topics: [this.orders],
        decode: (bytes: Buffer) => JSON.parse(String(bytes)),
        deadLetterTopic: this.deadLetters,
        retryDelaysMs: [1],
        heartbeatIntervalMs: 100,
        commitIntervalMs: 20,
        fetchMaxWaitMs: 100,
        handle: (message: Message, context: Context) => this.work(['invoice'], message, context),
        hooks: {
          onEvent: ({ type }: ConsumerEvent) => type === 'partitions-assigned' && consumer && this.#applyGate(consumer),
        },
        ...job,
      };
      consumer = await client.consume(options as never);
      this.#applyGate(consumer);
      const topics = [
        ...options.topics,
        ...(options.retryDelaysMs || job.onFailure ? [`${options.groupId}.retry-1`] : []),
      ];
      members.push({ client, consumer, topics });
    }
  }

  /** Stops the oldest instances. */
  async stop(count = this.#instances.length): Promise<void> {
    const members = this.#instances.splice(0, count).flat();
    await Promise.all(members.map(({ client }) => client.close()));
  }

  reasons(): string[] {
    return this.#instances.flat().flatMap(({ client }) => client.health().reasons);
  }

  hold(isHeld: Gate): void {
    this.#isHeld = isHeld;
    for (const { consumer } of this.#instances.flat()) this.#applyGate(consumer);
  }

  /** Waits until every group has finished the partitions that the gate does not hold. */
  async settle(): Promise<void> {
    // The second round sees the retries and rewinds that the first has caused.
    for (const _ of [1, 2])
      for (const { consumer } of this.#instances.flat())
        await until(async () => {
          const open = (await consumer.lag()).filter((each) => !this.#isHeld({ ...each, groupId: consumer.groupId }));
          expect(open.filter(({ lag }) => lag !== 0n)).toEqual([]);
        });
  }

  /** Opens the gate until all events are finished, retries included. */
  async drain(): Promise<void> {
    this.hold(() => false);
    await this.settle();
    this.hold(retries);
  }

  /** Runs a line of the manual that starts with `npx sendonce`, and returns what it has printed. */
  async command(line: string, exitCode = 0): Promise<string> {
    const args = line.trim().replace('npx sendonce ', '').replace('billing.dlq', this.deadLetters);
    const environment = { KAFKA_BROKERS: this.brokers.join(), DATABASE_URL: this.database.url };
    const { code, out, err } = await sendonce(args, environment);
    expect(code, err).toBe(exitCode);
    return out;
  }

  recordsIn(topic: string): ReturnType<KafkaCluster['readAll']> {
    return kafka.readAll(topic);
  }

  async deadLetterReasons(): Promise<string[]> {
    return (await kafka.readAll(this.deadLetters)).map(({ headers }) => String(headers['parked-error']));
  }

  /** Drains the service, compares each job's effects with the orders that should have had one, and adds up the counts. */
  async count(jobs = ['invoice'], wanted = this.placed): Promise<Count> {
    await this.drain();
    const { rows } = await this.database.pool.query('SELECT * FROM effects ORDER BY position');
    const of = (job: string, effects: Iterable<Effect>) => [...effects].filter((each) => each.job === job);
    return sumOf(jobs.map((job) => countOf(wanted, of(job, rows), of(job, this.charges.values()))));
  }

  async #withBacklog(change: () => Promise<void>): Promise<void> {
    const before = this.#isHeld;
    this.hold(() => true);
    await this.wave();
    await change();
    await this.#rebalanced();
    this.hold(before);
    await this.settle();
  }

  /** Waits until each group has spread every topic's partitions over the members that read it, and knows where they start. */
  async #rebalanced(): Promise<void> {
    await until(() => {
      const shares = this.#instances.flat().flatMap(({ consumer, topics }) =>
        topics.map((topic) => ({
          subscription: `${consumer.groupId} ${topic}`,
          size: consumer.health().partitions.filter((each) => each.topic === topic && each.offset !== null).length,
        })),
      );
      for (const [subscription, ofTopic] of Map.groupBy(shares, (each) => each.subscription)) {
        const sizes = ofTopic.map(({ size }) => size);
        expect(Math.max(...sizes) - Math.min(...sizes), subscription).toBeLessThanOrEqual(1);
        expect(
          sizes.reduce((sum, size) => sum + size),
          subscription,
        ).toBeGreaterThanOrEqual(partitions);
      }
    });
  }

  #applyGate(consumer: Consumer): void {
    for (const { topic, partition } of consumer.assignment) {
      const action = this.#isHeld({ topic, partition, groupId: consumer.groupId }) ? 'pause' : 'resume';
      consumer[action]([{ topic, partition }]);
    }
  }
}
