import { type CallLog, keepsKey, noLog } from '../model/call-logs.ts';
import { DedupError } from '../model/errors.ts';
import { wholeNumber } from '../model/option-values.ts';
import type {
  ClaimRequest,
  DoneAnswer,
  HeldAnswer,
  Lease,
  LeasedAnswer,
  LeaseStore,
  StoredRecord,
} from '../model/store.ts';
import { MemoryCalls } from './memory-calls.ts';

/** The options of `memoryStore`. */
export interface MemoryStoreOptions {
  /**
   * The store's clock, which returns milliseconds since 1970.
   * @defaultValue the platform's monotonic clock
   */
  readonly clock?: (() => number) | undefined;
  /**
   * The most idempotency keys that the store keeps. Further claims fail, since evicting a key would let its duplicates through.
   * @defaultValue `1_000_000`
   */
  readonly maxKeys?: number | undefined;
}

interface Claimed {
  readonly fence: number;
  readonly attempt: number;
  /** A key is `held` until `leaseEndsAtMs`, `free` once it is released, and `done` from its completion until `expiresAtMs`. */
  state: 'held' | 'free' | 'done';
  leaseEndsAtMs: number;
  expiresAtMs: number;
  record: StoredRecord;
  calls: CallLog;
}

/** How many stored keys are checked for expiry for each claimed key. It is more than one, so that the map can shrink. */
const expiredPerClaim = 4;

/**
 * An in-process lease store for tests and examples. Its keys and its records of calls are lost when the process ends, so
 * it detects no duplicates across restarts.
 */
export function memoryStore(options: MemoryStoreOptions = {}): LeaseStore {
  return new MemoryStore(options);
}

class MemoryStore implements LeaseStore {
  readonly kind = 'lease';
  readonly name = 'memory';
  readonly callLogs: MemoryCalls;
  readonly #clock: () => number;
  readonly #maxKeys: number;
  readonly #keys = new Map<string, Claimed>();
  #lastFence = 0;

  constructor({ clock = () => performance.timeOrigin + performance.now(), maxKeys }: MemoryStoreOptions) {
    this.#clock = clock;
    this.#maxKeys = wholeNumber('maxKeys', maxKeys, 1_000_000, 1, Number.MAX_SAFE_INTEGER);
    this.callLogs = new MemoryCalls(clock, {
      find: ({ namespace, key }) => this.#keys.get(mapKeyOf(namespace, key)),
      mark: ({ namespace, key }, { fence, result, retentionMs }) =>
        this.#mark(namespace, { key, fence, result }, retentionMs),
    });
  }

  async open(): Promise<void> {}

  async claim(
    namespace: string,
    requests: readonly ClaimRequest[],
    { leaseMs, retentionMs }: { readonly leaseMs: number; readonly retentionMs: number },
  ): Promise<(DoneAnswer | LeasedAnswer | HeldAnswer)[]> {
    const nowMs = this.#clock();
    this.#forgetExpired(nowMs, expiredPerClaim * requests.length);
    return requests.map(({ key, fingerprint, source, note }) => {
      const name = mapKeyOf(namespace, key);
      const known = this.#keys.get(name);
      const current = known !== undefined && !hasExpired(known, nowMs) ? known : undefined;
      if (current?.state === 'done') return { state: 'done', record: current.record };
      if (current?.state === 'held' && current.leaseEndsAtMs > nowMs) {
        return { state: 'held', remainingMs: current.leaseEndsAtMs - nowMs };
      }
      if (known === undefined && this.#keys.size >= this.#maxKeys) {
        throw new DedupError(
          `the memory store has reached its limit of ${this.#maxKeys} keys; raise maxKeys or shorten retentionMs`,
          {
            code: 'STORE_FULL',
          },
        );
      }
      const fence = ++this.#lastFence;
      const attempt = (current?.attempt ?? 0) + 1;
      const record = { processedAtMs: nowMs, source: { ...source }, fingerprint, note, result: null };
      this.#keys.delete(name);
      this.#keys.set(name, {
        fence,
        attempt,
        state: 'held',
        leaseEndsAtMs: nowMs + leaseMs,
        expiresAtMs: nowMs + retentionMs,
        record,
        calls: current?.calls ?? noLog,
      });
      return { state: 'leased', fence, attempt, claimedAtMs: nowMs, takeover: current?.state === 'held' };
    });
  }

  async renew(namespace: string, leases: readonly Lease[], leaseMs: number): Promise<boolean[]> {
    const endsAtMs = this.#clock() + leaseMs;
    return leases.map((lease) => {
      const claimed = this.#claimOf(namespace, lease);
      if (claimed?.state !== 'held') return false;
      claimed.leaseEndsAtMs = endsAtMs;
      claimed.expiresAtMs = Math.max(claimed.expiresAtMs, endsAtMs);
      return true;
    });
  }

  async complete(
    namespace: string,
    leases: readonly (Lease & { readonly result: string | null })[],
    retentionMs: number,
  ): Promise<boolean[]> {
    return leases.map((lease) => this.#mark(namespace, lease, retentionMs));
  }

  #mark(namespace: string, lease: Lease & { readonly result: string | null }, retentionMs: number): boolean {
    const claimed = this.#claimOf(namespace, lease);
    if (claimed === undefined || claimed.state === 'free') return false;
    if (claimed.state === 'held') {
      claimed.state = 'done';
      claimed.expiresAtMs = this.#clock() + retentionMs;
      claimed.record = { ...claimed.record, result: lease.result };
      const name = mapKeyOf(namespace, lease.key);
      this.#keys.delete(name);
      this.#keys.set(name, claimed);
    }
    return true;
  }

  async release(namespace: string, leases: readonly Lease[]): Promise<boolean[]> {
    return leases.map((lease) => {
      const claimed = this.#claimOf(namespace, lease);
      if (claimed?.state !== 'held') return false;
      claimed.state = 'free';
      return true;
    });
  }

  #claimOf(namespace: string, { key, fence }: Lease): Claimed | undefined {
    const claimed = this.#keys.get(mapKeyOf(namespace, key));
    return claimed?.fence === fence ? claimed : undefined;
  }

  /**
   * Removes the expired keys among the `most` oldest. The oldest come first in the map, because claiming or completing a key moves it to
   * the end.
   */
  #forgetExpired(nowMs: number, most: number): void {
    let checked = 0;
    for (const [name, claimed] of this.#keys) {
      if (checked++ >= most) return;
      if (claimed.expiresAtMs > nowMs) continue;
      this.#keys.delete(name);
      // A key with an unsettled call moves to the end, or it would hide the expired ones behind it.
      if (!hasExpired(claimed, nowMs)) this.#keys.set(name, claimed);
    }
  }
}

function hasExpired({ expiresAtMs, calls }: Claimed, nowMs: number): boolean {
  return expiresAtMs <= nowMs && !keepsKey(calls);
}

/** Joins a namespace and a key into a map key. A namespace contains no NUL, so different pairs never give the same text. */
function mapKeyOf(namespace: string, key: Buffer): string {
  return `${namespace}\0${key.toString('latin1')}`;
}
