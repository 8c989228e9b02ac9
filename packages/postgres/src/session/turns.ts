/**
 * Decides which of a handler's connections may send next, so that its inner transactions exclude each other as they would on real
 * connections.
 *
 * The handler's code believes that it has several connections (each is a `Sender`), but all share one Postgres transaction, in which a lock
 * blocks nobody. If requests simply ran in the order of their arrival, two inner transactions could both lock a row, read it and write it,
 * and one update would be lost. So they take turns:
 *
 * 1. Connection A begins a transaction. As long as it only reads, it holds nobody up.
 * 2. A writes or locks, or takes an advisory lock. That makes it a *holder*: a connection that others must wait for. Above READ COMMITTED,
 *    a read makes it a holder too.
 * 3. Connection B makes a request. It waits in request-queue.ts, while A's requests pass.
 * 4. A commits or rolls back, or releases its advisory lock. B's request runs.
 *
 * But A may itself be awaiting B's request, as when its callback awaits `repository.save`, which uses another connection. Then both would
 * wait for ever. So a request stops waiting once the holder has been idle for some time, which depends on where the request was made:
 *
 * | The request                                                       | How long it waits for an idle holder  |
 * | ----------------------------------------------------------------- | ------------------------------------- |
 * | is nested: made in the holder's callback (see `CallbackMark`)     | not at all                            |
 * | is parallel: made outside that callback, or before the BEGIN ran  | 1 s, or 10 s if both lock one table   |
 * | is of unknown origin, as on a bare pool                           | one iteration of the event loop       |
 * | repeats the holder's own lock, which Postgres would have blocked  | at least 1 s                          |
 *
 * A request that stops waiting, and locks a table that the holder has locked, has *overtaken* the holder. The result still equals a serial
 * order, holder first, unless the holder then uses a table that the overtaker has used. That case is reported as a warning. We also warn
 * when a request stops waiting and takes the very same lock as the holder, since that lock may guard work on any connection.
 */
import { isDeepStrictEqual } from 'node:util';
import { type CallbackMark, isWithin, type Request, type Sender, tick } from './sender.ts';

/** `noWait` and `loopTurn` are special waiting times: none at all, and one iteration of the event loop. */
const noWait = -1;
const loopTurn = 0;
const parallelMs = 1_000;
const conflictMs = 10_000;
/** How many locking requests are kept per connection, to recognise a repeat of one. Of later requests, only the locked tables are kept. */
const maxLockRequests = 100;

/**
 * The state of one of the handler's logical connections (a `Sender`), for as long as it has an inner transaction or an advisory lock. Other
 * connections wait for it only once it has become a holder (step 2 at the top of this file).
 */
class Turn {
  readonly sender: Sender;
  readonly mark: CallbackMark | null;
  /** The logical time (see `tick`) at which the BEGIN or lock request was made. `begunAt` is the logical time at which it finished. */
  readonly askedAt: number;
  readonly begunAt = tick();
  /** The tables and functions that this connection has locked, as far as its SQL text shows. Above READ COMMITTED, reads count too. */
  readonly lockedNames = new Set<string>();
  readonly lockRequests: Request[] = [];
  readonly overtakers = new Set<Sender>();
  hasTransaction = false;
  advisoryLocks = 0;
  /** Whether the inner transaction's isolation level is above READ COMMITTED. */
  isStrict = false;
  /** The longest idle timer that has expired for this connection. A request whose waiting time is no longer than this runs at once. */
  expiredMs = noWait;
  timer: { readonly waitMs: number; cancel(): void } | null = null;

  constructor({ sender, mark, opensMark, madeAt }: Request) {
    this.sender = sender;
    this.mark = opensMark ? mark : null;
    this.askedAt = madeAt;
  }

  /** Whether this connection has already sent a locking request with the same text and values. */
  hasSent({ statements, values }: Request): boolean {
    return this.lockRequests.some((own) => isDeepStrictEqual([own.statements, own.values], [statements, values]));
  }

  noteActivity(): void {
    this.timer?.cancel();
    this.timer = null;
    // Only the shortest wait, one iteration of the event loop, starts anew. If a longer one has expired, this connection evidently awaits
    // requests on other connections. That wait stays expired, since otherwise each of those requests would be delayed by it again.
    if (this.expiredMs === loopTurn) this.expiredMs = noWait;
  }
}

export class Turns {
  /** Whether two of the handler's logical connections have had inner transactions open at the same time. */
  hasOverlapped = false;
  readonly #turns = new Map<Sender, Turn>();
  readonly #holders = new Set<Turn>();
  /** For each logical connection that has overtaken a holder (see the top of this file), the tables and functions that it has used since. */
  readonly #used = new Map<Sender, Set<string>>();
  /** The logical connection whose failed statement has aborted the shared Postgres transaction, or `null` once it has rolled back. */
  #aborted: Turn | null = null;

  /** Whether the handler has taken a session-level advisory lock and not released it. */
  get hasAdvisoryLock(): boolean {
    return [...this.#holders].some(({ advisoryLocks }) => advisoryLocks > 0);
  }

  mustWait(request: Request): boolean {
    for (const holder of this.#holders) if (this.#waitMs(request, holder) > holder.expiredMs) return true;
    return false;
  }

  /**
   * Starts an idle timer for each connection that holds `request` up. When one expires, the request stops waiting for that connection, and
   * `wake` is called. The request queue calls this method when none of its requests can run.
   */
  startWaiting(request: Request, wake: () => void): void {
    for (const holder of this.#holders) {
      const waitMs = this.#waitMs(request, holder);
      if (waitMs <= holder.expiredMs || (holder.timer !== null && holder.timer.waitMs <= waitMs)) continue;
      holder.timer?.cancel();
      const cancel = schedule(waitMs, () => {
        holder.timer = null;
        holder.expiredMs = waitMs;
        wake();
      });
      holder.timer = { waitMs, cancel };
    }
  }

  /** Cancels all idle timers. */
  stop(): void {
    for (const holder of this.#holders) holder.noteActivity();
  }

  /**
   * Called when a request is made and when it ends. If the request comes from a holder's transaction or callback, that holder is not idle,
   * so its idle timer is cancelled.
   */
  noteActivity({ sender, mark }: Request): void {
    for (const holder of this.#holders)
      if (isWithin(sender, holder.sender) || (holder.mark !== null && isWithin(mark, holder.mark)))
        holder.noteActivity();
  }

  /** Whether another connection's transaction has failed and not rolled back, so that Postgres would refuse the request. */
  isBehindFailure({ sender }: Request): boolean {
    return this.#aborted !== null && !isRelated(sender, this.#aborted);
  }

  /**
   * Records a request that is about to run. Returns the name of a table or lock if the request shows that two inner transactions have
   * interleaved on it in a way that may change the result (see "overtaken" at the top of this file); otherwise `null`.
   */
  record(request: Request): string | null {
    if (this.#turns.size === 0) return null;
    const { names, locks } = request.footprint;
    let passedLock: string | undefined;
    for (const holder of this.#holders) {
      if (this.#waitMs(request, holder) === noWait || !this.#conflicts(request, holder)) continue;
      if (holder.hasSent(request)) passedLock ??= locks[0];
      let overtaker = request.sender;
      while (overtaker.parent !== null && !isWithin(holder.sender, overtaker.parent)) overtaker = overtaker.parent;
      holder.overtakers.add(overtaker);
      if (!this.#used.has(overtaker)) this.#used.set(overtaker, new Set());
    }
    for (const [overtaker, used] of this.#used)
      if (isWithin(request.sender, overtaker)) for (const name of names) used.add(name);
    this.#noteLocks(request);
    const overtakers = this.#turnsAround(request.sender).flatMap((turn) => [...turn.overtakers]);
    return (
      passedLock ?? names.find((name) => overtakers.some((overtaker) => this.#used.get(overtaker)!.has(name))) ?? null
    );
  }

  /** Records that the request's logical connection has an inner transaction. Called after a BEGIN, and again after a SET TRANSACTION. */
  begin(request: Request, isStrict: boolean): void {
    const turn = this.#turnOf(request);
    this.hasOverlapped ||= this.#turns.size > 1;
    turn.hasTransaction = true;
    turn.isStrict = isStrict;
  }

  /** Records that the inner transaction of this logical connection has ended, and with it all transactions nested in it. */
  end(sender: Sender): void {
    for (const turn of this.#turns.values()) {
      if (!isWithin(turn.sender, sender)) continue;
      turn.hasTransaction = false;
      this.#dropIfOver(turn);
    }
  }

  lock(request: Request): void {
    this.#turnOf(request).advisoryLocks++;
    this.#noteLocks(request);
  }

  unlock(sender: Sender, isAll: boolean): void {
    const locking = [...this.#holders].filter(({ advisoryLocks }) => advisoryLocks > 0);
    // Each `pool.query` counts as a connection of its own, so an unlock may come from another connection than the lock did.
    const turn = locking.find((each) => each.sender === sender) ?? locking.at(-1);
    if (turn === undefined) return;
    turn.advisoryLocks = isAll ? 0 : turn.advisoryLocks - 1;
    this.#dropIfOver(turn);
  }

  /** Makes other connections wait for the inner transactions that `sender` is in, so that they do no work which a rollback would undo. */
  take(sender: Sender): void {
    for (const turn of this.#turnsAround(sender)) this.#holders.add(turn);
  }

  noteFailure(sender: Sender): void {
    this.take(sender);
    this.#aborted ??= this.#turnsAround(sender).find(({ hasTransaction }) => hasTransaction) ?? null;
  }

  noteRollback(): void {
    this.#aborted = null;
  }

  #turnOf(request: Request): Turn {
    if (!this.#turns.has(request.sender)) this.#turns.set(request.sender, new Turn(request));
    return this.#turns.get(request.sender)!;
  }

  #dropIfOver(turn: Turn): void {
    if (turn.hasTransaction || turn.advisoryLocks > 0) return;
    turn.noteActivity();
    this.#turns.delete(turn.sender);
    this.#holders.delete(turn);
    if (this.#aborted === turn) this.#aborted = null;
  }

  /**
   * Returns the state of `sender` (a logical connection), followed by that of each nested `sendonce.transaction` around it, innermost first.
   * A connection that has neither an inner transaction nor an advisory lock has no state, and is left out.
   */
  #turnsAround(sender: Sender | null): Turn[] {
    if (sender === null) return [];
    const turn = this.#turns.get(sender);
    return turn === undefined ? this.#turnsAround(sender.parent) : [turn, ...this.#turnsAround(sender.parent)];
  }

  /** Returns the names that the request counts as locking. Above READ COMMITTED, these include all that it reads. */
  #namesLockedBy({ sender, footprint }: Request): readonly string[] {
    return this.#turnsAround(sender).some(({ isStrict }) => isStrict) ? footprint.reads : footprint.locks;
  }

  #noteLocks(request: Request): void {
    const lockedNames = this.#namesLockedBy(request);
    if (!request.footprint.isWork && lockedNames.length === 0) return;
    for (const turn of this.#turnsAround(request.sender)) {
      this.#holders.add(turn);
      for (const name of lockedNames) turn.lockedNames.add(name);
      if (lockedNames.length > 0 && turn.lockRequests.length < maxLockRequests) turn.lockRequests.push(request);
    }
  }

  #conflicts(request: Request, holder: Turn): boolean {
    const { isWork, names } = request.footprint;
    // Above READ COMMITTED, a transaction must not see new rows in a table that it has read, so even a plain INSERT there is a conflict.
    return (holder.isStrict && isWork ? names : this.#namesLockedBy(request)).some((name) =>
      holder.lockedNames.has(name),
    );
  }

  /** Returns how long the request waits for the connection `holder` while that is idle. See the table at the top of this file. */
  #waitMs(request: Request, holder: Turn): number {
    if (isRelated(request.sender, holder)) return noWait;
    const conflicts = this.#conflicts(request, holder);
    const repeatsLock = conflicts && holder.hasSent(request);
    if (holder.mark !== null && isWithin(request.mark, holder.mark))
      return repeatsLock && request.footprint.locks.length > 0 ? parallelMs : noWait;
    const isParallel =
      holder.mark !== null ||
      request.madeAt < holder.begunAt ||
      this.#turnsAround(request.sender).some(
        (own) => !isWithin(holder.sender, own.sender) && own.askedAt < holder.begunAt && holder.askedAt < own.begunAt,
      );
    if (isParallel) return conflicts ? conflictMs : parallelMs;
    return repeatsLock || holder === this.#aborted ? parallelMs : loopTurn;
  }
}

/**
 * Whether the logical connection `sender` must never wait for `holder`, because it is the same connection, or one of the two runs inside the
 * other's transaction.
 */
function isRelated(sender: Sender, holder: Turn): boolean {
  return isWithin(sender, holder.sender) || isWithin(holder.sender, sender);
}

/** Calls `callback` after `waitMs`, and returns a function that cancels the call. */
function schedule(waitMs: number, callback: () => void): () => void {
  if (waitMs === loopTurn) {
    const immediate = setImmediate(callback);
    return () => clearImmediate(immediate);
  }
  const timeout = setTimeout(callback, waitMs);
  return () => clearTimeout(timeout);
}
