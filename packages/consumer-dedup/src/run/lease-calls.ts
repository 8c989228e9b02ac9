import { setTimeout as delay } from 'node:timers/promises';
import { DedupError, StoreUnavailableError } from '../model/errors.ts';
import { observed, type StoreOperation } from '../model/hooks.ts';
import type { ClaimRequest, DoneAnswer, HeldAnswer, Lease, LeasedAnswer, LeaseStore } from '../model/store.ts';
import type { Settings } from '../options.ts';
import { withTimeout } from './timeout.ts';

const completeBackoffMs = 100;
const completeBackoffMaxMs = 1000;

/** Wraps a lease store with a timeout, uniform errors and an event for each call. */
export class LeaseCalls {
  readonly #store: LeaseStore;
  readonly #settings: Settings;

  constructor(store: LeaseStore, settings: Settings) {
    this.#store = store;
    this.#settings = settings;
  }

  claim(requests: readonly ClaimRequest[]): Promise<readonly (DoneAnswer | LeasedAnswer | HeldAnswer)[]> {
    const { namespace, leaseMs, retentionMs } = this.#settings;
    return this.#call('claim', requests.length, () => this.#store.claim(namespace, requests, { leaseMs, retentionMs }));
  }

  /** A claim for an effect that is done already. */
  async reclaim(requests: readonly ClaimRequest[]): Promise<readonly (DoneAnswer | LeasedAnswer | HeldAnswer)[]> {
    try {
      return await this.claim(requests);
    } catch (cause) {
      throw this.#notMarked(cause);
    }
  }

  renew(leases: readonly Lease[]): Promise<readonly boolean[]> {
    const { namespace, leaseMs } = this.#settings;
    return this.#call('renew', leases.length, () => this.#store.renew(namespace, leases, leaseMs));
  }

  release(leases: readonly Lease[]): Promise<readonly boolean[]> {
    return this.#call('release', leases.length, () => this.#store.release(this.#settings.namespace, leases));
  }

  /**
   * Retries until `storeTimeoutMs`: the effect is done, and can be repeated until its key is
   * marked. Completion is idempotent.
   */
  async complete(leases: readonly (Lease & { readonly result: string | null })[]): Promise<readonly boolean[]> {
    const { namespace, retentionMs, storeTimeoutMs } = this.#settings;
    const deadline = performance.now() + storeTimeoutMs;
    for (let pauseMs = completeBackoffMs; ; pauseMs = Math.min(2 * pauseMs, completeBackoffMaxMs)) {
      try {
        return await this.#call('complete', leases.length, () => this.#store.complete(namespace, leases, retentionMs));
      } catch (cause) {
        if (performance.now() + pauseMs >= deadline) throw this.#notMarked(cause);
      }
      await delay(pauseMs);
    }
  }

  #notMarked(cause: unknown): StoreUnavailableError {
    return new StoreUnavailableError(
      `the handler ran, but its key could not be marked as done in the ${this.#store.name} store; the effect may be repeated when the message is redelivered`,
      { commit: 'unknown', cause },
    );
  }

  #call<T>(operation: StoreOperation, keys: number, request: () => Promise<T>): Promise<T> {
    const store = this.#store.name;
    return observed(this.#settings, store, operation, keys, async () => {
      try {
        return await withTimeout(request(), this.#settings.storeTimeoutMs, `${operation} on the ${store} store`);
      } catch (cause) {
        if (cause instanceof DedupError) throw cause;
        throw new StoreUnavailableError(`${operation} on the ${store} store failed; do not commit the offset`, {
          cause,
        });
      }
    });
  }
}
