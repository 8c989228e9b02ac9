/**
 * During a drain (the wait for handlers at a revocation or a close), `ByKey` still starts the queued messages that lie before finished ones,
 * so that the finished ones can be committed. A busy key's queue can be longer than the drain, and a handler that outlasts the deadline runs
 * beside the next owner's handler for the same key. But stopping too early redelivers finished messages. Nobody knows how long the next
 * handler takes, so a key stops only on strong evidence:
 *
 * - No handler of the partition has ever been fast enough for the time that is left.
 * - The drain is nearly over, and the key's queue would not finish even at the drain's fastest pace.
 *
 * @limit Consumer: With `concurrency`, and neither `decode` nor deduplication, a rebalance or a shutdown still starts the queued events
 * that lie before finished ones. The consumer judges from earlier handlers whether another can end within `drainTimeoutMs`. If their
 * times vary widely, one can outlast the timeout, so have slow handlers observe `signal`. If every earlier handler took longer than the
 * time that is left, as after a slow start, no queued event starts, and the finished events after it are delivered again.
 */

/** The last part of a drain's time, in which the drain counts as nearly over. */
const lastShare = 0.2;
/** A key whose queue cannot finish stops this many average runs before the deadline. */
const marginRuns = 4;

/** Decides from the durations of a partition's handlers whether a drain has time for another one. */
export class DrainPace {
  #shortestEverMs: number | null = null;
  /** The runs that have both started and ended during the drain. */
  #inDrain: { readonly sinceMs: number; count: number; totalMs: number; shortestMs: number } | null = null;

  noteRun(startMs: number, endMs: number, isInDrain: boolean): void {
    const tookMs = endMs - startMs;
    if (this.#shortestEverMs === null || tookMs < this.#shortestEverMs) this.#shortestEverMs = tookMs;
    if (!isInDrain) return;
    this.#inDrain ??= { sinceMs: startMs, count: 0, totalMs: 0, shortestMs: tookMs };
    this.#inDrain.count++;
    this.#inDrain.totalMs += tookMs;
    this.#inDrain.shortestMs = Math.min(this.#inDrain.shortestMs, tookMs);
  }

  /** Whether to start the first of a key's `count` remaining messages, `leftMs` before the deadline. */
  hasTimeFor(count: number, nowMs: number, leftMs: number): boolean {
    if (leftMs <= (this.#shortestEverMs ?? 0)) return false;
    const runs = this.#inDrain;
    if (runs === null || leftMs >= lastShare * (nowMs - runs.sinceMs + leftMs)) return true;
    return leftMs >= Math.min(count * runs.shortestMs, (marginRuns * runs.totalMs) / runs.count);
  }
}
