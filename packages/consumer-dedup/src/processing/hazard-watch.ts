import type { CallRecords } from '@sendonce/postgres';
import { DedupError } from '../model/errors.ts';
import type { SharingHazard } from '../model/handler.ts';
import type { DedupTransaction } from '../model/store.ts';

/** Well above Postgres's `deadlock_timeout` of one second, so that the deadlocks it can see are reported as such. */
const blockedMs = 5_000;
const deadlockState = '40P01';
const maxCauses = 10;

/**
 * Finds handlers of one shared transaction that would have another result in their own. The first handler finds what it would find alone,
 * so it runs undisturbed and merely stays the only one. A later one is interrupted, and the transaction must roll back.
 */
export class HazardWatch {
  hazard: SharingHazard | null = null;
  #calls = 0;
  /** The call whose use of the pool counts. Work that outlives its handler is not ordered with later messages anyway. */
  #watched: number | null = null;
  /** Resolves when the handler that is running has ended, which may be after its transaction. */
  #running: Promise<void> | null = null;
  /** How long a message that runs alone would wait for its handler. */
  #limitMs: number | null = null;

  /** Runs a handler. Rejects before it has ended if it blocks. */
  call<T>(transaction: DedupTransaction<unknown>, handler: () => Promise<T>): Promise<T> {
    const call = ++this.#calls;
    const onUse = (): Error | null => {
      if (this.#watched !== call) return null;
      this.hazard ??= 'pool';
      // Once sent, a statement could neither see the earlier messages' effects nor be rolled back.
      return call === 1 ? null : interrupted('used the pool');
    };
    this.#watched = call;
    const running = transaction.watchPool ? transaction.watchPool(onUse, handler) : handler();
    const end = (): void => {
      this.#watched = null;
      this.#running = null;
      clearTimeout(timer);
    };
    this.#running = running.then(end, end);
    this.#limitMs = transaction.maxTransactionMs ?? null;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const giveUp = (): void => {
      this.hazard ??= 'blocked';
      reject(interrupted('blocked'));
    };
    const timer = call === 1 ? undefined : setTimeout(giveUp, blockedMs).unref();
    running.then(resolve, reject);
    return promise;
  }

  /** Called when a handler has ended. Returns why the transaction must roll back although it succeeded, or `null`. */
  afterCall(transaction: DedupTransaction<unknown>): Error | null {
    // Later handlers would inherit the settings, and so would the deferred triggers of earlier ones.
    if (transaction.changesSettings) this.hazard ??= 'settings';
    return this.hazard === null || this.#calls === 1 ? null : interrupted('cannot share a transaction');
  }

  /** For a handler that is about to make an external call. The transaction holds other messages' keys, so even the first is interrupted. */
  readonly #refuseCall = (): never => {
    this.hazard ??= 'call';
    throw interrupted('made a call');
  };

  readonly callRecords: CallRecords = {
    found: null,
    runningWrites: null,
    admit: this.#refuseCall,
    during: this.#refuseCall,
    write: this.#refuseCall,
    record: this.#refuseCall,
    removeWithCommit() {},
    onEnd() {},
  };

  noteError(error: unknown): void {
    let at = error;
    for (let depth = 0; depth < maxCauses && at instanceof Error; depth++, at = at.cause)
      if ('code' in at && at.code === deadlockState) this.hazard ??= 'deadlock';
  }

  /**
   * The rollback frees a handler that waited for a lock, and it should end before others run. The wait is limited, because it may be
   * waiting for their effects instead.
   */
  afterRollback(): Promise<void> {
    return this.#awaitRunning(Math.min(blockedMs, this.#limitMs ?? blockedMs));
  }

  /** Called when the earlier messages have their outcomes: a handler that still runs may use the pool, and ends before it is repeated. */
  beforeRepeat(): Promise<void> {
    this.#watched = null;
    return this.#awaitRunning(this.#limitMs);
  }

  async #awaitRunning(limitMs: number | null): Promise<void> {
    if (this.#running === null) return;
    const waited = Promise.withResolvers<void>();
    const timer = limitMs === null ? undefined : setTimeout(waited.resolve, limitMs);
    await Promise.race([this.#running, waited.promise]);
    clearTimeout(timer);
  }
}

export function interrupted(what: string): DedupError {
  return new DedupError(
    `a handler ${what} while earlier messages of its transaction were uncommitted; each message runs again in its own. Let this error propagate`,
    { code: 'SHARING_INTERRUPTED', retriable: true },
  );
}
