import { EventEmitter } from 'node:events';
import { ignoreErrorEvents } from '@sendonce/kafka-protocol/common';
import { withTimeout } from '../run/timeout.ts';
import type { BeginOptions, Database } from './database.ts';
import { beginScript, type Handover, PgTransaction, type PostgresClient } from './pg-transaction.ts';
import { PoolLimiter } from './pool-limiter.ts';

/** The part of `pg`'s `Pool` that is used. */
export interface PostgresPool<Client extends PostgresClient = PostgresClient> {
  connect(): Promise<Client>;
}

/**
 * The client type of a pool. Ignores the callback overload of `connect` that `pg` also declares.
 */
export type ClientOf<Pool extends PostgresPool> = Pool['connect'] extends {
  (): Promise<infer Client extends PostgresClient>;
  (callback: never): unknown;
}
  ? Client
  : never;

/** How long a transaction that was begun in advance waits for its message. */
const handoverMs = 5;

/** `pg`: one pooled connection for each transaction. Under a backlog, the request that commits one also begins the next. */
export class PgDatabase<Client extends PostgresClient> implements Database<Client>, Handover<Client> {
  readonly name = 'postgres';
  readonly warnings: readonly string[];
  readonly #pool: PostgresPool<Client> & { readonly waitingCount?: unknown };
  readonly #limiter: PoolLimiter;
  /** Begun in advance. Each goes only to a caller who would have sent the same script. */
  readonly #offered: { script: string; open: PgTransaction<Client>; expiry: NodeJS.Timeout }[] = [];

  constructor(pool: PostgresPool<Client>, reservedConnections?: number) {
    const max = Number((pool as { readonly options?: { readonly max?: unknown } }).options?.max);
    this.#pool = pool;
    ignoreErrorEvents(pool);
    this.#limiter = PoolLimiter.of(pool, Number.isFinite(max) && max >= 1 ? max : null, reservedConnections);
    this.warnings = max === 1 && reservedConnections === undefined ? [singleConnection] : [];
  }

  withPoolSlot<T>(work: () => Promise<T>): Promise<T> {
    return this.#limiter.run(work);
  }

  async begin(options: BeginOptions): Promise<PgTransaction<Client>> {
    const offered = this.#offered.length === 0 ? undefined : this.#take(beginScript(options));
    if (offered?.fault === null) return offered;
    await offered?.rollback();
    const connecting = this.#pool.connect();
    const client = await withTimeout(connecting, options.timeoutMs, 'a connection from the pool').catch((error) => {
      // Release a connection that arrives late, or it would leak.
      connecting.then((late) => late.release()).catch(() => undefined);
      throw error;
    });
    return new PgTransaction(client, options, this).start();
  }

  get mayKeepConnection(): boolean {
    const pool = this.#pool;
    if (pool.waitingCount !== 0 || this.#limiter.hasWaiting || !(pool instanceof EventEmitter)) return false;
    // An application that follows checkouts may be setting up or resetting each session. One listener is ours.
    return !Object.hasOwn(pool, 'connect') && pool.listenerCount('acquire') <= 1 && pool.listenerCount('release') === 0;
  }

  offer(script: string, open: PgTransaction<Client>): void {
    const expiry = setTimeout(() => void this.#take(script)?.rollback(), handoverMs);
    this.#offered.push({ script, open, expiry });
  }

  #take(script: string): PgTransaction<Client> | undefined {
    const index = this.#offered.findIndex((each) => each.script === script);
    if (index < 0) return undefined;
    const { open, expiry } = this.#offered.splice(index, 1)[0]!;
    // Unreferenced, Node keeps its list for this delay instead of rebuilding it for each message.
    clearTimeout(expiry.unref());
    return open;
  }
}

const singleConnection =
  'The pool has one connection, and the deduplication transaction holds it while a handler runs: a handler that queries the pool instead of its client waits for ever. Raise max to 2 or more, or set reservedConnections to 0 if no handler does that.';
