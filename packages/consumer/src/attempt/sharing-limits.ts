import type { SharingHazard } from '@sendonce/foundation';

// A consumer stops sharing transactions for good when the deduplicator reports one of these hazards:
//
// - `pool`: a handler uses the pool, directly or through an ORM. If it is the transaction's first handler, it runs normally. In a later
//   handler the pool call fails with `SHARING_INTERRUPTED`, and the transaction's messages run again.
// - `settings`: a handler sends `SET`, `RESET` or `set_config`. If it is the first handler, its message commits alone. After a later
//   handler, the transaction's messages run again.
// - `call`: a handler uses `call`. That fails with `SHARING_INTERRUPTED` even in the first handler, and the messages run again.
// - `blocked`: a handler other than the first runs for five seconds, and the transaction rolls back. If the handler runs for five more, the
//   earlier messages run again while it is still running.
// - `deadlock`: three shared transactions deadlock within ten minutes. Each rolls back, and its messages run again.

/**
 * No further handler starts in a shared transaction after this long, so that slow handlers neither hold locks nor delay commits for long.
 */
export const longestSharingMs = 1_000;

const firstClaimSize = 16;
const growth = 4;

/**
 * Decides how many keys a partition's next shared transaction claims. Claiming too many has a cost: each key whose handler does not run
 * leaves a dead row, which nothing vacuums. So the number grows only after commits, and is limited by how fast the handlers were.
 */
export class ClaimSize {
  #keys = firstClaimSize;

  get keys(): number {
    return this.#keys;
  }

  /** Records a transaction in which `started` messages ran for `durationMs`. */
  note(started: number, durationMs: number, isCommitted: boolean): void {
    if (started === 0) return;
    // The next transaction is sized for half of `longestSharingMs`, which leaves room for handlers that are slower than these were.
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

  /** Records a hazard. Returns the warning to log if this hazard stops the sharing, and otherwise `null`. */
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
