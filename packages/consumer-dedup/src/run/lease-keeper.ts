import { LeaseLostError } from '../model/errors.ts';
import type { Lease } from '../model/store.ts';
import type { LeaseCalls } from './lease-calls.ts';
import { setTimeoutAfterIo } from './timeout-after-io.ts';

/** Renewing this often allows two failed renewals before a lease expires. */
export const renewalsPerLease = 3;

export interface KeptLease extends Lease {
  /** Used to report a lost lease. */
  readonly businessKey: Buffer;
}

/**
 * Renews the leases of one handler run. Aborts the signal if a lease was taken over, or if the
 * store has been unreachable for so long that one may have been.
 */
export class LeaseKeeper {
  readonly #calls: LeaseCalls;
  readonly #leases: readonly KeptLease[];
  /** Keys whose loss no longer concerns the handler. */
  readonly #handled = new Set<Buffer>();
  readonly #leaseMs: number;
  readonly #onLost: (lost: readonly KeptLease[]) => void;
  readonly #abort = new AbortController();
  /** Measured from before the request was sent, so never later than the expiry in the store. */
  #heldUntilMs: number;
  #timer: NodeJS.Timeout;
  #state: 'keeping' | 'lost' | 'stopped' = 'keeping';

  constructor(
    calls: LeaseCalls,
    leases: readonly KeptLease[],
    leaseMs: number,
    claimSentMs: number,
    onLost: (lost: readonly KeptLease[]) => void,
  ) {
    this.#calls = calls;
    this.#leases = leases;
    this.#leaseMs = leaseMs;
    this.#heldUntilMs = claimSentMs + leaseMs;
    this.#onLost = onLost;
    this.#timer = this.#schedule();
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  /**
   * The handler has finished with these keys, and their completion or release will show whether it
   * was too late. A renewal fails for them, which must not count as losing the other leases.
   */
  handled(keys: readonly { readonly key: Buffer }[]): void {
    for (const { key } of keys) this.#handled.add(key);
  }

  stop(): void {
    if (this.#state === 'keeping') this.#state = 'stopped';
    clearTimeout(this.#timer);
  }

  #schedule(): NodeJS.Timeout {
    const untilEndMs = Math.max(0, this.#heldUntilMs - performance.now());
    // A renewal that fails, for whatever reason, is repeated until the lease expires.
    const renew = (): void => void this.#renew().catch(() => {});
    const timer = setTimeoutAfterIo(Math.min(this.#leaseMs / renewalsPerLease, untilEndMs), renew);
    // The handler keeps the process alive, or nothing should.
    return timer.unref();
  }

  async #renew(): Promise<void> {
    if (this.#state !== 'keeping') return;
    const sentMs = performance.now();
    if (sentMs >= this.#heldUntilMs) return this.#lose(this.#leases.filter(this.#isUnhandled));
    // The next renewal does not wait for a response that may never come.
    this.#timer = this.#schedule();
    this.#onResponse(await this.#calls.renew(this.#leases), sentMs);
  }

  #onResponse(responses: readonly boolean[], sentMs: number): void {
    if (this.#state !== 'keeping') return;
    const lost = this.#leases.filter((lease, index) => responses[index] !== true && this.#isUnhandled(lease));
    if (lost.length > 0) this.#lose(lost);
    else this.#heldUntilMs = Math.max(this.#heldUntilMs, sentMs + this.#leaseMs);
  }

  readonly #isUnhandled = ({ key }: Lease): boolean => !this.#handled.has(key);

  #lose(lost: readonly KeptLease[]): void {
    if (this.#state !== 'keeping' || lost.length === 0) return;
    this.#state = 'lost';
    clearTimeout(this.#timer);
    this.#onLost(lost);
    this.#abort.abort(
      new LeaseLostError(
        'the lease expired, or the store lost it, while the handler was running; another consumer may take the key',
      ),
    );
  }
}
