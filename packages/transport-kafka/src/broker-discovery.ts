import { type Runtime, type WarningCode, within } from '@sendonce/foundation';
import { closedError } from './connection/broker-link.ts';
import type { BrokerAddress } from './connection/connection-opener.ts';
import type { ResolvedOptions } from './options.ts';
import { startRepeatableCall } from './repeatable-call.ts';

// Each search for a broker begins by calling the `brokers` function, since the cluster may have moved. The service behind that function
// can be down while Kafka is up. So if the function fails or is overdue, the search falls back to the brokers of the last metadata.
// If those fail too, the function's outcome stands: its error is thrown, and its result is awaited without a limit, since it may be
// waiting for a new cluster. All requests share one search, so a call that hangs is repeated.

/** How long a search waits for the function before each try of the fallback. */
const overdueMs = 5_000;

type DiscoveryOptions = Pick<ResolvedOptions, 'bootstrap' | 'hasBrokersFunction' | 'requestTimeoutMs'>;

interface RefreshOptions<T> {
  readonly fallback?: () => Promise<T | null>;
  /** Ends the wait, whose timer would otherwise keep the process alive. */
  readonly signal?: AbortSignal | undefined;
}

/** Gets the bootstrap list. */
export class BrokerDiscovery {
  readonly #options: DiscoveryOptions;
  readonly #clock: Runtime;
  /** Each of these rejects one `refresh` that is under way. */
  readonly #waiting = new Set<(error: Error) => void>();
  #addresses: readonly BrokerAddress[] = [];
  #isClosed = false;
  /** Whether the function's present outage has been reported. */
  #hasWarned = false;

  constructor(options: DiscoveryOptions, clock: Runtime) {
    this.#options = options;
    this.#clock = clock;
  }

  /** The latest bootstrap list, which is empty before the first `refresh`. */
  get addresses(): readonly BrokerAddress[] {
    return this.#addresses;
  }

  /** Updates `addresses` and resolves with `null`, unless `fallback` is needed and finds a result. */
  async refresh<T>({ fallback = async () => null, signal }: RefreshOptions<T>): Promise<T | null> {
    if (this.#isClosed) throw closedError();
    signal?.throwIfAborted();
    const { bootstrap, hasBrokersFunction, requestTimeoutMs } = this.#options;
    if (!hasBrokersFunction) {
      this.#addresses = await bootstrap();
      return null;
    }
    const { promise: listed, resolve, reject } = Promise.withResolvers<readonly BrokerAddress[]>();
    this.#waiting.add(reject);
    const onAbort = (): void => reject(signal?.reason);
    signal?.addEventListener('abort', onAbort, { once: true });
    const call = startRepeatableCall(bootstrap);
    call.result.then(resolve, reject);
    let calledAtMs = this.#clock.monotonicMs();
    try {
      while (!(await within(overdueMs, listed, this.#clock))) {
        if (this.#clock.monotonicMs() - calledAtMs >= requestTimeoutMs) {
          calledAtMs = this.#clock.monotonicMs();
          call.repeat();
        }
        const found = await fallback();
        if (found === null) continue;
        this.#warn('has not returned');
        return found;
      }
      this.#addresses = await listed;
      this.#hasWarned = false;
      return null;
    } catch (error) {
      const found = await fallback();
      if (found === null) throw error;
      this.#warn('has failed');
      return found;
    } finally {
      this.#waiting.delete(reject);
      signal?.removeEventListener('abort', onAbort);
    }
  }

  /** The function's error may hold a secret, so it is left out. */
  #warn(problem: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    process.emitWarning(
      `The brokers function ${problem}, so the client goes on with the brokers that it knows. Repair it before the cluster moves or this process restarts.`,
      { type: 'SendonceWarning', code: 'SENDONCE_BROKERS_FUNCTION' satisfies WarningCode },
    );
  }

  close(): void {
    this.#isClosed = true;
    for (const reject of this.#waiting) reject(closedError());
  }
}
