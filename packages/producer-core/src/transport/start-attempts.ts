import { TransportError } from '../errors.ts';
import type { Runtime } from '../runtime.ts';
import { backoffMs, type RetryPolicyOptions } from '../time/retry-policy.ts';

export interface StartAttemptsOptions {
  /** Who waits, as the log calls it: "The producer payments". */
  readonly who: string;
  readonly waitForBrokersMs: number;
  readonly backoff: RetryPolicyOptions;
}

/** What follows a failed attempt to reach the brokers. */
export interface NextStartAttempt {
  readonly pauseMs: number;
  /** For the log, after the first failure. */
  readonly warning: string | null;
}

/**
 * Brokers may start later than the service: they are waited for where the caller says so, by producers and consumers alike. Refused
 * credentials are not.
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
   * @throws {TransportError} when another attempt would come too late, with advice; and `error` itself when another attempt can't help.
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
      warning: isFirst
        ? `${who} waits for its brokers, for ${waitForBrokersMs} ms at the longest: ${error.message}`
        : null,
    };
  }
}

function noBrokers(error: TransportError, waitedMs: number): TransportError {
  const advice =
    waitedMs > 0
      ? `They were waited for as long as waitForBrokersMs allows (${waitedMs} ms).`
      : 'Where they may start later than this process, set waitForBrokersMs.';
  const { sent, kind, code } = error;
  return new TransportError(`${error.message} ${advice}`, { sent, kind, code, cause: error });
}
