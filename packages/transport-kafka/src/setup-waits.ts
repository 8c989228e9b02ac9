import type { ConnectionSetups } from '@sendonce/kafka-protocol/transport';
import { produceConnection } from './broker-links.ts';
import type { SetupTimeouts } from './connection/connection-setup.ts';
import { spareDelayMs } from './connection/setup-race.ts';

/** Knows who waits for a transport's connections and how long they can, and so decides when a setup gets a spare (see setup-race.ts). */
export class SetupWaits implements ConnectionSetups {
  /** How many `connect` calls are in their first and in their last try for a connection. */
  readonly #tries = { first: 0, last: 0 };
  readonly #spareAfterMs = { produce: Number.POSITIVE_INFINITY, other: Number.POSITIVE_INFINITY };
  #onProgress: (() => void) | undefined;

  noteCallerTimeout(timeoutMs: number, except?: 'produce'): void {
    const afterMs = this.#spareAfterMs;
    afterMs.other = Math.min(afterMs.other, spareDelayMs(timeoutMs));
    if (except !== 'produce') afterMs.produce = Math.min(afterMs.produce, spareDelayMs(timeoutMs));
  }

  onConnectProgress(listener: () => void): void {
    this.#onProgress = listener;
  }

  /** Runs one try of a `connect` call. */
  async track(which: 'first' | 'last', connect: () => Promise<unknown>): Promise<void> {
    this.#tries[which]++;
    await connect().finally(() => this.#tries[which]--);
    this.#onProgress?.();
  }

  /** A step of a setup has ended. A silent address accepts the last try as it did the first, which is no progress. */
  noteStep(): void {
    if (this.#tries.first > 0) this.#onProgress?.();
  }

  needsSpare(stillMs: number, connection: string | undefined, { handshakeTimeoutMs }: SetupTimeouts): boolean {
    return (
      stillMs >= this.#spareAfterMs[connection === produceConnection ? 'produce' : 'other'] ||
      (this.#tries.last > 0 && stillMs >= spareDelayMs(handshakeTimeoutMs))
    );
  }
}
