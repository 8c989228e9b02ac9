import { emitWarning } from '@sendonce/foundation';
import { sharedInVersion } from '../model/copies.ts';
import { RerunRequested, StoreError } from '../model/errors.ts';
import type { Finding } from '../model/finding.ts';
import { maxHoldMs } from './holding.ts';
import type { Seat, SeatedRun } from './run-turns.ts';

/** What a run needs of its transaction. */
export interface RunHost {
  /** The transaction's place in the turns, or `null` if its async context is trusted. */
  readonly seat: Seat | null;
  /** Resolves to whether the transaction has committed. */
  readonly outcome: Promise<boolean>;
  /** Returns the runs whose functions are running in the transactions of the same store. */
  openRuns(): Iterable<SeatedRun>;
  /** Closes the connection, which a statement or cursor of the handler may still be blocking. `cause` becomes the transaction's fault. */
  abandon(cause: StoreError): void;
}

/** What a run needs of its session. */
interface RunSession {
  readonly statementMs: number;
  readonly hasSucceeded: boolean;
  readonly closed: boolean;
  readonly failure: unknown;
  readonly changesSettings: boolean;
  readonly attempt: { readonly owner: object | null; report(finding: Finding): void } | null;
}

/** Work whose result is held back, because the run does not await it yet (see `escape/proof.ts`). */
export interface HeldWork {
  /** Resolves when the result is passed on. */
  readonly release: Promise<void>;
  wake(): void;
}

/** How long a run may take to await its work. */
const maxUnawaitedMs = 1_000;

const turnsWarning = sharedInVersion('warning of turns', { isGiven: false });

/** A handler, or a function of `sendonce.transaction`, as one of the runs whose work must be kept apart (see `run-turns.ts`). */
export class Run implements SeatedRun {
  /** The error with which the run's transaction rolls back in order to run again, or `null`. */
  rerun: RerunRequested | null = null;
  /** Whether work was still held back when the run's function returned. Without the hold, it might have ended by then. */
  hasDelayedWork = false;
  #held: Set<HeldWork> | undefined;
  #leaveOpen: (() => void) | undefined;
  readonly #host: RunHost;
  readonly #session: RunSession;

  constructor(host: RunHost, session: RunSession) {
    this.#host = host;
    this.#session = session;
  }

  get isOpen(): boolean {
    return this.#leaveOpen !== undefined;
  }

  get seat(): Seat | null {
    return this.#host.seat;
  }

  get held(): Set<HeldWork> {
    this.#held ??= new Set();
    return this.#held;
  }

  /** A promise that resolves when the work that is held back now has been released, or `null` if there is none. */
  get release(): Promise<unknown> | null {
    return this.#held?.size ? Promise.all(Array.from(this.#held, ({ release }) => release)) : null;
  }

  /**
   * Returns whether to go on holding back a result, which may yet prove that no other run awaits it. Once the run's function has returned,
   * or is overdue, the turns begin, so that no further run starts.
   */
  keepsHolding(heldMs: number): boolean {
    const seat = this.seat!;
    const { turns } = seat;
    if (!this.isOpen && (!this.#session.hasSucceeded || this.#session.closed)) return false;
    // A rerun would undo what a shared buffer has written here for runs that have ended. If none has, a limiter is not kept waiting.
    if (heldMs > (turns.hasOvertakenRun ? maxHoldMs : maxUnawaitedMs)) return false;
    if (!this.isOpen || heldMs > maxUnawaitedMs) turns.beginAfter(seat);
    return !turns.areTaken || (turns.lacksTurn(seat) && this.rerun === null && turns.possibleOwners(seat).length > 0);
  }

  get statementMs(): number {
    return this.#session.statementMs;
  }

  get outcome(): Promise<boolean> {
    return this.#host.outcome.then((isCommitted) => isCommitted && this.#session.hasSucceeded);
  }

  get others(): SeatedRun[] {
    return [...this.#host.openRuns()].filter((run) => run !== this);
  }

  /** Called before the run's function. Throws if the run has waited for its connection since before runs took turns. */
  open(): void {
    const { seat } = this;
    if (seat?.turns.lacksTurn(seat)) throw this.rerunAtEnd();
    this.#leaveOpen ??= seat?.turns.open.add(this);
  }

  /** Called when the run's function has ended. */
  close(): void {
    if (this.isOpen) this.seat!.turns[this.#session.hasSucceeded ? 'returnedRuns' : 'failedRuns']++;
    this.#leaveOpen?.();
    this.#leaveOpen = undefined;
    if (this.#held !== undefined) for (const work of this.#held) work.wake();
  }

  /**
   * Called when the session of a function that has returned closes. Delayed work may have been cut off, or may lack the run's settings from
   * now on. The next run takes its turn, and so holds nothing back.
   */
  rerunIfHarmedByHold(): void {
    const { failure, changesSettings } = this.#session;
    if (this.#held?.size || (this.hasDelayedWork && (failure !== null || changesSettings))) this.rerunAtEnd();
  }

  rerunAtEnd(
    reason = 'this run has overlapped with work of unknown origin, and runs again in its turn',
  ): RerunRequested {
    this.rerun ??= new RerunRequested(reason);
    return this.rerun;
  }

  abandon(): void {
    this.#host.abandon(new StoreError(this.rerunAtEnd().message, { code: 'TRANSACTION_CLOSED' }));
  }

  /** Notes work in this run's async context that may be another run's job. */
  noteDoubt(site: Finding['site']): void {
    if (this.seat === null) return;
    this.seat.turns.noteDoubt(this);
    const { attempt } = this.#session;
    if (attempt?.owner) attempt.report({ kind: 'doubt', what: 'a query or publish', site });
    else if (!turnsWarning.isGiven) {
      turnsWarning.isGiven = true;
      emitWarning(
        `Handlers now run one at a time, because a query at ${site() ?? 'an unknown place'} comes from a queue or a callback, which may run one handler's job as another's. Pass the function that takes the job to joined(), as in joined(pLimit(5)), or use the handler's client.`,
        'SENDONCE_TAKING_TURNS',
      );
    }
  }
}
