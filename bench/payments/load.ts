import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import type { Meter } from './meter.ts';
import { type Order, orderOf } from './order.ts';
import type { Figures } from './report.ts';
import type { Service } from './service.ts';

/** Without `perSecond`, callers order as fast as they can, for at least `ms` and at least `events` times. */
export interface Turn {
  readonly ms: number;
  readonly events?: number;
  readonly perSecond?: number;
}

/** From the first order to the last invoice. */
export interface TurnFigures extends Figures {
  /** From each order's commit to its invoice's commit, by Postgres's commit timestamps. */
  readonly latenciesMs: readonly number[];
}

const callers = 8;
const accounts = 10_000;
const drainMaxMs = 30_000;

/** Orders from a service, and waits for the invoices. */
export class Load {
  readonly #observer: pg.Client;
  readonly #meter: Meter;
  readonly #lines: number;
  #ordered = 0;
  #booked = 0;

  constructor(observer: pg.Client, meter: Meter, lines: number) {
    this.#observer = observer;
    this.#meter = meter;
    this.#lines = lines;
  }

  readonly book = async (client: pg.ClientBase, { id, total }: Order): Promise<void> => {
    await client.query('INSERT INTO invoices VALUES ($1, $2)', [id, total]);
    this.#booked++;
  };

  /** @throws if an order has no invoice, or two. */
  async measure(service: Service, { ms, events = 0, perSecond }: Turn): Promise<TurnFigures> {
    await this.#observer.query('TRUNCATE orders, invoices');
    this.#ordered = this.#booked = 0;
    const costs = await this.#meter.measure(async () => {
      const startMs = performance.now();
      await (perSecond === undefined
        ? this.#saturate(service, startMs + ms, events)
        : this.#pace(service, startMs + ms, perSecond));
      const drainEndMs = performance.now() + drainMaxMs;
      // The counter costs Postgres nothing, but runs ahead of the last commits.
      while (this.#booked < this.#ordered || (await this.#invoices()) < this.#ordered) {
        if (performance.now() > drainEndMs) throw new Error('Some orders have no invoice.');
        await sleep(2);
      }
    });
    const { rows } = await this.#observer.query<{ id: string; ms: number }>(`
      SELECT id, 1000 * extract(epoch FROM pg_xact_commit_timestamp(invoices.xmin) - pg_xact_commit_timestamp(orders.xmin))::float AS ms
      FROM orders JOIN invoices USING (id)`);
    if (rows.length !== this.#ordered || new Set(rows.map(({ id }) => id)).size !== rows.length)
      throw new Error(`${this.#ordered} orders have ${rows.length} invoices.`);
    return { ...costs, events: rows.length, latenciesMs: perSecond === undefined ? [] : rows.map((row) => row.ms) };
  }

  #order(service: Service): Promise<void> {
    return service.accept(orderOf(randomUUID(), `account-${this.#ordered++ % accounts}`, this.#lines));
  }

  async #saturate(service: Service, endMs: number, events: number): Promise<void> {
    const call = async (): Promise<void> => {
      while (performance.now() < endMs || this.#ordered < events) await this.#order(service);
    };
    await Promise.all(Array.from({ length: callers }, call));
  }

  async #pace(service: Service, endMs: number, perSecond: number): Promise<void> {
    const orders: Promise<void>[] = [];
    for (let dueMs = performance.now(); dueMs < endMs; dueMs += 1_000 / perSecond) {
      if (dueMs > performance.now()) await sleep(dueMs - performance.now());
      orders.push(this.#order(service));
    }
    await Promise.all(orders);
  }

  async #invoices(): Promise<number> {
    return Number((await this.#observer.query('SELECT count(*) FROM invoices')).rows[0].count);
  }
}
