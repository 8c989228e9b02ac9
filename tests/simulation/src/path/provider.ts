import type { Call, CallContext } from '@sendonce/client';
import { sleep, type World } from './world.ts';

const timeoutMs = 1_500;

/**
 * A payment provider that honours idempotency keys, and the ledger's calls to it. A call may be repeated if it has failed, if its instance
 * was killed, or if a failover has lost its record.
 */
export class Provider {
  readonly violations: string[] = [];
  readonly #world: World;
  /** The order of each charge, by its key. */
  readonly #charges = new Map<string, string>();
  /** The orders whose results the database must have. */
  #recorded = new Set<string>();
  readonly #killed = new Set<object>();
  #running = 0;

  constructor(world: World) {
    this.#world = world;
  }

  get charges(): string[] {
    return [...this.#charges.values()];
  }

  get isBusy(): boolean {
    return this.#running > 0;
  }

  noteKill(instance: object): void {
    this.#killed.add(instance);
  }

  /** `replicated`: the orders that the standby had booked, or had a result for. */
  noteFailover(replicated: readonly string[]): void {
    this.#recorded = new Set(replicated.filter((order) => this.#recorded.has(order)));
  }

  /** The key of this order's message has expired, and with it what the database knew of its call. */
  noteExpiry(order: string): void {
    this.#recorded.delete(order);
  }

  /** A handler's first step. */
  async charge(order: string, call: Call, instance: object): Promise<void> {
    const { coverage } = this.#world;
    // A handler that began earlier may have looked for the record before it was written.
    const wasRecorded = this.#recorded.has(order);
    // A failover replaces the set. It may lose a record that this call has already read or written.
    const recorded = this.#recorded;
    let hasResponded = false;
    const work = async (context: CallContext): Promise<string> => {
      if (wasRecorded && this.#recorded.has(order)) this.violations.push(`repeated call: ${order} has a result`);
      this.#running++;
      const charged = await this.#respond(order, context).finally(() => this.#running--);
      hasResponded = true;
      return charged;
    };
    try {
      const charged = await call('charge', work, { timeoutMs });
      if (charged !== order) this.violations.push(`wrong result: ${order} got that of ${charged}`);
      recorded.add(order);
      coverage.add(hasResponded ? 'calls: made' : 'calls: recorded');
    } catch (error) {
      const { code, cause } = error as { code?: string; cause?: { code?: string } };
      if (this.#killed.has(instance)) coverage.add('calls: killed');
      else if (hasResponded || cause?.code === 'PARTITION_REVOKED')
        this.violations.push(`dropped result: ${order}, ${error}`);
      else coverage.add(code === 'CALL_TIMEOUT' ? 'calls: timed out' : 'calls: failed');
      throw error;
    }
  }

  /** Charges at once, so that any failure afterwards leaves the caller in doubt. Resolves to the order that has this key. */
  async #respond(order: string, { idempotencyKey, signal }: CallContext): Promise<string> {
    const world = this.#world;
    world.activeAtMs = world.runtime.monotonicMs();
    if (!this.#charges.has(idempotencyKey)) this.#charges.set(idempotencyKey, order);
    const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve));
    await (world.rng.chance(0.05) ? aborted : Promise.race([aborted, sleep(world, world.rng.int(0, 400))]));
    signal.throwIfAborted();
    if (world.rng.chance(0.1)) throw Object.assign(new Error('The response was lost.'), { retriable: true });
    return this.#charges.get(idempotencyKey)!;
  }
}
