import type { ErrorCode } from '@sendonce/foundation';
import type { ConsumerMessage } from '../model/message.ts';

/** Recorded in place of an error code for a held key whose message waits after a `NotYetError`. No failure gets this code. */
export const notYetCode = 'NOT_YET' satisfies ErrorCode;

/** The wait of one message after a `NotYetError`. */
export interface Wait {
  readonly message: ConsumerMessage;
  /** When the message is due, in milliseconds since 1970. */
  readonly untilMs: number;
  /** Whether Kafka may delete the message before it is due. Such a wait is reported like a failure. */
  isTooLong: boolean;
  /** Whether a seek, a revocation or an operator's skip has made the wait pointless. */
  isObsolete(): boolean;
  wake(): void;
}

/**
 * The messages of a partition that wait after a `NotYetError`. Each sleeps on a timer of its own. If they all waited on the partition's
 * shared `wait()`, hundreds would wake for every message that finishes beside them.
 */
export class Waits {
  /**
   * How many waits after a `NotYetError` have begun for a message without which the partition cannot advance. A handler that keeps asking
   * for short waits may be running at every health check, and only this count shows that it does not hang.
   */
  begunAtFront = 0;
  readonly #byOffset = new Map<bigint, Wait>();
  #isWatching = false;

  get size(): number {
    return this.#byOffset.size;
  }

  get all(): Wait[] {
    return [...this.#byOffset.values()];
  }

  at(offset: bigint): Wait | null {
    return this.#byOffset.get(offset) ?? null;
  }

  /** Adds a wait, which a seek, a revocation or an operator's skip will end early. `changed` resolves at the partition's next change. */
  add(wait: Wait, changed: () => Promise<void>): void {
    this.#byOffset.set(wait.message.offset, wait);
    if (!this.#isWatching) void this.#watch(changed);
  }

  end(wait: Wait): void {
    if (this.at(wait.message.offset) === wait) this.#byOffset.delete(wait.message.offset);
    wait.wake();
  }

  endAll(): number {
    const { all } = this;
    for (const wait of all) this.end(wait);
    return all.length;
  }

  async #watch(changed: () => Promise<void>): Promise<void> {
    this.#isWatching = true;
    while (this.size > 0) {
      await changed();
      for (const wait of this.#byOffset.values()) if (wait.isObsolete()) this.end(wait);
    }
    this.#isWatching = false;
  }
}
