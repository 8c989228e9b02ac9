/**
 * A locked table is an outage: every event would meet it, and the end of the migration cures it. A locked row or a slow statement concerns
 * one event, which uses its attempts. But `maxTransactionMs`, `statement_timeout` and `lock_timeout` end them all alike, and once a wait is
 * over, `pg_locks` no longer shows it. Watching every statement would cost each event, so:
 *
 * 1. After a timeout, we ask whether any table is locked. If one is, or if the server does not answer in time, that counts as an outage.
 * 2. The table may be one that the handler does not use. So for a while, a statement that has run for half as long as the one that timed out
 *    is looked up in `pg_locks` while it runs. If it then times out too, that look decides.
 *
 * @limit Postgres: A timeout on a locked table uses up an event's attempts with `dedup: false`, with idempotency keys in Redis, if pg's
 * `query_timeout` causes it, if the query runs on a pool that is not joined, or if the role may not read `pg_locks`. Replay the dead
 * letters once the lock is gone.
 */
import type { StoreError } from '../model/errors.ts';
import { insufficientPrivilege, sqlState } from '../model/sql-state.ts';
import type { Row } from '../model/statement.ts';
import {
  isInterrupted,
  lockAwaitedBy,
  lockOutage,
  selectTableLocks,
  showsTableWait,
  suspectedLock,
} from '../model/table-locks.ts';
import type { SqlDatabase } from '../session/connection.ts';

/** For how long after a timeout slow statements are looked up. It is well above the consumer's longest backoff. */
const watchMs = 60_000;
/** Statements that are quicker than this are never looked up. */
const minLookAfterMs = 50;

const watches = new WeakMap<object, { readonly lookAfterMs: number; readonly untilMs: number }>();

interface Host {
  readonly database: Pick<SqlDatabase<unknown>, 'inspect' | 'processIds'>;
  readonly processId: number | null;
  /** What the application is doing with the connection, or `null` while it has none. */
  readonly activity: { readonly statementMs: number } | null;
}

interface Timeout {
  /** The statement's error, unless `maxTransactionMs` has ended the transaction. */
  readonly error: unknown;
  /** For how long the statement had run, or `null` if none was running. */
  readonly statementMs: number | null;
  /** Whether a look has shown that the statement was not waiting for a table. */
  readonly isCleared: boolean;
  outage?: Promise<StoreError | null>;
}

/** Decides whether a locked table has caused the timeout of one event's transaction. */
export class TableWaits {
  readonly #host: Host;
  #statementAtMs = 0;
  /** When the latest look began that has been answered. */
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  #lookTimer: NodeJS.Timeout | undefined;
  /** A table lock for which a look has seen the transaction wait. */
  #awaited: Row | null = null;
  #timeout: Timeout | null = null;

  constructor(host: Host) {
    this.#host = host;
  }

  noteStatement(): void {
    this.#statementAtMs = performance.now();
    const watch = watches.get(this.#host.database);
    if (watch === undefined) return;
    this.stop();
    if (this.#statementAtMs > watch.untilMs) watches.delete(this.#host.database);
    else this.#lookTimer = setTimeout(() => void this.#look(), watch.lookAfterMs).unref();
  }

  /** Records the transaction's latest SQL error. */
  noteError(error: unknown): void {
    if (isInterrupted(error)) this.#noteTimeout(error, performance.now() - this.#statementAtMs);
    else this.forget();
  }

  /** Records that the transaction has reached `maxTransactionMs`. A statement that has only just begun is not the reason. */
  noteExpiry(): void {
    const statementMs = this.#host.activity?.statementMs ?? 0;
    this.#noteTimeout(undefined, statementMs > 2 * minLookAfterMs ? statementMs : null);
  }

  #noteTimeout(error: unknown, statementMs: number | null): void {
    this.stop();
    // An early look proves little, since the statement may have reached the table later.
    const isCleared = statementMs !== null && this.#lookedAtMs - this.#statementAtMs > statementMs / 4;
    this.#timeout = { error, statementMs, isCleared };
  }

  forget(): void {
    this.#timeout = null;
  }

  stop(): void {
    clearTimeout(this.#lookTimer);
  }

  /** Resolves to the outage if a locked table has caused the latest error. Returns `undefined` if that was no timeout. Never rejects. */
  outage(): Promise<StoreError | null> | undefined {
    const timeout = this.#timeout;
    if (timeout === null || this.#host.database.inspect === undefined) return undefined;
    timeout.outage ??= this.#judge(timeout);
    return timeout.outage;
  }

  async #judge({ error, statementMs, isCleared }: Timeout): Promise<StoreError | null> {
    const { database, processId } = this.#host;
    if (statementMs !== null) {
      const lookAfterMs = Math.max(minLookAfterMs, statementMs / 2);
      watches.set(database, { lookAfterMs, untilMs: performance.now() + watchMs });
    }
    if (this.#awaited !== null) return lockOutage(this.#awaited, error);
    const isCertain = showsTableWait(error);
    if (isCleared && !isCertain) return null;
    const locks = await this.#locks();
    if (statementMs === null) {
      // The handler may have waited for a query on the pool, which then still waits for the table, or for a connection behind such queries.
      const awaited = lockAwaitedBy(locks ?? [], database.processIds ?? null);
      return awaited && lockOutage(awaited, error);
    }
    const lock = locks && suspectedLock(locks, processId);
    return isCertain || locks === null || lock !== null ? lockOutage(lock, error) : null;
  }

  async #look(): Promise<void> {
    if (!this.#host.activity?.statementMs) return;
    const atMs = performance.now();
    const locks = await this.#locks();
    if (locks === null) return;
    this.#awaited ??= lockAwaitedBy(locks, [this.#host.processId]);
    this.#lookedAtMs = atMs;
  }

  /** Resolves to `null` if the primary has not answered. A role that may not ask sees no locks, or a slow event would wait for ever. */
  async #locks(): Promise<readonly Row[] | null> {
    try {
      const [answer] = await this.#host.database.inspect!(selectTableLocks, 1);
      return answer!.isStandby ? null : answer!.rows;
    } catch (error) {
      return sqlState(error) === insufficientPrivilege ? [] : null;
    }
  }
}
