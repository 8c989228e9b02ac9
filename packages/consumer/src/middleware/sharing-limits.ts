import type { SharingHazard } from '../model/deduplicator.ts';

// What stops sharing, and what becomes of the transaction in which it is found:
// - A handler uses the pool, directly or through an ORM. Its first handler runs normally. For a later one the pool call
//   fails with `SHARING_INTERRUPTED`, and the messages run again.
// - A handler sends `SET`, `RESET` or `set_config`. Its first handler commits alone. After a later one the messages run
//   again.
// - A later handler runs for five seconds. It rolls back. If the handler runs for five more, the earlier messages run
//   again beside it.
// - Three deadlocks within ten minutes. Each rolls back, and its messages run again.

/** No further handler starts in a transaction after this long, so that slow handlers hold neither locks nor effects back. */
export const longestSharingMs = 1_000;

const firstClaimSize = 16;
const growth = 4;

/** How many keys a partition's next transaction claims. Each key whose handler does not run leaves a dead row, which nothing vacuums. */
export class ClaimSize {
  #keys = firstClaimSize;

  get keys(): number {
    return this.#keys;
  }

  /** Records a transaction in which `started` messages ran for `durationMs`. */
  note(started: number, durationMs: number, isCommitted: boolean): void {
    if (started === 0) return;
    // Half of the time is left for handlers that are slower than these.
    const inTime = Math.floor((started * longestSharingMs) / 2 / Math.max(1, durationMs));
    const proven = isCommitted ? Math.max(this.#keys, growth * started) : Math.max(2, started);
    this.#keys = Math.max(1, Math.min(inTime, proven));
  }
}

const maxDeadlocks = 3;
const deadlockWindowMs = 600_000;

const reasons: Readonly<Record<SharingHazard, string>> = {
  pool: 'a handler used the pool, whose other connections cannot see the earlier messages of a shared transaction. Use only the client that the handler is given',
  settings:
    "a handler changed its role or a setting, which would apply to the transaction's other messages too. Set it for the whole pool",
  call: 'a handler used call, during which no transaction may be open. Make calls in a consumer of their own',
  blocked:
    'a handler ran for five seconds, perhaps waiting on another connection for an earlier message of its own transaction. Use only the client that the handler is given',
  deadlock: `${maxDeadlocks} shared transactions deadlocked within ten minutes, because each holds the locks of all its messages. Key the messages so that one partition updates each row`,
};

/** Decides when a consumer stops sharing transactions for good. */
export class SharingStop {
  #isStopped = false;
  #deadlocksAtMs: readonly number[] = [];

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Returns the warning if this hazard is the one that stops it, and otherwise `null`. */
  note(hazard: SharingHazard, nowMs: number): string | null {
    if (this.#isStopped) return null;
    if (hazard === 'deadlock') {
      this.#deadlocksAtMs = [...this.#deadlocksAtMs.filter((atMs) => nowMs - atMs < deadlockWindowMs), nowMs];
      if (this.#deadlocksAtMs.length < maxDeadlocks) return null;
    }
    this.#isStopped = true;
    return `This consumer now gives each message its own transaction: ${reasons[hazard]}, or remove messagesPerTransaction.`;
  }
}
