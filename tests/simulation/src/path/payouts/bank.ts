import { type CallContext, UnprocessableError } from '@sendonce/client';
import { sleep, type World } from '../world.ts';

const dayMs = 9_000;
const nightMs = 12_000;
const pauseMs = 3_000;
/** What the bank accepts in any second. */
const mostPerSecond = 4;
/** What the service asks for. It leaves room for a request that is delayed after its turn. */
export const rateLimit = { provider: 'bank', perSecond: 3 };

/**
 * A bank that pays once for each call key. It limits its rate, and closes at night. Its gateway loses responses, replaces them with a 503,
 * and sometimes refuses a repeated request that the bank would have recognised.
 */
export class Bank {
  readonly violations: string[] = [];
  /** The orders whose accounts are closed, until their owners mend that. */
  readonly closedAccounts = new Set<string>();
  readonly #world: World;
  /** The order of each payment, by its call key. */
  readonly #payments = new Map<string, string>();
  readonly #seenKeys = new Set<string>();
  readonly #requestTimes: number[] = [];
  #pausedUntilMs = 0;

  constructor(world: World) {
    this.#world = world;
  }

  get payments(): string[] {
    return [...this.#payments.values()];
  }

  /** The time until the bank opens, or 0 by day. */
  get opensInMs(): number {
    const timeOfDayMs = this.#world.runtime.monotonicMs() % (dayMs + nightMs);
    return timeOfDayMs < dayMs ? 0 : Math.ceil(dayMs + nightMs - timeOfDayMs);
  }

  /** Resolves to the order that has this call key. */
  async pay(order: string, { idempotencyKey, signal }: CallContext): Promise<string> {
    const world = this.#world;
    const { rng, runtime } = world;
    world.activeAtMs = runtime.monotonicMs();
    const isRepeat = this.#seenKeys.has(idempotencyKey);
    this.#admit(order);
    this.#seenKeys.add(idempotencyKey);
    if (isRepeat && rng.chance(0.25)) this.#fail('refused a repeat', { status: 403 });
    if (!isRepeat && rng.chance(0.15)) this.#fail('refused a rail', { status: 403 });
    if (!this.#payments.has(idempotencyKey) && this.closedAccounts.has(order)) {
      world.coverage.add('bank: refused an account');
      throw Object.assign(new UnprocessableError('The account is closed.'), { status: 422 });
    }
    this.#payments.set(idempotencyKey, order);
    const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve));
    await (rng.chance(0.05) ? aborted : Promise.race([aborted, sleep(world, rng.int(0, 400))]));
    signal.throwIfAborted();
    if (rng.chance(0.15)) this.#fail('lost a response', { code: 'ECONNRESET', retriable: true });
    if (rng.chance(0.15)) this.#fail('paid, and said 503', { status: 503, retriable: true });
    return order;
  }

  #admit(order: string): void {
    const { rng, runtime } = this.#world;
    const nowMs = runtime.monotonicMs();
    const inLastSecond = this.#requestTimes.filter((each) => each > nowMs - 1_000).length;
    this.#requestTimes.push(nowMs);
    if (inLastSecond >= mostPerSecond)
      this.violations.push(`too fast: ${order}, request ${inLastSecond + 1} in a second`);
    // Requests that were about to leave may come early in a pause. The stores' clocks count whole milliseconds, so one may come at its very end.
    const leftMs = this.#pausedUntilMs - nowMs;
    if (leftMs > 2 && leftMs < pauseMs - 1_500) this.violations.push(`during a pause: ${order}`);
    if (leftMs <= 0 && rng.chance(0.03)) this.#pausedUntilMs = nowMs + pauseMs;
    if (this.#pausedUntilMs > nowMs)
      this.#fail('asked for a pause', { status: 429, retriable: true, retryAfterMs: this.#pausedUntilMs - nowMs });
    if (this.opensInMs > 0) this.#fail('was closed', { status: 503, retriable: true });
  }

  #fail(what: string, fields: object): never {
    this.#world.coverage.add(`bank: ${what}`);
    throw Object.assign(new Error(`The bank ${what}.`), fields);
  }
}
