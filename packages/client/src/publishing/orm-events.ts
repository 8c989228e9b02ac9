/**
 * Outside a handler, a `publish`, `cancel` or `sendonce.transaction` in the callback of a joined ORM's transaction commits by itself, on a
 * second connection, unless it is given that transaction. Programs may rely on that, so this file only warns, and only of harm:
 *
 * - The call has committed something, and the ORM's transaction has rolled back a write, in either order. So a program that reports its
 *   progress gets no warning, and nor does one that checks a condition, publishes a refusal and throws.
 * - Such transactions hold the pool's connections while each waits for a second one.
 *
 * @limit Shared limiters: A limiter may run one request's `publish` in the async context of another request's ORM transaction. A rollback
 * of that transaction then causes a false `SENDONCE_ESCAPED_WRITE`. Bind each job with `AsyncResource.bind`.
 */
import type { WarningCode } from '@sendonce/foundation';
import { callSite, OrmTransaction, type PgDatabase, type PostgresClient } from '@sendonce/postgres';
import type { Log } from '../model/log.ts';

type Method = 'publish' | 'cancel' | 'transaction';

/** A call that is about to commit by itself in the callback of an ORM's transaction. */
export interface SeparateCall {
  /** Notes that the call asks for a connection. Call the result once it has one, or has failed to get one. */
  awaitConnection(): (isConnected: boolean) => void;
  /** Notes that the call has committed a write or an event. */
  noteEffect(): void;
}

/** How long a call waits for its connection before the pool is examined. Prisma ends a transaction after five seconds. */
const starvedMs = 3_000;
/** The most warnings that are remembered, and so logged. */
const maxWarnings = 100;
const passIt = 'Pass the ORM’s transaction as { transaction }, or open the transaction with sendonce.transaction.';
const remedies: Readonly<Record<Method, string>> = {
  publish: passIt,
  cancel: passIt,
  transaction:
    'Open sendonce.transaction around the ORM’s transaction instead, or pass the ORM’s to publish as { transaction }.',
};
const ifIntended = 'If the separate commit is intended, wrap the call in outside().';

export class OrmEvents {
  readonly #pool: PgDatabase<PostgresClient> | null;
  readonly #log: Log;
  readonly #onOmitted: ((message: string) => void) | undefined;
  readonly #warned = new Set<string>();
  /** The calls that wait for a connection of the pool, with the transaction that holds another one meanwhile. */
  readonly #waiting = new Set<{ readonly holder: OrmTransaction }>();

  /**
   * `pool` is `null` on PGlite. `onOmitted` is for tests, and does not wait for harm: it hears of each such `publish` or `cancel` at once,
   * and of each such `sendonce.transaction` that commits something.
   */
  constructor(pool: PgDatabase<PostgresClient> | null, log: Log, onOmitted?: (message: string) => void) {
    this.#pool = pool;
    this.#log = log;
    this.#onOmitted = onOmitted;
  }

  /** Returns `null` unless the caller is in an ORM's transaction. Call this before any `await`, while the caller's line is on the stack. */
  noteCall(method: Method): SeparateCall | null {
    const around = OrmTransaction.current();
    if (around === null) return null;
    const site = callSite();
    const subject = (): string => `sendonce.${method}${site() === null ? '' : `, at ${site()},`}`;
    const remedy = `${remedies[method]} ${ifIntended}`;
    const noteOmission = (): void =>
      this.#onOmitted?.(
        `${subject()} commits by itself inside an ORM’s transaction, even if that rolls back. ${remedy}`,
      );
    if (method !== 'transaction') noteOmission();
    let missingFacts = 2;
    const noteFact = (): void => {
      if (--missingFacts > 0) return;
      const problem = `${subject()} committed by itself inside an ORM’s transaction, which then rolled back. So an event may describe rows that do not exist.`;
      this.#warn('SENDONCE_ESCAPED_WRITE', `${problem} ${remedy}`);
    };
    around.onRollback(noteFact);
    return {
      awaitConnection: () => this.#awaitConnection(around, subject, remedies[method]),
      noteEffect() {
        if (method === 'transaction') noteOmission();
        noteFact();
      },
    };
  }

  #awaitConnection(holder: OrmTransaction, subject: () => string, remedy: string): (isConnected: boolean) => void {
    if (holder.pool === undefined || !this.#pool?.isPool(holder.pool)) return () => {};
    const call = { holder };
    const check = (): void => {
      if (!holder.isOpen || !this.#isStarved) return;
      const problem = `${subject()} gets no connection: the pool of ${this.#pool!.size} is held by ORM transactions that each wait for a second connection, for a publish, cancel or sendonce.transaction in their callback. Postgres is not at fault.`;
      this.#warn('SENDONCE_WAITS_FOR_ITSELF', `${problem} ${remedy}`);
    };
    const timer = setTimeout(check, starvedMs).unref();
    this.#waiting.add(call);
    return (isConnected) => {
      // The pool's own timeout may be shorter than ours.
      if (!isConnected && this.#waiting.has(call)) check();
      clearTimeout(timer);
      this.#waiting.delete(call);
    };
  }

  /** Whether waiting transactions hold the whole pool, or most of a full one. The application may keep a few connections, as for LISTEN. */
  get #isStarved(): boolean {
    const { size, hasWaitingCallers } = this.#pool!;
    const holders = new Set([...this.#waiting].flatMap(({ holder }) => (holder.isOpen ? [holder] : []))).size;
    return size !== null && (holders === size || (holders > size / 2 && hasWaitingCallers));
  }

  /** Logs each message once. The message names its call site, so that is once for each site. */
  #warn(code: WarningCode, message: string): void {
    if (this.#warned.has(message) || this.#warned.size >= maxWarnings) return;
    this.#warned.add(message);
    this.#log(message, { code });
  }
}
