/**
 * One uninterrupted run through a partition's messages. A seek, an eviction or a revocation cancels it, which voids the messages that
 * were read in it.
 */
export class Pass {
  #state: 'active' | 'draining' | 'cancelled' = 'active';

  /** None of its messages may start any more. */
  get isCancelled(): boolean {
    return this.#state !== 'active';
  }

  /** Whether its finished messages advance the position: also during a revocation, but not after a seek. */
  get isCounted(): boolean {
    return this.#state !== 'cancelled';
  }

  /** Cancels it for a revocation, during which running handlers may finish. */
  drain(): void {
    this.#state = 'draining';
  }

  cancel(): void {
    this.#state = 'cancelled';
  }
}
