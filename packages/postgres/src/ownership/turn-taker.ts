import { emitWarning } from '@sendonce/foundation';
import { sharedInVersion } from '../model/copies.ts';
import { RerunRequested, StoreError } from '../model/errors.ts';
import type { Finding } from '../model/finding.ts';
import type { OpenRun, TurnState } from './run-turns.ts';
import { maxWithholdMs } from './withholding.ts';

/** What a {@link TurnTaker} needs of its run's transaction. */
export interface TurnTakerHost {
  /** The transaction's state among those that take turns, or `null` if it never takes turns, as with `trustAsyncContext`. */
  readonly turnState: TurnState | null;
  /** Resolves to whether the transaction has committed. */
  readonly outcome: Promise<boolean>;
  /** Returns the runs whose functions are running in the transactions of the same store. */
  openRuns(): Iterable<OpenRun>;
  /** Closes the connection, which a statement or cursor of the handler may still be blocking. The transaction then fails with `cause`. */
  abandon(cause: StoreError): void;
}

interface TurnTakerSession {
  readonly statementMs: number;
  readonly hasSucceeded: boolean;
  readonly closed: boolean;
  readonly failure: unknown;
  readonly changesSettings: boolean;
  readonly run: { readonly owner: object | null; report(finding: Finding): void } | null;
}

/** The result of a query or publish that its caller does not get yet, because the run is not proven to await it (see `escape/proof.ts`). */
export interface WithheldResult {
  /** Resolves when the result is passed on. */
  readonly release: Promise<void>;
  wake(): void;
}

/** How long a run may take to await a query or publish that it has started. After that it may be another run's job, so runs take turns. */
const maxUnawaitedMs = 1_000;

const turnsWarning = sharedInVersion('warning of turns', { isGiven: false });

/** A run's part in taking turns (`run-turns.ts`): whether its function runs (is *open*), its withheld results, and any due rerun. */
export class TurnTaker implements OpenRun {
  /** The error with which the run's transaction rolls back in order to run again, or `null`. */
  rerun: RerunRequested | null = null;
  /** Whether a result was still withheld when the run's function returned, so that the code awaiting it resumes later than usual. */
  hasDelayedWork = false;
  #withheld: Set<WithheldResult> | undefined;
  #leaveOpen: (() => void) | undefined;
  readonly #host: TurnTakerHost;
  readonly #session: TurnTakerSession;

  constructor(host: TurnTakerHost, session: TurnTakerSession) {
    this.#host = host;
    this.#session = session;
  }

  get isOpen(): boolean {
    return this.#leaveOpen !== undefined;
  }

  get turnState(): TurnState | null {
    return this.#host.turnState;
  }

  get withheld(): Set<WithheldResult> {
    this.#withheld ??= new Set();
    return this.#withheld;
  }

  /** A promise that resolves when all results that are withheld now have been passed on, or `null` if there are none. */
  get release(): Promise<unknown> | null {
    return this.#withheld?.size ? Promise.all(Array.from(this.#withheld, ({ release }) => release)) : null;
  }

  /** Whether a result may be withheld beyond `withheldMs`. Waiting may yet show that this run awaits it, or that no other run does. */
  mayWithhold(withheldMs: number): boolean {
    if (!this.isOpen && (!this.#session.hasSucceeded || this.#session.closed)) return false;
    // If another run has returned while an open one ran, a shared write buffer may have put its rows in that one's transaction. A rerun
    // would lose them, and ending the wait can cause one, so the limit is long. Otherwise it is short, as a queue's job may need the
    // result.
    return withheldMs <= (this.turnState!.turns.hasOvertakenRun ? maxWithholdMs : maxUnawaitedMs);
  }

  /** Whether the run has returned without awaiting a withheld result, or has had enough time to await it. */
  isOverdue(withheldMs: number): boolean {
    return !this.isOpen || withheldMs > maxUnawaitedMs;
  }

  /**
   * Whether withholding a result longer can prevent a rerun. Before turns begin, it always can. Afterwards it can only if this run started
   * without a turn, is not yet due for a rerun, and other runs are still running, since the result may belong to one of them.
   */
  get gainsByWaiting(): boolean {
    const turnState = this.turnState!;
    const { turns } = turnState;
    return (
      !turns.areTaken ||
      (turns.lacksTurn(turnState) && this.rerun === null && turns.possibleOwners(turnState).length > 0)
    );
  }

  get statementMs(): number {
    return this.#session.statementMs;
  }

  get outcome(): Promise<boolean> {
    return this.#host.outcome.then((isCommitted) => isCommitted && this.#session.hasSucceeded);
  }

  get others(): OpenRun[] {
    return [...this.#host.openRuns()].filter((run) => run !== this);
  }

  /** Registers that the run's function is starting. If turns began while it waited for a connection, throws so that it reruns in a turn. */
  open(): void {
    const { turnState } = this;
    if (turnState?.turns.lacksTurn(turnState)) throw this.rerunAtEnd();
    this.#leaveOpen ??= turnState?.turns.open.add(this);
  }

  /** Registers the end of the run's function, and wakes the waits for its withheld results, which decide anew whether to pass them on. */
  close(): void {
    if (this.isOpen) this.turnState!.turns[this.#session.hasSucceeded ? 'returnedRuns' : 'failedRuns']++;
    this.#leaveOpen?.();
    this.#leaveOpen = undefined;
    if (this.#withheld !== undefined) for (const work of this.#withheld) work.wake();
  }

  /**
   * Repeats a run whose function has returned, if withholding a result may have harmed the code that awaited it: the closing session has cut
   * that code off, or it would go on without the run's settings. The rerun has a turn, so nothing is withheld from it.
   */
  rerunIfHarmedByDelay(): void {
    const { failure, changesSettings } = this.#session;
    if (this.#withheld?.size || (this.hasDelayedWork && (failure !== null || changesSettings))) this.rerunAtEnd();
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

  /** Makes runs take turns, and warns the user, because a query or publish in this run's async context may be another run's job. */
  noteUnproven(site: Finding['site']): void {
    if (this.turnState === null) return;
    this.turnState.turns.noteUnproven(this);
    const { run } = this.#session;
    if (run?.owner) run.report({ kind: 'unproven', what: 'a query or publish', site });
    else if (!turnsWarning.isGiven) {
      turnsWarning.isGiven = true;
      emitWarning(
        `Handlers now run one at a time, because a query at ${site() ?? 'an unknown place'} comes from a queue or a callback, which may run one handler's job as another's. Pass the function that takes the job to joined(), as in joined(pLimit(5)), or use the handler's client.`,
        'SENDONCE_TAKING_TURNS',
      );
    }
  }
}
