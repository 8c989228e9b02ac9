import type { QueryOptions, Transaction } from '@electric-sql/pglite';
import {
  type Client,
  type Consumer,
  type ConsumerMessage,
  createClient,
  type HandlerContext,
  UnprocessableError,
} from '@sendonce/client';
import type { ConsumerEvent } from '@sendonce/consumer';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { SimulatedProcess } from '../../simulated-process.ts';
import { quiet } from '../world.ts';
import type { Disruption } from './audit.ts';
import { callDependency } from './dependency.ts';
import { deadLetterTopic, groupId, type HoldingWorld, type LiveOrder, noteDisruption, topic } from './world.ts';

const never = new Promise<never>(() => {});

/** A member of the ledger's group, in a process that can be killed or frozen at any moment. */
export class Member {
  readonly isRolledBack: boolean;
  readonly #holdsKeys: boolean;
  readonly #world: HoldingWorld;
  readonly #nth: number;
  readonly #process: SimulatedProcess;
  readonly #killed = Promise.withResolvers<void>();
  readonly #transports: ProtocolTransport[] = [];
  readonly #rollback: Disruption | null;
  /** The orders of an outage whose handlers have ended in the open transaction. PGlite has only one at a time. */
  readonly #uncommitted: LiveOrder[] = [];
  #client: Client | null = null;
  #consumer: Consumer | null = null;

  constructor(world: HoldingWorld, nth: number, isRolledBack: boolean) {
    this.isRolledBack = isRolledBack;
    this.#holdsKeys = !isRolledBack || world.earlier !== null;
    this.#world = world;
    this.#nth = nth;
    this.#process = new SimulatedProcess(world.runtime.fork(`member ${nth}`));
    this.#rollback = this.#holdsKeys ? null : noteDisruption(world, 'rollback', Number.POSITIVE_INFINITY);
  }

  get isKilled(): boolean {
    return this.#process.isKilled;
  }

  /** The positions of the messages that `health()` shows as waiting. */
  get waiting(): { readonly partition: number; readonly offset: number }[] {
    return (this.#consumer?.health().partitions ?? []).flatMap(({ partition, waitingKeys = [] }) =>
      waitingKeys.map(({ offset }) => ({ partition, offset: Number(offset) })),
    );
  }

  /** The lags that `health()` knows. */
  get lags(): { readonly partition: number; readonly lag: number }[] {
    return (this.#consumer?.health().partitions ?? []).flatMap(({ partition, lag }) =>
      lag === null ? [] : { partition, lag },
    );
  }

  async start(): Promise<void> {
    await Promise.race([this.#start(), this.#killed.promise]);
  }

  async close(): Promise<void> {
    await Promise.race([this.#client?.close(), this.#killed.promise]);
    this.#noteEnd();
  }

  kill(): void {
    if (this.isKilled) return;
    noteDisruption(this.#world, 'crash');
    this.#world.provider?.noteKill(this);
    this.#process.kill();
    this.#killed.resolve();
    for (const transport of this.#transports) void transport.close();
    this.#noteEnd();
  }

  /** The group may expel the member meanwhile, which it learns only a moment after it goes on. */
  freeze(ms: number): void {
    noteDisruption(this.#world, 'crash', ms + 3_000);
    this.#world.provider?.noteKill(this);
    this.#process.freeze(ms);
  }

  #noteEnd(): void {
    if (this.#rollback !== null) this.#rollback.toMs = Math.min(this.#rollback.toMs, this.#world.runtime.wallClockMs());
  }

  async #start(): Promise<void> {
    const { plan, cluster, database, rng, coverage, earlier } = this.#world;
    const { runtime } = this.#process;
    const create = (this.isRolledBack ? earlier?.createClient : null) ?? createClient;
    const transport = (): ProtocolTransport => {
      this.#transports.push(cluster.transport());
      return this.#process.wrapProtocol(this.#transports.at(-1)!);
    };
    while (this.#client === null) {
      this.#client = await create({
        kafka: { transport },
        postgres: this.#connect(),
        migrate: this.#nth === 0,
        schema: database.schema,
        producer: { runtime },
        relay: false,
        logger: quiet,
      }).catch((error: { code?: string }) => (error.code === 'POSTGRES_UNAVAILABLE' ? null : Promise.reject(error)));
    }
    const concurrency = this.#world.outage?.concurrency ?? rng.pick([1, 3]);
    coverage.add(`members ${this.#holdsKeys ? 'with' : 'without'} holdKeys, concurrency ${concurrency}`);
    this.#consumer = await this.#client.consume({
      groupId,
      topics: [topic],
      groupProtocol: plan.groupProtocol,
      ...(plan.groupProtocol === 'classic' && { sessionTimeoutMs: 4_000, heartbeatIntervalMs: 1_000 }),
      concurrency,
      ...(this.#holdsKeys && { holdKeys: true }),
      ...(plan.hasDeadLetterTopic && { deadLetterTopic }),
      ...(plan.hasDeadLetterTopic && !this.#holdsKeys && { attempts: 1_000_000 }),
      runtime,
      hooks: { onEvent: (event) => this.#observe(event) },
      // The deduplicator waits in real time, and without limit for PGlite's one connection.
      dedup: { storeTimeoutMs: 600_000, waitMs: 600_000 },
      handle: (message, context) => this.#handle(message, context),
    });
  }

  async #handle({ value }: ConsumerMessage, { call, client }: HandlerContext): Promise<void> {
    const { orders, provider, database, runtime, coverage } = this.#world;
    const order = orders.get(String(value));
    if (order === undefined) throw new Error('The sender has not had its response yet.');
    const { name, course, isFixed } = order;
    if (this.isKilled) return never;
    order.attempts++;
    if (course === 'invalid') throw new UnprocessableError('The order is invalid.');
    if (course === 'fatal' && !isFixed) {
      coverage.add('orders that killed their process');
      this.kill();
      return never;
    }
    if (course === 'dependent') await callDependency(this.#world, order, call);
    else await provider?.charge(name, call, this);
    await client.query(
      `WITH effect AS (INSERT INTO ${database.schema}.effects VALUES ($1))
      INSERT INTO ${database.schema}.notes (note) VALUES ($2)`,
      [name, JSON.stringify({ order: name, kind: 'effect', atMs: runtime.wallClockMs() })],
    );
    if (course === 'dependent') this.#uncommitted.push(order);
    else if (course === 'flaky' ? order.attempts <= 2 : course !== 'good' && !isFixed)
      throw new Error('A dependency is down.');
  }

  #observe(event: ConsumerEvent): void {
    const { orders, drops, runtime, coverage, database } = this.#world;
    if (event.type === 'partitions-revoked' && Date.now() - database.brokenAtMs < 100)
      noteDisruption(this.#world, 'crash');
    if (event.type === 'store-behind') coverage.add('rewinds');
    const isCrash = 'error' in event && (event.error as { code?: string } | undefined)?.code === 'HANDLER_CRASHED';
    if (isCrash) coverage.add('orders that were blamed for crashes');
    if (event.type !== 'message-skipped' && event.type !== 'message-parked') return;
    const order = [...orders.values()].find(
      ({ partition, offset }) => partition === event.partition && offset === Number(event.offset),
    )!;
    // From now on the order would succeed, so that only the skip keeps it from running behind its successors.
    if (!isCrash) order.isFixed = true;
    if (event.type === 'message-skipped') drops.push({ order: order.name, kind: 'skip', atMs: runtime.wallClockMs() });
  }

  /** The database as this process sees it. A kill rolls back its open transaction. */
  #connect(): Pick<HoldingWorld['database'], 'transaction' | 'exec' | 'query'> {
    const { database } = this.#world;
    const ended = this.#killed.promise.then(() => Promise.reject(new Error('The process was killed.')));
    ended.catch(() => {});
    const whenRunning = (): Promise<void> => new Promise((resolve) => this.#process.deliver(resolve));
    const send = <T>(request: () => Promise<T>): Promise<T> => whenRunning().then(request).finally(whenRunning);
    return {
      transaction: (work: (transaction: Transaction) => Promise<unknown>) =>
        send(async () => {
          let orders: LiveOrder[] = [];
          const result = await database.transaction((transaction) =>
            Promise.race([ended, work(transaction)]).finally(() => {
              orders = this.#uncommitted.splice(0);
            }),
          );
          for (const order of orders) this.#world.outage!.finished.add(order);
          return result;
        }),
      exec: (sql: string, options?: QueryOptions) => send(() => database.exec(sql, options)),
      query: (sql: string, parameters?: unknown[], options?: QueryOptions) =>
        send(() => database.query(sql, parameters, options)),
    };
  }
}
