/**
 * Makes the transactions of one handler exclude each other, as they do on connections of their own.
 *
 * They share one Postgres transaction, in which a lock blocks nobody: two that lock a row, read it and write it would lose an update. So a
 * connection takes the turn with its transaction's first write or lock, or with an advisory lock, and the requests of other connections wait
 * until it ends. Above READ COMMITTED a read takes the turn too.
 *
 * The holder may itself be waiting for such a request, as when it awaits `repository.save`. Then both would wait for ever, so a request gives
 * up once the holder has been idle for some time. That time depends on what is known:
 *
 * | The request is                                              | It waits for an idle holder                    |
 * | ----------------------------------------------------------- | ---------------------------------------------- |
 * | nested: made in the holder's function (see `CallbackMark`)  | not at all                                     |
 * | parallel: made elsewhere, or before the holder had begun    | 1 s, and 10 s if both lock one table           |
 * | of unknown origin, as on a bare pool                        | one turn of the event loop                     |
 * | the holder's own lock again, which would block it outside   | at least 1 s                                   |
 *
 * A request that passes the holder at a table which both lock has overtaken it. That still equals a serial order, holder first, unless the holder
 * then uses a table that the overtaker has used. That is reported, and so is passing the holder's own lock, which may guard work on any connection.
 */
import { isDeepStrictEqual } from 'node:util';
import { type CallbackMark, isWithin, type Request, type Sender, tick } from './sender.ts';

const noWait = -1;
const loopTurn = 0;
const parallelMs = 1_000;
const conflictMs = 10_000;
/** A holder remembers this many of its locking requests. Later ones still count by their tables. */
const maxLockRequests = 100;

/** The time in which one sender has a transaction or an advisory lock. */
class Turn {
  readonly sender: Sender;
  readonly mark: CallbackMark | null;
  readonly askedAt: number;
  readonly begunAt = tick();
  /** The tables and functions on which it excludes others. */
  readonly lockedNames = new Set<string>();
  readonly lockRequests: Request[] = [];
  readonly overtakers = new Set<Sender>();
  hasTransaction = false;
  advisoryLocks = 0;
  /** Whether its isolation level is above READ COMMITTED. */
  isStrict = false;
  /** The longest wait that has run out. Requests that would wait no longer than this pass. */
  expiredMs = noWait;
  timer: { readonly waitMs: number; cancel(): void } | null = null;

  constructor({ sender, mark, opensMark, madeAt }: Request) {
    this.sender = sender;
    this.mark = opensMark ? mark : null;
    this.askedAt = madeAt;
  }

  /** Whether it has locked with the same text and values. */
  hasSent({ statements, values }: Request): boolean {
    return this.lockRequests.some((own) => isDeepStrictEqual([own.statements, own.values], [statements, values]));
  }

  noteActivity(): void {
    this.timer?.cancel();
    this.timer = null;
    // A holder that has let a long wait run out awaits other code, and would stall it again.
    if (this.expiredMs === loopTurn) this.expiredMs = noWait;
  }
}

export class Turns {
  /** Whether two senders have had a transaction at once. */
  hasOverlapped = false;
  readonly #turns = new Map<Sender, Turn>();
  readonly #holders = new Set<Turn>();
  /** The names that each overtaker has used since it overtook a holder. */
  readonly #used = new Map<Sender, Set<string>>();
  /** The holder whose failed statement has aborted the Postgres transaction, until it rolls back. */
  #aborted: Turn | null = null;

  /** Whether an advisory lock of the session was taken and not unlocked. */
  get hasAdvisoryLock(): boolean {
    return [...this.#holders].some(({ advisoryLocks }) => advisoryLocks > 0);
  }

  mustWait(request: Request): boolean {
    for (const holder of this.#holders) if (this.#waitMs(request, holder) > holder.expiredMs) return true;
    return false;
  }

  /** Called when nothing can run. `wake` is called when the request's shortest wait for a holder has run out. */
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

  /** Ends all waits. */
  stop(): void {
    for (const holder of this.#holders) holder.noteActivity();
  }

  /** A request that is made or has ended shows that its transaction, and those around it, are not idle. */
  noteActivity({ sender, mark }: Request): void {
    for (const holder of this.#holders)
      if (isWithin(sender, holder.sender) || (holder.mark !== null && isWithin(mark, holder.mark)))
        holder.noteActivity();
  }

  /** Whether another connection's transaction has failed and not rolled back, so that Postgres would refuse the request. */
  isBehindFailure({ sender }: Request): boolean {
    return this.#aborted !== null && !isRelated(sender, this.#aborted);
  }

  /** Records a statement that is about to run. Returns the name at which its transaction was overtaken with harm, or `null`. */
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

  /** Called after a BEGIN, and after SET TRANSACTION. */
  begin(request: Request, isStrict: boolean): void {
    const turn = this.#turnOf(request);
    this.hasOverlapped ||= this.#turns.size > 1;
    turn.hasTransaction = true;
    turn.isStrict = isStrict;
  }

  /** The sender has no transaction any more, and neither have the senders that were opened in it. */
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
    // A pool's `query` unlocks on another sender than it has locked on.
    const turn = locking.find((each) => each.sender === sender) ?? locking.at(-1);
    if (turn === undefined) return;
    turn.advisoryLocks = isAll ? 0 : turn.advisoryLocks - 1;
    this.#dropIfOver(turn);
  }

  /** Gives the turn to the sender's transaction, whose rollback could otherwise undo the work of others. */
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

  /** The turns to which the sender's statements belong, its own first. */
  #turnsAround(sender: Sender | null): Turn[] {
    if (sender === null) return [];
    const turn = this.#turns.get(sender);
    return turn === undefined ? this.#turnsAround(sender.parent) : [turn, ...this.#turnsAround(sender.parent)];
  }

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
    // A strict holder must not see a row that is inserted into a table which it has read.
    return (holder.isStrict && isWork ? names : this.#namesLockedBy(request)).some((name) =>
      holder.lockedNames.has(name),
    );
  }

  /** The table at the top of this file. */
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

/** Whether the sender works in the holder's transaction, or is the one that ends it along with its own. */
function isRelated(sender: Sender, holder: Turn): boolean {
  return isWithin(sender, holder.sender) || isWithin(holder.sender, sender);
}

/** Returns how to cancel the call. */
function schedule(waitMs: number, callback: () => void): () => void {
  if (waitMs === loopTurn) {
    const immediate = setImmediate(callback);
    return () => clearImmediate(immediate);
  }
  const timeout = setTimeout(callback, waitMs);
  return () => clearTimeout(timeout);
}
