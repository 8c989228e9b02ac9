/**
 * Tells a partition's worker whether the messages that it has read may still be given to the handler. A seek or other restart, a
 * revocation, or the eviction of a paused partition's records from memory cancels the current token, and creates a new one.
 */
export class CancelToken {
  #state: 'active' | 'draining' | 'cancelled' = 'active';

  /** Whether the messages that were read under this token must not be started any more. */
  get isCancelled(): boolean {
    return this.#state !== 'active';
  }

  /** Whether messages read under this token advance the committable offset: yes while a revocation awaits them, not after a seek. */
  get isCounted(): boolean {
    return this.#state !== 'cancelled';
  }

  /** Cancels the token for a revocation: no more messages start, but those that are running may finish and be committed. */
  drain(): void {
    this.#state = 'draining';
  }

  cancel(): void {
    this.#state = 'cancelled';
  }
}
