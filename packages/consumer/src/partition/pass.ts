/**
 * A pass is one uninterrupted run of a worker through a partition's messages, and serves as its cancellation token. A seek, an eviction
 * from memory or a revocation cancels the pass and begins a new one. Messages that were read in a cancelled pass must not be started.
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
