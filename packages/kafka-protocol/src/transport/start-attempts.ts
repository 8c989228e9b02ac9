import type { Runtime } from '@sendonce/foundation';
import { backoffMs, type RetryPolicyOptions, TransportError } from '@sendonce/foundation';

export interface StartAttemptsOptions {
  /** The subject of the log message, e.g. "The producer payments". */
  readonly who: string;
  /** How long attempts continue. */
  readonly waitForBrokersMs: number;
  /** The delays between them. */
  readonly backoff: RetryPolicyOptions;
}

/** What to do after a failed attempt to connect. */
export interface NextStartAttempt {
  readonly pauseMs: number;
  /** A message to log; set only after the first failure. */
  readonly warning: string | null;
}

/**
 * The start-up retry policy of producers and consumers: unreachable brokers are retried for `waitForBrokersMs`, since they may
 * start after the service. Authentication failures are not retried.
 */
export class StartAttempts {
  readonly #options: StartAttemptsOptions;
  readonly #runtime: Runtime;
  readonly #untilMs: number;
  #failures = 0;

  constructor(options: StartAttemptsOptions, runtime: Runtime) {
    this.#options = options;
    this.#runtime = runtime;
    this.#untilMs = runtime.monotonicMs() + options.waitForBrokersMs;
  }

  /**
   * Decides on the next attempt. Rethrows `error` if it is not retriable.
   * @throws {TransportError} with advice, if `waitForBrokersMs` would be exceeded.
   */
  after(error: unknown): NextStartAttempt {
    if (!(error instanceof TransportError) || !error.retriable) throw error;
    const { who, waitForBrokersMs, backoff } = this.#options;
    this.#failures++;
    const pauseMs = backoffMs(backoff, this.#failures, this.#runtime.random());
    if (this.#runtime.monotonicMs() + pauseMs > this.#untilMs) throw noBrokers(error, waitForBrokersMs);
    const isFirst = this.#failures === 1;
    return {
      pauseMs,
      warning: isFirst ? `${who} is waiting up to ${waitForBrokersMs} ms for its brokers: ${error.message}` : null,
    };
  }
}

function noBrokers(error: TransportError, waitedMs: number): TransportError {
  const advice =
    waitedMs > 0
      ? `Gave up after waitForBrokersMs (${waitedMs} ms).`
      : 'If the brokers may start after this process, set waitForBrokersMs.';
  const { sent, kind, code } = error;
  return new TransportError(`${error.message} ${advice}`, { sent, kind, code, cause: error });
}
