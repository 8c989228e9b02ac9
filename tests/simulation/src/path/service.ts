import type { Transaction } from '@electric-sql/pglite';
import { type Consumer, type ConsumerMessage, createConsumer, retryTopicsThenDeadLetter } from '@sendonce/consumer';
import { createDeduplicator, type DedupStore, memoryStore } from '@sendonce/consumer-dedup';
import { pgliteStore } from '@sendonce/consumer-dedup/postgres';
import type { AddOptions } from '@sendonce/outbox';
import type { Producer } from '@sendonce/producer-core';
import type { ServiceDatabase } from './database.ts';
import type { ServicePlan } from './plan.ts';
import { type PathWorld, quiet, sleep } from './world.ts';

export interface ServiceOptions {
  readonly plan: ServicePlan;
  readonly topic: string;
  readonly database: ServiceDatabase;
  readonly producer: Producer;
  /** Adds the records that follow from a message. */
  publish?(client: Transaction, message: ConsumerMessage, options: AddOptions): Promise<void>;
}

/** Its two retry topics, and its dead-letter topic. */
export function failureTopicsOf(topic: string): readonly [string, string, string] {
  return [`${topic}.retry-1`, `${topic}.retry-2`, `${topic}.dlq`];
}

interface Instance {
  readonly consumer: Consumer;
  close(): Promise<void>;
}

/** A consumer group that writes a row for each message. Each instance chooses anew between single messages, shared transactions, concurrency and batches. */
export class Service {
  readonly #world: PathWorld;
  readonly #options: ServiceOptions;
  readonly #store: DedupStore;
  readonly #instances: Instance[] = [];
  #starts = 0;

  private constructor(world: PathWorld, options: ServiceOptions, store: DedupStore) {
    this.#world = world;
    this.#options = options;
    this.#store = store;
  }

  static async start(world: PathWorld, options: ServiceOptions): Promise<Service> {
    const { plan, database } = options;
    const store =
      plan.mode === 'leases' ? memoryStore() : pgliteStore({ db: database, table: `${database.schema}.dedup` });
    if ('ensureSchema' in store) await store.ensureSchema();
    const service = new Service(world, options, store);
    for (let count = 0; count < plan.instances; count++) await service.#startInstance();
    return service;
  }

  async restartInstance(): Promise<void> {
    await this.#instances.shift()!.close();
    await this.#startInstance();
  }

  /** What an operator does after a failover, without stored offsets. */
  async rewind(): Promise<void> {
    const { topic } = this.#options;
    const topics = [topic, ...failureTopicsOf(topic).slice(0, 2)];
    await this.close();
    await this.#startInstance();
    const { consumer } = this.#instances[0]!;
    while (consumer.health().partitions.length < topics.length * this.#world.plan.partitions)
      await sleep(this.#world, 100);
    for (const { topic, partition } of consumer.health().partitions)
      await consumer.seek({ topic, partition, to: 'earliest' });
    for (let count = 1; count < this.#options.plan.instances; count++) await this.#startInstance();
  }

  async close(): Promise<void> {
    await Promise.all(this.#instances.splice(0).map((instance) => instance.close()));
  }

  async #startInstance(): Promise<void> {
    const { cluster, runtime, rng, coverage } = this.#world;
    const { plan, topic, database, producer } = this.#options;
    const [first, second, deadLetters] = failureTopicsOf(topic);
    const dedup = createDeduplicator({
      store: this.#store,
      namespace: database.schema,
      onMissingKey: 'use-position',
      commitOffsets: plan.mode === 'offsets',
      // The deduplicator waits in real time: never for a lease, and without limit for PGlite's one connection.
      ...(plan.mode === 'leases' ? { onInProgress: 'report' } : { waitMs: 600_000 }),
      storeTimeoutMs: 600_000,
      leaseMs: 600_000,
      hooks: { onOutcome: ({ status }) => coverage.add(`${database.schema}: ${status}`) },
      logger: quiet,
    });
    const picked = rng.pick(plan.mode === 'offsets' ? ['single', 'batches'] : ['single', 'batches', 'concurrent']);
    const style = picked === 'single' && plan.mode !== 'leases' && this.#starts % 2 === 0 ? 'shared' : picked;
    coverage.add(`instances: ${style}`);
    const consumer: Consumer = await createConsumer({
      transport: cluster.transport(),
      groupId: database.schema,
      groupProtocol: plan.groupProtocol,
      topics: [topic],
      dedup,
      ...(style === 'batches'
        ? {
            handleBatch: (messages: readonly ConsumerMessage[], context: object) =>
              this.#handle(messages, context, true),
          }
        : { handle: (message: ConsumerMessage, context: object) => this.#handle([message], context, false) }),
      ...(style === 'concurrent' && { concurrency: 3 }),
      ...(style === 'shared' && { messagesPerTransaction: 5 }),
      onFailure: retryTopicsThenDeadLetter({
        producer,
        delays: [
          { topic: first, afterMs: 200 },
          { topic: second, afterMs: 1_000 },
        ],
        topic: deadLetters,
      }),
      runtime: runtime.fork(`${database.schema} ${this.#starts++}`),
      logger: quiet,
    });
    this.#instances.push({ consumer, close: () => consumer.close().then(() => dedup.close()) });
  }

  async #handle(
    messages: readonly ConsumerMessage[],
    { client }: { readonly client?: Transaction },
    isBatch: boolean,
  ): Promise<void> {
    const { db, rng, runtime, coverage } = this.#world;
    const { plan, topic, database, publish } = this.#options;
    this.#world.activeAtMs = runtime.monotonicMs();
    // A lease store may repeat a handler, whose own write must then be idempotent. Its records are added again.
    const condition = client === undefined ? `WHERE $1 NOT IN (TABLE ${database.schema}.effects)` : '';
    const write = async (transaction: Transaction): Promise<void> => {
      for (const message of messages) {
        await transaction.query(`INSERT INTO ${database.schema}.effects SELECT $1::text ${condition}`, [
          String(message.value),
        ]);
        await publish?.(transaction, message, isBatch ? { message } : {});
      }
    };
    await (client === undefined ? db.transaction(write) : write(client));
    const readFrom = messages[0]!.topic;
    if (readFrom !== topic) coverage.add('handler calls in retry topics');
    const mayFail = readFrom !== failureTopicsOf(topic)[1];
    if (mayFail && messages.some(() => rng.chance(plan.failureChance))) throw new Error('A dependency is down.');
  }
}
