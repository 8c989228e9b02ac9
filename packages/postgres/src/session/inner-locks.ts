/**
 * Decides which of a handler's connections may send next, so that its inner transactions exclude each other as they would on real
 * connections.
 *
 * The handler's code believes that it has several connections, but all share one Postgres transaction, in which a lock
 * blocks nobody. If requests simply ran in the order of their arrival, two inner transactions could both lock a row, read it and write it,
 * and one update would be lost. So they wait for each other:
 *
 * 1. Connection A begins a transaction. As long as it only reads, it blocks nobody.
 * 2. A writes or locks, or takes an advisory lock. That makes it a *holder*: a connection that others must wait for. Above READ COMMITTED,
 *    a read makes it a holder too.
 * 3. Connection B makes a request. It waits in request-queue.ts, while A's requests pass.
 * 4. A commits or rolls back, or releases its advisory lock. B's request runs.
 *
 * But A may itself be awaiting B's request, as when its callback awaits `repository.save`, which uses another connection. Then both would
 * wait for ever. So a request stops waiting once the holder has been idle for some time, which depends on where the request was made:
 *
 * | The request (see origins.ts)                       | No conflict | Both lock one table | Repeats the holder's lock |
 * | -------------------------------------------------- | ----------- | ------------------- | ------------------------- |
 * | is nested: made in the holder's function           | none        | none                | 1 s                       |
 * | is parallel: made outside it, or before its BEGIN  | 1 s         | 10 s                | 10 s                      |
 * | is of unknown origin, as on a bare pool            | none        | 1 s                 | 10 s                      |
 *
 * On a bare pool, "none" means one iteration of the event loop, so a holder that sends one statement after another keeps the others waiting.
 *
 * A request that stops waiting, and locks a table that the holder has locked, has *overtaken* the holder. The result still equals a serial
 * order, holder first, unless the holder then uses a table that the overtaker has used. That is an *overlap*. So is a request that stops
 * waiting and takes the very same lock as the holder, since that lock may guard work on any connection. A nested request overtakes only in
 * that way: if the holder awaited it and it locked the holder's rows, it would hang on real connections too.
 */
import type { CallbackMark, LogicalConnection, Origin, Request } from './logical-connection.ts';
import { isWithin, tick } from './logical-connection.ts';

/** How long, in ms, a request waits for an idle inner transaction. `noWait` is no wait, and `oneIteration` one event loop iteration. */
const noWait = -1;
const oneIteration = 0;
const parallelMs = 1_000;
const conflictMs = 10_000;
/** How many locking requests are kept per connection, to recognise a repeat of one. Of later requests, only the locked tables are kept. */
const maxLockRequests = 100;

/** A logical connection with an inner transaction or advisory lock. A write, lock, error or read above READ COMMITTED makes it a holder. */
class Locker implements Origin {
  readonly connection: LogicalConnection;
  readonly mark: CallbackMark | null;
  readonly parent: Origin | null;
  readonly askedAt: number;
  readonly begunAt = tick();
  /** The tables and functions that this connection has locked, as far as its SQL text shows. Above READ COMMITTED, reads count too. */
  readonly lockedNames = new Set<string>();
  readonly lockRequests: Request[] = [];
  /** The logical connections that gave up waiting for this one and took a conflicting lock, each with whether that has been reported. */
  readonly overtakers = new Map<LogicalConnection, boolean>();
  /** Whether others need not wait for this connection, since it has only read before an external call. A later write or lock ends that. */
  yields = false;
  hasTransaction = false;
  advisoryLocks = 0;
  /** Whether the inner transaction's isolation level is above READ COMMITTED. */
  isStrict = false;
  /** The longest wait for this connection that has run out while it was idle. Requests that would wait no longer than this run at once. */
  expiredMs = noWait;
  timer: { readonly waitMs: number; cancel(): void } | null = null;

  constructor({ connection, mark, opensMark, madeAt, origin }: Request) {
    this.connection = connection;
    this.mark = opensMark ? mark : null;
    if (this.mark !== null) this.mark.origin = this;
    while (origin?.isOpen === false) origin = origin.parent;
    this.parent = origin;
    this.askedAt = madeAt;
  }

  get isOpen(): boolean {
    return this.hasTransaction || this.advisoryLocks > 0;
  }

  /** Whether this connection has already sent a locking request with the same text and values. */
  hasSent(request: Request): boolean {
    return this.lockRequests.some((own) => own.equals(request));
  }

  noteActivity(): void {
    this.timer?.cancel();
    this.timer = null;
    // Others wait for this connection only until it has been idle for a time. Activity restarts the shortest such wait, one event loop
    // iteration. A longer one stays expired: this connection evidently awaits others' requests, and each of those would be delayed again.
    if (this.expiredMs === oneIteration) this.expiredMs = noWait;
  }
}

export class InnerLocks {
  /** Whether an inner transaction has begun while another logical connection of the handler had one open, or held an advisory lock. */
  hasOverlapped = false;
  /** Grows whenever a blocked request may have become free to run, so that the request queue knows when to examine its waiters again. */
  releases = 0;
  readonly #lockers = new Map<LogicalConnection, Locker>();
  readonly #holders = new Set<Locker>();
  /** The tables that each connection has used since it gave up waiting for a lock. If the lock's holder uses one, an update may be lost. */
  readonly #used = new Map<LogicalConnection, Set<string>>();
  /** The inner transaction whose failed statement has aborted the shared Postgres transaction, until a rollback; otherwise `null`. */
  #aborted: Locker | null = null;
  #unmarked = 0;

  /** Whether an inner transaction or advisory lock is open that has no wrapped callback, so the async context cannot identify its code. */
  get hasUnmarked(): boolean {
    return this.#unmarked > 0;
  }

  /** Returns the innermost open transaction or advisory lock that a request on this connection is part of. */
  around(connection: LogicalConnection): Origin | null {
    return this.#lockersAround(connection)[0] ?? null;
  }

  /** Returns the inner transaction or advisory lock to which the code that awaits the response to `request` belongs, if any. */
  originAfter({ connection, statements, origin }: Request): Origin | null {
    // A publish has no `statements`. It can name a transaction from outside that transaction's function, so its connection does not show
    // where the calling code runs.
    const own = statements === null ? null : this.around(connection);
    return own === null || isWithin(origin, own) ? origin : own;
  }

  /** Whether the handler has taken a session-level advisory lock and not released it. */
  get hasAdvisoryLock(): boolean {
    return [...this.#holders].some(({ advisoryLocks }) => advisoryLocks > 0);
  }

  mustWait(request: Request): boolean {
    for (const holder of this.#holders)
      if (!holder.yields && this.#waitMs(request, holder) > holder.expiredMs) return true;
    return false;
  }

  /**
   * Called when no queued request can run. Starts a timer for each holder that blocks `request`, which the holder's next activity cancels.
   * If one expires, the request stops waiting for that holder, which may be awaiting it, and `wake` gets the expired time.
   */
  startWaiting(request: Request, wake: (waitMs: number) => void): void {
    for (const holder of this.#holders) {
      const waitMs = holder.yields ? noWait : this.#waitMs(request, holder);
      if (waitMs <= holder.expiredMs || (holder.timer !== null && holder.timer.waitMs <= waitMs)) continue;
      holder.timer?.cancel();
      const cancel = schedule(waitMs, () => {
        holder.timer = null;
        holder.expiredMs = waitMs;
        this.releases++;
        wake(waitMs);
      });
      holder.timer = { waitMs, cancel };
    }
  }

  /**
   * Lets requests pass every open inner transaction before an external call. The call is refused unless they have only read, so none has a
   * real lock. Above READ COMMITTED the tables that they have read are remembered, so that another's write to those is still a conflict.
   */
  yieldToCall(): void {
    this.releases++;
    for (const holder of this.#holders) {
      holder.yields = true;
      holder.noteActivity();
      if (!holder.isStrict) holder.lockedNames.clear();
    }
  }

  stop(): void {
    for (const holder of this.#holders) holder.noteActivity();
  }

  /**
   * Called when a request is made and when it ends. If the request comes from a holder's transaction or callback, that holder is not idle,
   * so its idle timer is cancelled.
   */
  noteActivity({ connection, mark }: Request): void {
    for (const holder of this.#holders)
      if (isWithin(connection, holder.connection) || (holder.mark !== null && isWithin(mark, holder.mark)))
        holder.noteActivity();
  }

  /** Whether another connection's transaction has failed and not rolled back, so that Postgres would refuse the request. */
  isBehindFailure({ connection }: Request): boolean {
    return this.#aborted !== null && !isRelated(connection, this.#aborted);
  }

  /**
   * Records a request that is about to run. If it shows that two inner transactions have interleaved on a table or lock, so that an update
   * may be lost, returns that table's or lock's name, once for each pair. Otherwise returns `null`. The top of this file has the rules.
   */
  record(request: Request): string | null {
    if (this.#lockers.size === 0) return null;
    const { names, locks } = request.footprint;
    let overlap: string | null = null;
    for (const holder of this.#holders) {
      if (holder.yields && !request.footprint.isWork) continue;
      if (this.#waitMs(request, holder) <= oneIteration || !this.#conflicts(request, holder)) continue;
      let overtaker = request.connection;
      while (overtaker.parent !== null && !isWithin(holder.connection, overtaker.parent)) overtaker = overtaker.parent;
      if (holder.overtakers.get(overtaker)) continue;
      const passesLock = locks.length > 0 && holder.hasSent(request);
      if (passesLock) overlap ??= locks[0]!;
      holder.overtakers.set(overtaker, passesLock);
      if (!this.#used.has(overtaker)) this.#used.set(overtaker, new Set());
    }
    for (const [overtaker, used] of this.#used)
      if (isWithin(request.connection, overtaker)) for (const name of names) used.add(name);
    this.#noteLocks(request);
    for (const { overtakers } of this.#lockersAround(request.connection)) {
      for (const [overtaker, isReported] of overtakers) {
        const shared = isReported ? undefined : names.find((name) => this.#used.get(overtaker)!.has(name));
        if (shared === undefined) continue;
        overtakers.set(overtaker, true);
        overlap ??= shared;
      }
    }
    return overlap;
  }

  /** Records that the request's logical connection has an inner transaction. Called after a BEGIN, and again after a SET TRANSACTION. */
  begin(request: Request, isStrict: boolean): void {
    const locker = this.#lockerOf(request);
    this.hasOverlapped ||= this.#lockers.size > 1;
    locker.hasTransaction = true;
    locker.isStrict = isStrict;
  }

  /** Records that the inner transaction of this connection has ended, and with it all transactions nested in it. */
  end(connection: LogicalConnection): void {
    for (const locker of this.#lockers.values()) {
      if (!isWithin(locker.connection, connection)) continue;
      locker.hasTransaction = false;
      this.#dropIfOver(locker);
    }
  }

  lock(request: Request): void {
    this.#lockerOf(request).advisoryLocks++;
    this.#noteLocks(request);
  }

  unlock(connection: LogicalConnection, isAll: boolean): void {
    const locking = [...this.#holders].filter(({ advisoryLocks }) => advisoryLocks > 0);
    // Each `pool.query` counts as a connection of its own, so an unlock may come from another connection than the lock did.
    const locker = locking.find((each) => each.connection === connection) ?? locking.at(-1);
    if (locker === undefined) return;
    locker.advisoryLocks = isAll ? 0 : locker.advisoryLocks - 1;
    this.#dropIfOver(locker);
  }

  /** Makes other connections wait for the inner transactions that `connection` is in, so that they do no work which a rollback would undo. */
  blockOthers(connection: LogicalConnection): void {
    for (const locker of this.#lockersAround(connection)) {
      this.#holders.add(locker);
      locker.yields = false;
    }
  }

  noteFailure(connection: LogicalConnection): void {
    this.blockOthers(connection);
    this.#aborted ??= this.#lockersAround(connection).find(({ hasTransaction }) => hasTransaction) ?? null;
  }

  noteRollback(): void {
    this.releases++;
    this.#aborted = null;
  }

  #lockerOf(request: Request): Locker {
    let locker = this.#lockers.get(request.connection);
    if (locker === undefined) {
      locker = new Locker(request);
      this.#lockers.set(request.connection, locker);
      if (locker.mark === null) this.#unmarked++;
    }
    return locker;
  }

  #dropIfOver(locker: Locker): void {
    if (locker.isOpen) return;
    if (locker.mark === null) this.#unmarked--;
    locker.noteActivity();
    this.#lockers.delete(locker.connection);
    if (this.#holders.delete(locker)) this.releases++;
    if (this.#aborted === locker) this.#aborted = null;
  }

  /** Returns the open inner transactions and advisory locks of `connection` and its parents, one entry per connection, innermost first. */
  #lockersAround(connection: LogicalConnection | null): Locker[] {
    if (connection === null) return [];
    const locker = this.#lockers.get(connection);
    return locker === undefined
      ? this.#lockersAround(connection.parent)
      : [locker, ...this.#lockersAround(connection.parent)];
  }

  /** Returns the tables and functions that the request counts as locking. Above READ COMMITTED, these include all that it reads. */
  #namesLockedBy({ connection, footprint }: Request): readonly string[] {
    return this.#lockersAround(connection).some(({ isStrict }) => isStrict) ? footprint.reads : footprint.locks;
  }

  #noteLocks(request: Request): void {
    const lockedNames = this.#namesLockedBy(request);
    if (!request.footprint.isWork && lockedNames.length === 0) return;
    for (const locker of this.#lockersAround(request.connection)) {
      this.#holders.add(locker);
      locker.yields = request.isBeforeCall;
      for (const name of lockedNames) locker.lockedNames.add(name);
      if (lockedNames.length > 0 && locker.lockRequests.length < maxLockRequests) locker.lockRequests.push(request);
    }
  }

  #conflicts(request: Request, holder: Locker): boolean {
    const { isWork, names } = request.footprint;
    // Above READ COMMITTED, a transaction must not see new rows in a table that it has read, so even a plain INSERT there is a conflict.
    return (holder.isStrict && isWork ? names : this.#namesLockedBy(request)).some((name) =>
      holder.lockedNames.has(name),
    );
  }

  /** Returns how long `holder` must be idle before the request stops waiting for it, since it may be awaiting that request. */
  #waitMs(request: Request, holder: Locker): number {
    if (isRelated(request.connection, holder)) return noWait;
    const conflicts = this.#conflicts(request, holder);
    const repeatsLock = (): boolean => conflicts && request.footprint.locks.length > 0 && holder.hasSent(request);
    if (holder.mark !== null && isWithin(request.mark, holder.mark)) return repeatsLock() ? parallelMs : noWait;
    const shortestMs = holder === this.#aborted ? parallelMs : oneIteration;
    const isNested = isWithin<Origin>(request.origin, holder) || isWithin(this.around(request.connection), holder);
    if (isNested) return repeatsLock() ? parallelMs : shortestMs;
    const isParallel =
      holder.mark !== null ||
      request.madeAt < holder.begunAt ||
      this.#lockersAround(request.connection).some(
        (own) =>
          !isWithin(holder.connection, own.connection) && own.askedAt < holder.begunAt && holder.askedAt < own.begunAt,
      );
    if (isParallel) return conflicts ? conflictMs : parallelMs;
    return repeatsLock() ? conflictMs : conflicts ? parallelMs : shortestMs;
  }
}

/** Whether `connection` must never wait for `holder`, because they are the same, or one runs inside the other's transaction. */
function isRelated(connection: LogicalConnection, holder: Locker): boolean {
  return isWithin(connection, holder.connection) || isWithin(holder.connection, connection);
}

/** Calls `callback` after `waitMs`, and returns a function that cancels the call. */
function schedule(waitMs: number, callback: () => void): () => void {
  if (waitMs === oneIteration) {
    const immediate = setImmediate(callback);
    return () => clearImmediate(immediate);
  }
  const timeout = setTimeout(callback, waitMs);
  return () => clearTimeout(timeout);
}
