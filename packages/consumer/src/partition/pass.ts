/**
 * A `Pass` is the cancellation token for the messages that a partition's worker reads. A seek, a revocation or the eviction of the
 * partition's records from memory cancels the current pass and creates a new one. Messages that were read under a cancelled pass must not
 * be given to the handler.
 */
export class Pass {
  #state: 'active' | 'draining' | 'cancelled' = 'active';

  /** Whether the pass has ended, so that none of its messages may be started any more. */
  get isCancelled(): boolean {
    return this.#state !== 'active';
  }

  /**
   * Whether messages of this pass still advance the committable offset when they finish. They do during a revocation, but not after a
   * seek.
   */
  get isCounted(): boolean {
    return this.#state !== 'cancelled';
  }

  /** Ends the pass for a revocation: no more messages start, but those that are running may finish and be committed. */
  drain(): void {
    this.#state = 'draining';
  }

  cancel(): void {
    this.#state = 'cancelled';
  }
}
