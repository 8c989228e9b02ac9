import {
  type Call,
  type CallContext,
  type Client,
  type Consumer,
  type ConsumerMessage,
  NotYetError,
  type Publish,
  type SqlClient,
} from '@sendonce/client';
import { type LeaseStore, memoryStore } from '@sendonce/consumer-dedup';
import type { ServiceDatabase } from '../database.ts';
import { failureTopicsOf } from '../group.ts';
import { sleep } from '../world.ts';
import { type Bank, rateLimit } from './bank.ts';
import type { PayoutsWorld } from './plan.ts';

export const groupId = 'payer';
export const deadLetterTopic = failureTopicsOf(groupId)[2];
const timeoutMs = 1_500;

interface Context {
  readonly client?: SqlClient;
  readonly call: Call;
  readonly publish: Publish;
}

/** The group that pays each order and books it, or gives it up and refunds it. Its handlers make the mistakes that people make. */
export class Payer {
  readonly #world: PayoutsWorld;
  readonly #database: ServiceDatabase;
  readonly #bank: Bank;
  /** `Date.now` follows virtual time. */
  readonly #leases: LeaseStore = memoryStore({ clock: () => Date.now() });
  /** The order of each refund that was made through a call, by its call key. */
  readonly #refunds = new Map<string, string>();

  constructor(world: PayoutsWorld, database: ServiceDatabase, bank: Bank) {
    this.#world = world;
    this.#database = database;
    this.#bank = bank;
  }

  /** Returns the orders of the bookings, or of the refunds. */
  async effects(kind: 'booked' | 'refunded'): Promise<string[]> {
    const rows = (await this.#database.effects()).map((effect) => effect.split(' '));
    const written = rows.flatMap(([order, what]) => (what === kind ? order! : []));
    return kind === 'booked' ? written : [...written, ...this.#refunds.values()];
  }

  readonly join = (client: Client, nth: number): Promise<Consumer> => {
    const { plan, rng, runtime, coverage } = this.#world;
    // The deduplicator waits in real time: never for a lease, and without limit for PGlite's one connection.
    const dedup = { storeTimeoutMs: 600_000, leaseMs: 600_000 };
    const options = {
      groupId,
      topics: ['orders'],
      concurrency: rng.pick([1, 4]),
      deadLetterTopic,
      ...(plan.failures === 'attempts' && { attempts: 3 }),
      ...(plan.failures === 'retry topics' && { retryDelaysMs: [200, 1_000] }),
      ...(plan.failures === 'held keys' && { holdKeys: true }),
      runtime: runtime.fork(`${groupId} ${nth}`),
      handle: (message: ConsumerMessage, context: Context) => this.#pay(message, context),
      onGiveUp: async (message: ConsumerMessage, context: Context & { error: unknown; earlierCalls(): unknown[] }) => {
        if (plan.hook === 'careful' && context.earlierCalls().length > 0) {
          coverage.add('payer: left to a person');
          throw context.error;
        }
        await this.#refund(String(message.value), context);
      },
    };
    return plan.store === 'leases'
      ? client.consume({ ...options, dedup: { ...dedup, store: this.#leases, onInProgress: 'report' } })
      : client.consume({ ...options, dedup: { ...dedup, waitMs: 600_000 } });
  };

  async #pay({ key, value }: ConsumerMessage, context: Context): Promise<void> {
    const { plan, rng, coverage } = this.#world;
    const order = String(value);
    const delayMs = this.#bank.opensInMs;
    if (plan.atNight === 'postpones' && delayMs > 0) {
      await context.publish({ topic: 'orders', key, value, delayMs });
      return coverage.add('payer: postpones');
    }
    if (plan.atNight === 'waits') this.#waitForMorning();
    const work = (request: CallContext): Promise<string> => {
      if (plan.atNight === 'waits inside the call') this.#waitForMorning();
      return this.#bank.pay(order, request);
    };
    await context.call('instant', work, { rateLimit, timeoutMs }).catch((error: { status?: number }) => {
      if (plan.fallsBack === 'after a 503' && error.status !== 503) throw error;
      coverage.add('payer: falls back');
      return context.call('standard', work, { rateLimit, timeoutMs });
    });
    if (rng.chance(0.25)) throw new Error('A dependency is down.');
    await this.#write(`${order} booked`, context);
  }

  #waitForMorning(): void {
    const delayMs = this.#bank.opensInMs;
    if (delayMs === 0) return;
    this.#world.coverage.add(`payer: ${this.#world.plan.atNight}`);
    throw new NotYetError('The bank is closed.', { delayMs });
  }

  /** Without a transaction, only a call is made once. Some refunds are calls with Postgres too. */
  async #refund(order: string, context: Context): Promise<void> {
    const world = this.#world;
    if (context.client !== undefined && /[02468]$/.test(order)) {
      await this.#write(`${order} refunded`, context);
      return world.coverage.add('payer: refunds in its transaction');
    }
    await context.call('refund', async ({ idempotencyKey }) => {
      this.#refunds.set(idempotencyKey, order);
      // The customer mends the account at once, so that any further run of the handler would pay.
      this.#bank.closedAccounts.delete(order);
      await sleep(world, world.rng.int(0, 800));
      const retriable = world.rng.chance(0.5);
      if (world.rng.chance(0.4)) throw Object.assign(new Error('The response was lost.'), { retriable });
    });
    world.coverage.add('payer: refunds through a call');
  }

  async #write(effect: string, { client }: Context): Promise<void> {
    const table = `${this.#database.schema}.effects`;
    if (client !== undefined) await client.query(`INSERT INTO ${table} VALUES ($1)`, [effect]);
    else {
      // A lease store may repeat a handler, whose own write must then be idempotent.
      const insert = `INSERT INTO ${table} SELECT $1::text WHERE $1 NOT IN (TABLE ${table})`;
      await this.#database.reliableTransaction(async (own) => void (await own.query(insert, [effect])));
    }
  }
}
