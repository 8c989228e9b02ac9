import { withSummary } from '@sendonce/foundation';
import { type Activity, onPrimary, PgDatabase, type Results, type Transactions } from '@sendonce/postgres';
import type { Log } from '../model/log.ts';
import { probeTimeoutMs } from './probe.ts';

/** The health check. It has two statements, so Pgpool-II sends it to the primary as it does a write, and not to a read-only standby. */
const sql = `SHOW transaction_read_only;
SELECT pg_catalog.date_part('epoch', pg_catalog.current_setting('idle_in_transaction_session_timeout')::interval)::pg_catalog.text AS seconds`;

/** The check also reads a setting, so other requests replace it for no longer than this. */
const fullCheckEveryMs = 5_000;
/** A statement that has run for this long may be waiting for a lock. */
const lockWaitMs = 5_000;
/** Events must have been held up for this long, so that a burst is not reported. A stuck partition is reported after the same time. */
const connectionWaitMs = 30_000;

type Ask = (select: string) => Promise<Results[number]>;

/**
 * Checks that Postgres accepts writes. Also reports this process's transactions that wait long for a lock, or that have been idle for so
 * long that Postgres would have ended them without our keep-alives, and events that keep waiting for a connection.
 */
export class PostgresWatch {
  readonly #transactions: Transactions<unknown>;
  readonly #log: Log;
  /** The server's `idle_in_transaction_session_timeout`; 0 for none. */
  #limitMs = 0;
  #hasWarned = false;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  /** A description of a long wait for a lock that the last check found, or `null` if it found none. */
  lockWait: string | null = null;

  constructor(transactions: Transactions<unknown>, log: Log) {
    this.#transactions = transactions;
    this.#log = log;
  }

  /**
   * How long ago a relay's read has shown what a check would, or `null` if a check is needed. While a transaction runs, only the check can
   * examine its waits.
   */
  shownAgoMs(): number | null {
    const isQuiet =
      performance.now() - this.#checkedAtMs < fullCheckEveryMs && !this.#hasWarned && this.lockWait === null;
    const agoMs = this.#transactions.database.writableAgoMs ?? null;
    return isQuiet && this.#transactions.activities().length === 0 ? agoMs : null;
  }

  /** Rejects with the reason if Postgres is unavailable. A read-only connection is closed, so that the next check can reach a new primary. */
  async check(): Promise<void> {
    const problem = this.idleTransactions();
    if (problem !== null && !this.#hasWarned) this.#log(problem, { code: 'SENDONCE_IDLE_TRANSACTION' });
    this.#hasWarned = problem !== null;
    const { database } = this.#transactions;
    try {
      await database.script(sql, probeTimeoutMs, ([readOnly, limit]: Results) => {
        if (readOnly![0]!.transaction_read_only === 'on')
          throw withSummary(new Error('the server is read-only, as a standby is'));
        this.#limitMs = Math.round(Number(limit![0]!.seconds) * 1_000);
      });
    } catch (error) {
      // A locked table soon fills the pool, and is then the cause to name.
      if (PgDatabase.isFullPool(error))
        await this.#noteLockWait(async (select) => (await database.inspect!(select, 1))[0]!.rows);
      throw error;
    }
    this.#checkedAtMs = performance.now();
    await this.#noteLockWait(async (select) => (await database.script(select, probeTimeoutMs))[0]!);
  }

  async #noteLockWait(ask: Ask): Promise<void> {
    const lockWait = await this.#findLockWait(ask).catch(() => null);
    if (lockWait !== null && this.lockWait === null) this.#log(lockWait, { code: 'SENDONCE_WAITS_FOR_LOCK' });
    this.lockWait = lockWait;
  }

  /**
   * Describes a slow statement of ours that is blocked by a lock, or returns `null`. This may be a deadlock that Postgres cannot detect,
   * because the lock's holder is waiting inside this process, as for a mutex.
   */
  async #findLockWait(ask: Ask): Promise<string | null> {
    const activities = this.#transactions.activities();
    const slow = activities.filter(({ statementMs, processId }) => statementMs > lockWaitMs && processId !== null);
    if (slow.length === 0) return null;
    const blockers = `${onPrimary} SELECT DISTINCT pg_catalog.unnest(pg_catalog.pg_blocking_pids(pid)) AS pid
FROM pg_catalog.unnest(ARRAY[${slow.map(({ processId }) => processId)}]) pid`;
    const pids = (await ask(blockers)).map(({ pid }) => Number(pid));
    return pids.length === 0 ? null : describeLockWait(pids, activities);
  }

  connectionWait(): string | null {
    const waits = this.#transactions.database.handlerWaits?.() ?? null;
    if (waits === null || waits.periodMs < connectionWaitMs) return null;
    const { cause, connections } = waits;
    const since = `For over ${connectionWaitMs / 1_000} s, events`;
    if (typeof cause === 'object')
      return `${since} of ${cause.topic} have waited for a Postgres connection behind those of ${cause.by}. Set maxConcurrentHandlers near the pool's size, or give an urgent topic a consumer group and dedup.namespace of its own.`;
    const reason =
      cause === 'handlers'
        ? `slow handlers hold all that handlers may use (${connections}). That delays every topic on this pool. Raise the pool's max, limit the slow consumer with maxConcurrentHandlers, or move its requests to other services into call(), which frees the connection`
        : `all of the pool's connections (${connections}) are in use. Raise the pool's max, or shorten the service's other queries and transactions`;
    return `${since} have waited for a Postgres connection, because ${reason}.`;
  }

  idleTransactions(): string | null {
    const idle =
      this.#limitMs === 0 ? [] : this.#transactions.activities().filter(({ idleMs }) => idleMs > this.#limitMs);
    if (idle.length === 0) return null;
    const which = idle.length === 1 ? 'A transaction or handler has' : `${idle.length} transactions or handlers have`;
    return `${which} been idle for longer than the server's idle_in_transaction_session_timeout (${this.#limitMs} ms), with locks held. Give slow calls a timeout, or set maxTransactionMs to roll back.`;
  }
}

function describeLockWait(blockers: readonly number[], activities: readonly Activity[]): string {
  const own = activities.filter(({ processId }) => blockers.includes(processId!));
  const idleSeconds = Math.round(Math.max(...own.map(({ idleMs }) => idleMs)) / 1_000);
  const holder =
    own.length === 0
      ? `Postgres process ${blockers[0]} holds or waits for; pg_stat_activity shows its statement`
      : `another handler or transaction of this process holds, which has sent no statement for ${idleSeconds} s`;
  const migration = 'If that is a migration, events go on when it ends.';
  const deadlock =
    'If it is an idle handler, the two may also share a mutex or a Redis lock, and deadlock unseen by Postgres. Take that lock around the whole handler or remove it, and set maxTransactionMs to end the wait.';
  return `A handler or transaction has waited for over ${lockWaitMs / 1_000} s for a lock that ${holder}. ${migration} ${deadlock}`;
}
