import type pg from 'pg';
import { evenArrivals, pace, saturate } from './callers.ts';
import { latenciesOf, untilInvoiced } from './invoices.ts';
import type { Meter } from './meter.ts';
import { nthOrder, type Order } from './order.ts';
import type { Figures } from './report.ts';
import { insertInvoice, type Service } from './service.ts';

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

  readonly book = async (client: pg.ClientBase, order: Order): Promise<void> => {
    await insertInvoice(client, order);
    this.#booked++;
  };

  /** @throws if an order has no invoice, or two. */
  async measure(service: Service, { ms, events = 0, perSecond }: Turn): Promise<TurnFigures> {
    await this.#observer.query('TRUNCATE orders, invoices');
    this.#ordered = this.#booked = 0;
    const order = (): Promise<void> => service.accept(nthOrder(this.#ordered++, this.#lines));
    const costs = await this.#meter.measure(async () => {
      await (perSecond === undefined ? saturate(order, ms, events) : pace(order, evenArrivals(perSecond, ms)));
      await untilInvoiced(this.#observer, this.#ordered, () => this.#booked >= this.#ordered);
    });
    const latenciesMs = await latenciesOf(this.#observer, this.#ordered);
    return { ...costs, events: this.#ordered, latenciesMs: perSecond === undefined ? [] : latenciesMs };
  }
}
