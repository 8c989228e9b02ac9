import type { SqlClient, TransactionContext } from '@sendonce/client';
import type { PathEvidence } from './audit.ts';
import type { ServiceDatabase } from './database.ts';
import { noteDue, type PathWorld } from './world.ts';

/** Written in the transaction that did it, so that rollbacks and failovers treat both alike. */
interface Note {
  readonly event: string;
  readonly action: 'scheduled' | 'cancelled' | 'too late';
  /** When it is due, or when `cancel` returned. */
  readonly atMs: number;
}

/** The shop's delayed events, which it schedules, cancels and postpones. The bank takes them for payouts. */
export class Reminders {
  readonly #world: PathWorld;
  readonly #database: ServiceDatabase;
  readonly #events: string[] = [];
  #publishedAtReplication = new Set<string>();
  /** Those that may have left just before a failover, and its time. The standby does not know, so a later `cancel` may succeed. */
  readonly #inDoubt = new Map<string, number>();

  constructor(world: PathWorld, database: ServiceDatabase) {
    this.#world = world;
    this.#database = database;
  }

  async schedule(context: TransactionContext, order: { readonly value: string }): Promise<void> {
    if (this.#world.rng.chance(0.3)) return;
    const event = `reminder-${order.value}`;
    this.#events.push(event);
    // The second replaces the first.
    if (this.#world.rng.chance(0.3)) await context.publish({ ...eventOf(event), delayMs: 0 });
    await this.#publish(context, event);
  }

  /** Cancels or postpones an earlier reminder, which may be pending, gone or rolled back. */
  async revise(context: TransactionContext): Promise<void> {
    const { rng, runtime, coverage } = this.#world;
    if (this.#events.length === 0 || rng.chance(0.2)) return;
    const event = rng.pick(this.#events.slice(-3));
    const action = (await context.cancel(event)) ? 'cancelled' : 'too late';
    await this.#note(context.client, { event, action, atMs: runtime.wallClockMs() });
    const postpones = action === 'cancelled' && rng.chance(0.4);
    coverage.add(`reminders: ${postpones ? 'postponed' : action}`);
    if (postpones) await this.#publish(context, event);
  }

  noteReplication(): void {
    this.#publishedAtReplication = new Set(this.#stored().keys());
  }

  noteFailover(): void {
    const { firstDueMs, runtime } = this.#world;
    for (const event of this.#events) {
      if (firstDueMs.get(event)! <= runtime.wallClockMs() && !this.#publishedAtReplication.has(event))
        this.#inDoubt.set(event, this.#inDoubt.get(event) ?? runtime.wallClockMs());
    }
  }

  /** `delayed` also has the ledger's delayed events. */
  async evidence(): Promise<Pick<PathEvidence, 'reminders' | 'delayed'> & { readonly violations: string[] }> {
    const stored = this.#stored();
    const pending = new Map<string, number>();
    const violations: string[] = [];
    const cancelledAtMs = new Map<string, number>();
    for (const { event, action, atMs } of await this.#database.notes<Note>()) {
      if (action === 'scheduled') pending.set(event, atMs);
      else if (action === 'cancelled') {
        pending.delete(event);
        cancelledAtMs.set(event, atMs);
      } else if (atMs < (pending.get(event) ?? 0)) violations.push(`not cancelled: ${event}, although it was not due`);
    }
    const delayed = [...this.#world.firstDueMs].flatMap(([event, firstMs]) => {
      const dueMs = this.#inDoubt.has(event) ? firstMs : (pending.get(event) ?? firstMs);
      return stored.has(event) ? [{ event, storedMs: stored.get(event)!, dueMs }] : [];
    });
    // A failover excuses no cancel that came before it, and survived it.
    const isExcused = (event: string): boolean =>
      this.#inDoubt.has(event) && (cancelledAtMs.get(event) ?? Infinity) >= this.#inDoubt.get(event)!;
    const reminders = this.#events.filter((each) => pending.has(each) || (isExcused(each) && stored.has(each)));
    return { reminders, delayed, violations };
  }

  async #publish({ client, publish }: TransactionContext, event: string): Promise<void> {
    const { rng, runtime } = this.#world;
    const delayMs = rng.scale(300, 4_000);
    const atMs = noteDue(this.#world, event, delayMs);
    // The database's clock is `Date.now`.
    await publish({ ...eventOf(event), ...(rng.chance(0.5) ? { delayMs } : { at: Date.now() + delayMs }) });
    await this.#note(client, { event, action: 'scheduled', atMs });
    this.#world.activeAtMs = runtime.monotonicMs();
  }

  async #note(client: SqlClient, note: Note): Promise<void> {
    await client.query(`INSERT INTO ${this.#database.schema}.notes (note) VALUES ($1::text::jsonb)`, [
      JSON.stringify(note),
    ]);
  }

  /** When the broker first stored each payout. */
  #stored(): Map<string, number> {
    const newestFirst = this.#world.cluster.records('payouts').toSorted((a, b) => b.timestamp - a.timestamp);
    return new Map(newestFirst.map(({ value, timestamp }) => [String(value), timestamp]));
  }
}

function eventOf(event: string): { topic: string; key: string; value: string; idempotencyKey: string } {
  return { topic: 'payouts', key: event, value: event, idempotencyKey: event };
}
