import { EventEmitter, once } from 'node:events';
import type { Call, Client, Consumer, ConsumerMessage, Publish, SqlClient } from '@sendonce/client';
import { type LeaseStore, memoryStore } from '@sendonce/consumer-dedup';
import type { ServiceDatabase } from './database.ts';
import type { Publishing } from './events.ts';
import type { ServicePlan } from './plan.ts';
import type { Provider } from './provider.ts';
import type { PathWorld } from './world.ts';

export interface GroupOptions {
  readonly plan: ServicePlan;
  readonly topic: string;
  readonly database: ServiceDatabase;
  /** Publishes the events that follow from a message. */
  publishFor?(world: PathWorld, message: ConsumerMessage, context: Publishing): Promise<void>;
  /** The other branch of the `Promise.all` in which a handler fails. It runs when the message is tried again. */
  readonly slowBranch?: ((world: PathWorld, message: ConsumerMessage, sendonce: Client) => Promise<void>) | undefined;
  /** Charges each message first. */
  readonly provider?: Provider | undefined;
}

interface Context {
  readonly client?: SqlClient;
  readonly publish: Publish;
}

/** A group's two retry topics, as the client names them, and its dead-letter topic. */
export function failureTopicsOf(groupId: string): readonly [string, string, string] {
  return [`${groupId}.retry-1`, `${groupId}.retry-2`, `${groupId}.dlq`];
}

/** A consumer group that writes a row for each message. Each member chooses anew between single messages, shared transactions, concurrency and batches. */
export class Group {
  readonly #world: PathWorld;
  readonly #options: GroupOptions;
  /** `Date.now` follows virtual time. */
  readonly #leases: LeaseStore = memoryStore({ clock: () => Date.now() });
  /** Emits each handled value. A slow branch waits for this, because one more timer would change a seed's whole schedule. */
  readonly #runs = new EventEmitter().setMaxListeners(0);

  constructor(world: PathWorld, options: GroupOptions) {
    this.#world = world;
    this.#options = options;
  }

  readonly join = (client: Client, nth: number): Promise<Consumer> => {
    const { runtime, rng, coverage } = this.#world;
    const { plan, topic, database, provider } = this.#options;
    const groupId = database.schema;
    const picked = rng.pick(['single', provider ? 'single' : 'batches', 'concurrent']);
    const style = picked === 'single' && plan.mode !== 'leases' && nth % 2 === 0 ? 'shared' : picked;
    coverage.add(`instances: ${style}`);
    if (style === 'concurrent' && plan.mode === 'offsets') coverage.add('instances: concurrent, with stored offsets');
    const options = {
      groupId,
      groupProtocol: plan.groupProtocol,
      topics: [topic],
      ...(style === 'batches'
        ? {
            handleBatch: (messages: readonly ConsumerMessage[], context: Context) =>
              this.#handle(client, messages, context, true),
          }
        : {
            handle: async (message: ConsumerMessage, context: Context & { readonly call: Call }) => {
              await provider?.charge(String(message.value), context.call, client);
              await this.#handle(client, [message], context, false);
            },
          }),
      ...(style === 'concurrent' && { concurrency: 3 }),
      ...(style === 'shared' && { messagesPerTransaction: 5 }),
      retryDelaysMs: [200, 1_000],
      deadLetterTopic: failureTopicsOf(groupId)[2],
      runtime: runtime.fork(`${groupId} ${nth}`),
    };
    // The deduplicator waits in real time: never for a lease, and without limit for PGlite's one connection.
    const dedup = {
      storeTimeoutMs: 600_000,
      leaseMs: 600_000,
      hooks: { onOutcome: ({ status }: { readonly status: string }) => coverage.add(`${groupId}: ${status}`) },
    };
    if (plan.mode === 'leases')
      return client.consume({ ...options, dedup: { ...dedup, store: this.#leases, onInProgress: 'report' } });
    // Stored offsets are the client's default.
    const offsets = plan.mode === 'keys' && { commitOffsets: false };
    return client.consume({ ...options, dedup: { ...dedup, ...offsets, waitMs: 600_000 } });
  };

  async #handle(
    sendonce: Client,
    messages: readonly ConsumerMessage[],
    context: Context,
    isBatch: boolean,
  ): Promise<void> {
    const { rng, runtime, coverage } = this.#world;
    const { plan, topic, database, publishFor, slowBranch } = this.#options;
    this.#world.activeAtMs = runtime.monotonicMs();
    for (const { value } of messages) this.#runs.emit(String(value));
    // A lease store may repeat a handler, whose own write must then be idempotent. Its events are published again.
    const isLeased = context.client === undefined;
    const condition = isLeased ? `WHERE $1 NOT IN (TABLE ${database.schema}.effects)` : '';
    const write = async (client: SqlClient): Promise<void> => {
      for (const message of messages) {
        const options = { ...(isBatch && { message }), ...(isLeased && { transaction: client }) };
        await publishFor?.(this.#world, message, { client, publish: (events) => context.publish(events, options) });
        await client.query(`INSERT INTO ${database.schema}.effects SELECT $1::text ${condition}`, [
          String(message.value),
        ]);
      }
    };
    await (context.client === undefined ? database.reliableTransaction(write) : write(context.client));
    const readFrom = messages[0]!.topic;
    if (readFrom !== topic) coverage.add('handler calls in retry topics');
    const mayFail = readFrom !== failureTopicsOf(database.schema)[1];
    if (mayFail && messages.some(() => rng.chance(plan.failureChance)))
      await Promise.all([
        Promise.reject(new Error('A dependency is down.')),
        slowBranch &&
          once(this.#runs, String(messages[0]!.value)).then(() => slowBranch(this.#world, messages[0]!, sendonce)),
      ]);
  }
}
