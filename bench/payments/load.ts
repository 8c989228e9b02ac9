import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { cpuSeconds } from '../kafka/broker-work.ts';
import type { Order, Service } from './service.ts';

/** Without `perSecond`, callers order as fast as they can. */
export interface Turn {
  readonly ms: number;
  readonly perSecond?: number;
}

export interface TurnFigures {
  readonly payments: number;
  /** From the first order to the last invoice. */
  readonly seconds: number;
  readonly nodeCpuSeconds: number;
  readonly postgresCpuSeconds: number;
  readonly rssMiB: number;
  /** From each order's commit to its invoice's commit, by Postgres's commit timestamps. */
  readonly latenciesMs: readonly number[];
}

const callers = 8;
const accounts = 10_000;
const drainMaxMs = 30_000;

/** Orders from a service, and waits for the invoices. */
export class Load {
  readonly #observer: pg.Client;
  #ordered = 0;
  #booked = 0;

  constructor(observer: pg.Client) {
    this.#observer = observer;
  }

  readonly book = async (client: pg.ClientBase, { id, total }: Order): Promise<void> => {
    await client.query('INSERT INTO invoices VALUES ($1, $2)', [id, total]);
    this.#booked++;
  };

  /** @throws if an order has no invoice, or two. */
  async measure(service: Service, { ms, perSecond }: Turn): Promise<TurnFigures> {
    await this.#observer.query('TRUNCATE orders, invoices');
    this.#ordered = this.#booked = 0;
    const postgresBefore = await this.#postgresCpuSeconds();
    const [nodeBefore, startMs] = [process.cpuUsage(), performance.now()];
    await (perSecond === undefined
      ? this.#saturate(service, startMs + ms)
      : this.#pace(service, startMs + ms, perSecond));
    // The counter costs Postgres nothing, but runs ahead of the last commits.
    while (this.#booked < this.#ordered || (await this.#invoices()) < this.#ordered) {
      if (performance.now() > startMs + ms + drainMaxMs) throw new Error('Some orders have no invoice.');
      await sleep(2);
    }
    const seconds = (performance.now() - startMs) / 1_000;
    const { user, system } = process.cpuUsage(nodeBefore);
    const postgresCpuSeconds = (await this.#postgresCpuSeconds()) - postgresBefore;
    const { rows } = await this.#observer.query<{ id: string; ms: number }>(`
      SELECT id, 1000 * extract(epoch FROM pg_xact_commit_timestamp(invoices.xmin) - pg_xact_commit_timestamp(orders.xmin))::float AS ms
      FROM orders JOIN invoices USING (id)`);
    if (rows.length !== this.#ordered || new Set(rows.map(({ id }) => id)).size !== rows.length)
      throw new Error(`${this.#ordered} orders have ${rows.length} invoices.`);
    return {
      payments: rows.length,
      seconds,
      nodeCpuSeconds: (user + system) / 1e6,
      postgresCpuSeconds,
      rssMiB: process.resourceUsage().maxRSS / 1024,
      latenciesMs: perSecond === undefined ? [] : rows.map((row) => row.ms),
    };
  }

  #order(service: Service): Promise<void> {
    return service.accept({ id: randomUUID(), account: `account-${this.#ordered++ % accounts}`, total: 2_000 });
  }

  async #saturate(service: Service, endMs: number): Promise<void> {
    const call = async (): Promise<void> => {
      while (performance.now() < endMs) await this.#order(service);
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

  /** Of the service's own connections, which its pool never closes. */
  async #postgresCpuSeconds(): Promise<number> {
    const { rows } = await this.#observer.query<{ pid: number }>(`
      SELECT pid FROM pg_stat_activity
      WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()`);
    return cpuSeconds(rows.map(({ pid }) => pid));
  }
}
