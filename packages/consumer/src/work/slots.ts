import type { Runtime } from '@sendonce/foundation';

/**
 * While first attempts are waiting for a slot, retries that fail may use only this share of the slots' time.
 *
 * Slow failures take time from the other record keys. The consumer limits failing retries to 5% of the handlers' time, but cannot foresee a
 * first failure. Give calls a short `timeoutMs`.
 */
const retryShare = 0.05;

/** A message's first attempt, a retry after a failure, or (`due`) an attempt after the wait that a `NotYetError` asked for. */
export type AttemptKind = 'first' | 'retry' | 'due';

/**
 * Shares a partition's `concurrency` between first attempts and the retries of held keys. A downstream service may take seconds to fail, so
 * if slots were granted in the order of their requests, retries would starve the healthy keys. If first attempts always came first, a key
 * whose problem is fixed would never recover under a backlog. Retries therefore get a small share.
 *
 * A message whose wait is over has not failed, so it may use any slot, and alternates with the others. It starts even while first attempts
 * may not, since only its end makes room for them.
 */
export class ConcurrencySlots {
  readonly #size: number;
  readonly #runtime: Runtime;
  /** Returns whether first attempts may start. */
  readonly #isOpen: () => boolean;
  readonly #waiting: Record<AttemptKind, ((hasSlot: boolean) => void)[]> = { first: [], retry: [], due: [] };
  readonly #running: Record<AttemptKind, number> = { first: 0, retry: 0, due: 0 };
  /** Until this time retries have used up their share, and start only if no first attempt is waiting. */
  #retriesFromMs = Number.NEGATIVE_INFINITY;
  #lastGranted: AttemptKind = 'first';
  #isClosed = false;

  constructor(size: number, runtime: Runtime, isOpen: () => boolean) {
    this.#size = size;
    this.#runtime = runtime;
    this.#isOpen = isOpen;
  }

  get hasFirstAttempts(): boolean {
    return this.#running.first > 0;
  }

  get usedCount(): number {
    return this.#running.first + this.#running.retry + this.#running.due;
  }

  get hasFreeSlot(): boolean {
    return this.usedCount < this.#size;
  }

  /** Resolves with true when a slot is granted, or with false once the slots are closed. */
  acquire(kind: AttemptKind): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false);
    return new Promise((resolve) => {
      this.#waiting[kind].push(resolve);
      this.grant();
    });
  }

  /** Frees a slot. `failedMs` is how long the attempt took if it failed, and otherwise 0. */
  release(kind: AttemptKind, failedMs: number): void {
    this.#running[kind]--;
    if (kind === 'retry' && failedMs > 0)
      this.#retriesFromMs = this.#runtime.monotonicMs() + failedMs * (1 / (retryShare * this.#size) - 1);
    this.grant();
  }

  close(): void {
    this.#isClosed = true;
    for (const waiting of Object.values(this.#waiting)) for (const resolve of waiting.splice(0)) resolve(false);
  }

  /** Hands out the free slots. Call it when first attempts may have become allowed. */
  grant(): void {
    while (this.hasFreeSlot) {
      const kind = this.#next();
      if (kind === null) return;
      this.#running[kind]++;
      this.#lastGranted = kind;
      this.#waiting[kind].shift()!(true);
    }
  }

  #next(): AttemptKind | null {
    if (this.#waiting.due.length === 0) return this.#firstOrRetry();
    return (this.#lastGranted === 'due' ? this.#firstOrRetry() : null) ?? 'due';
  }

  #firstOrRetry(): AttemptKind | null {
    const hasFirst = this.#waiting.first.length > 0 && this.#isOpen();
    // Even if no first attempt is waiting, retries leave one of several slots free, for a new message that arrives while they run.
    const maxRetries = Math.max(1, hasFirst ? Math.floor(this.#size * retryShare) : this.#size - 1);
    const mayRetry = this.#waiting.retry.length > 0 && this.#running.retry < maxRetries;
    if (mayRetry && (!hasFirst || this.#runtime.monotonicMs() >= this.#retriesFromMs)) return 'retry';
    return hasFirst ? 'first' : null;
  }
}
