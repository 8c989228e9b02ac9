import { type Client, type Consumer, createClient, SendonceError } from '@sendonce/client';
import type { ProducerRecord } from '@sendonce/producer-core';
import type { ServiceDatabase } from './database.ts';
import { quiet, sleep, type World } from './world.ts';

export interface ServiceOptions {
  readonly database: ServiceDatabase;
  readonly instances: number;
  /** The topic of its events. Without one, it runs no relay. */
  readonly publishesTo?: string;
  /** Whether its producers have an `idempotencyKey` function, which reads the record key. */
  readonly hasKeyFunction?: boolean;
  /** Starts the consumer of the service's nth instance. */
  consume?(client: Client, nth: number): Promise<Consumer>;
}

interface Instance {
  readonly client: Client;
  readonly consumer: Consumer | undefined;
}

/** The instances of one service. Each is a client, with its own producer and relay. */
export class Service {
  readonly database: ServiceDatabase;
  readonly #world: World;
  readonly #options: ServiceOptions;
  readonly #instances: Instance[] = [];
  #starts = 0;

  constructor(world: World, options: ServiceOptions) {
    this.database = options.database;
    this.#world = world;
    this.#options = options;
  }

  /** Starts the instances that are missing. */
  async start(): Promise<void> {
    while (this.#instances.length < this.#options.instances) await this.#startInstance();
  }

  /** Waits for one during a deployment. */
  async anyClient(): Promise<Client> {
    while (this.#instances.length === 0) await sleep(this.#world, 100);
    return this.#world.rng.pick(this.#instances).client;
  }

  async restartInstance(): Promise<void> {
    this.#world.coverage.add(`${this.database.schema}: deployments`);
    await this.#instances.shift()!.client.close();
    await this.start();
  }

  /** Stops an instance without waiting for its handlers, which is as near to a crash as one process gets. */
  async killInstance(note: (client: Client) => void): Promise<void> {
    const { client, consumer } = this.#instances.shift()!;
    note(client);
    await consumer?.close({ timeoutMs: 0 });
    await client.close();
    await this.start();
  }

  /** What an operator does after a failover, without stored offsets. */
  async rewind(partitions: number): Promise<void> {
    await this.close();
    await this.#startInstance();
    const consumer = this.#instances[0]!.consumer!;
    while (consumer.health().partitions.length < partitions) await sleep(this.#world, 100);
    for (const { topic, partition } of consumer.health().partitions)
      await consumer.seek({ topic, partition, to: 'earliest' });
    await this.start();
  }

  async close(): Promise<void> {
    await Promise.all(this.#instances.splice(0).map(({ client }) => client.close()));
  }

  async #startInstance(): Promise<void> {
    const { cluster, runtime } = this.#world;
    const { database, publishesTo, hasKeyFunction, consume } = this.#options;
    const { schema } = database;
    const nth = this.#starts++;
    // Many messages share a record key, so a move to a retry topic that ran this would lose some.
    const keyOf = ({ topic, key }: ProducerRecord): string | undefined =>
      topic === publishesTo ? undefined : String(key);
    const client: Client | null = await createClient({
      kafka: cluster,
      postgres: database,
      migrate: nth === 0,
      schema,
      producer: {
        idempotencyKey: hasKeyFunction ? keyOf : undefined,
        runtime: runtime.fork(`${schema} producer ${nth}`),
      },
      relay: publishesTo !== undefined && { pollIntervalMs: 400, runtime: runtime.fork(`${schema} relay ${nth}`) },
      logger: quiet,
    }).catch((error: unknown) => {
      if (error instanceof SendonceError && error.code === 'POSTGRES_UNAVAILABLE') return null;
      throw error;
    });
    // As a supervisor would.
    if (client === null) return this.#startInstance();
    this.#instances.push({ client, consumer: await consume?.(client, nth) });
  }
}
