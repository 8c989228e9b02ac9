/**
 * Keeps a transaction that a joined library has opened outside any handler in the async context of its callback, so that the client can
 * report a `publish` that was not given that transaction, and the relay can read the events of one that was as soon as it commits. The transaction stays the library's own, with its connection, COMMIT and hooks.
 * We do not join it, because a shared limiter runs other requests' jobs in that context, and a rollback would then lose their events.
 *
 * Some `transaction` methods are patched for a whole class, and some also open savepoints. So a call counts as a transaction only if a joined
 * object takes a connection for it ({@link noteCheckout}). The callback of any other call stays in the transaction around it, if there is one.
 *
 * @limit ORMs: a `publish` that omits `{ transaction }` gets no warning in a transaction without a callback, in one of an ORM that is not
 * itself passed to `joined`, or when only its savepoint rolls back. Outside a handler, always pass the transaction.
 */
import { Attempt, type Scope } from '../session/attempt.ts';
import { type OutboxClient, queryOf } from './foreign-transactions.ts';

type Method = (...args: unknown[]) => unknown;

/** The members that Knex's transaction has beyond those of other libraries. */
interface KnexHandle {
  readonly executionPromise: Promise<unknown>;
  isCompleted(): boolean;
  rollback: Method;
}

/** Whether a library's `transaction` method has taken a connection, and from which pool, if the library shows that. */
interface Opened {
  hasConnection: boolean;
  pool: object | undefined;
}

interface OrmScope extends Scope {
  /** This is set in a library's `transaction` method, outside its callback. */
  readonly opened?: Opened;
}

/** Given the arguments of a library's `transaction` method, says whether the library holds writes that it has not sent yet. */
export type HoldsWrites = (args: readonly unknown[]) => boolean;

/** `SELECT … FOR UPDATE` gets a transaction ID too, and an UPDATE that matches no row takes the lock too. Only a write does both. */
const selectHasWritten = `SELECT (pg_catalog.pg_current_xact_id_if_assigned() IS NOT NULL AND EXISTS (SELECT FROM pg_catalog.pg_locks
  WHERE pid = pg_catalog.pg_backend_pid() AND locktype = 'relation' AND mode = 'RowExclusiveLock'))::text AS outcome`;
/** The most listeners of one transaction. Each holds a stack trace, and a loop may add any number. */
const maxListeners = 100;

/** One run of the callback of a library's transaction. */
export class OrmTransaction {
  /** The pool whose connection the transaction holds, if the library shows it. */
  readonly pool: object | undefined;
  readonly #handle: OutboxClient;
  readonly #knex: KnexHandle | null;
  readonly #holdsWrites: () => boolean;
  readonly #listeners: (() => void)[] = [];
  #commitListeners: Set<() => void> | null = null;
  #hasReturned = false;

  /** `handle` is the object that the library gives its callback. */
  constructor(handle: OutboxClient, pool: object | undefined, holdsWrites: () => boolean) {
    this.pool = pool;
    this.#handle = handle;
    this.#knex = 'executionPromise' in Object(handle) ? (handle as unknown as KnexHandle) : null;
    this.#holdsWrites = holdsWrites;
    if (this.#knex !== null) this.#watchKnex(this.#knex);
  }

  /** Returns the open transaction whose callback the caller is in. A timer keeps the async context for longer, and then gets `null`. */
  static current(): OrmTransaction | null {
    const orm = Attempt.scope().orm as OrmTransaction | null | undefined;
    return orm?.isOpen ? orm : null;
  }

  get isOpen(): boolean {
    return !this.#hasReturned && !this.#knex?.isCompleted();
  }

  /** Calls `listener` if the transaction fails, unless its rollback is known to undo nothing. The listener must not throw. */
  onRollback(listener: () => void): void {
    if (this.#listeners.length < maxListeners) this.#listeners.push(listener);
  }

  /** Calls `listener` once when the library's method has succeeded, however often it is added. The listener must not throw. */
  onCommit(listener: () => void): void {
    this.#commitListeners ??= new Set();
    this.#commitListeners.add(listener);
  }

  noteSuccess(): void {
    for (const listener of this.#commitListeners ?? []) listener();
  }

  run(callback: () => unknown): unknown {
    let result: unknown;
    try {
      result = callback();
    } catch (error) {
      result = Promise.reject(error);
    }
    // If its callback returns no promise, Knex leaves the commit to the application.
    return this.#knex !== null && typeof Object(result).then !== 'function' ? result : this.#finish(result);
  }

  /**
   * Notes that the library's method has failed. If the callback had succeeded, it is the COMMIT that failed.
   *
   * @limit ORMs: an after-commit hook that throws looks like a failed COMMIT, so a `publish` that omitted `{ transaction }` is then said to
   * have outlived a rollback. Pass the transaction, or wrap the call in `outside`.
   */
  noteFailure(): void {
    for (const listener of this.#listeners.splice(0)) listener();
  }

  async #finish(result: unknown): Promise<unknown> {
    try {
      return await result;
    } catch (error) {
      this.#hasReturned = true;
      if (this.#listeners.length > 0) await this.#beforeRollback();
      throw error;
    } finally {
      this.#hasReturned = true;
    }
  }

  /** A Knex callback may roll back by itself, and the result of Knex's method is no promise. */
  #watchKnex(knex: KnexHandle): void {
    const { rollback } = knex;
    knex.rollback = (...args) =>
      this.#listeners.length === 0 ? rollback(...args) : this.#beforeRollback().then(() => rollback(...args));
    knex.executionPromise.then(
      () => this.noteSuccess(),
      () => this.noteFailure(),
    );
  }

  /** Asks Postgres whether the transaction has written. If a failed statement or a timeout has ended it already, we assume that it had. */
  async #beforeRollback(): Promise<void> {
    const listeners = this.#listeners.splice(0);
    const ask = async (): Promise<boolean> =>
      this.#holdsWrites() || (await queryOf(this.#handle)(selectHasWritten, [])) === 'true';
    if (await ask().catch(() => true)) for (const listener of listeners) listener();
  }
}

/** Notes that a joined object takes a connection of its own. `poolOf` returns its pool, if the library shows that. */
export function noteCheckout(poolOf?: () => object | undefined): void {
  const { opened } = Attempt.scope() as OrmScope;
  if (opened === undefined) return;
  opened.hasConnection = true;
  opened.pool ??= poolOf?.();
}

/** Calls a library's `transaction` method outside any handler's transaction, and gives each run of its callback an {@link OrmTransaction}. */
export function watchCallback(
  transaction: Method,
  library: unknown,
  args: readonly unknown[],
  holdsWrites?: HoldsWrites,
): unknown {
  const index = args.findIndex((each) => typeof each === 'function');
  if (index < 0) return transaction.apply(library, [...args]);
  const scope = Attempt.scope();
  const opened: Opened = { hasConnection: false, pool: undefined };
  let latest: OrmTransaction | undefined;
  function callback(this: unknown, ...given: unknown[]): unknown {
    const call = (): unknown => (args[index] as Method).apply(this, given);
    if (!opened.hasConnection) return Attempt.within(scope, call);
    const orm = new OrmTransaction(given[0] as OutboxClient, opened.pool, () => holdsWrites?.(args) ?? false);
    latest = orm;
    return Attempt.within({ ...scope, orm }, () => orm.run(call));
  }
  // The library's own code, and so its after-commit hooks, run outside the callback's context.
  const opening: OrmScope = { ...scope, opened };
  const result = Attempt.within(opening, () => transaction.apply(library, args.with(index, callback)));
  if (!(result instanceof Promise)) return result;
  return result.then(
    (value: unknown) => {
      latest?.noteSuccess();
      return value;
    },
    (error: unknown) => {
      latest?.noteFailure();
      throw error;
    },
  );
}
