import { backoffMs, type Runtime, TransportError } from '@sendonce/kafka-protocol/common';
import { addressText, type ConnectionOpener, LoginError } from './connection/connection-opener.ts';
import type { OAuthBearerToken, SaslOptions, SaslPlugIn } from './sasl/sasl-options.ts';

// Credentials that have never worked are wrong, so their refusal is final. Once they have worked, a refusal usually passes:
// a token expired on its way, or the broker could not reach its identity provider. It is then retriable.
//
// Every connection logs in by itself and is retried by its caller. To spare the token provider and the brokers, connections
// share one request for a token, and wait for a backoff after it has failed or their broker has refused a login.

const retries = { retryBackoffMs: 100, retryBackoffMaxMs: 4_000 };

/** Failures in a row. Those within one backoff count as one. */
interface Failures {
  readonly count: number;
  readonly untilMs: number;
  readonly error: unknown;
}

/** What a transport's connections know together about logging in. */
export class Logins {
  readonly #runtime: Runtime;
  /** By the broker's address. */
  readonly #refusals = new Map<string, Failures>();
  #providerFailures: Failures | undefined;
  #token: Promise<OAuthBearerToken> | null = null;
  #hasLoggedIn = false;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** Returns `sasl` with a token provider that concurrent logins share. */
  withSharedToken(sasl: SaslOptions | SaslPlugIn | undefined): SaslOptions | SaslPlugIn | undefined {
    if (sasl === undefined || (sasl as Partial<SaslPlugIn>).authenticationProvider !== undefined) return sasl;
    if (sasl.mechanism.toLowerCase() !== 'oauthbearer' || !('oauthBearerProvider' in sasl)) return sasl;
    return { mechanism: sasl.mechanism, oauthBearerProvider: () => this.#requestToken(sasl.oauthBearerProvider) };
  }

  /** Returns an opener that waits for the backoff, and whose refusals are retriable after the first login. */
  wrap(opener: ConnectionOpener): ConnectionOpener {
    return {
      open: async (address, signal, onProgress) => {
        const name = addressText(address);
        const waitMs = Math.max(this.#leftMs(this.#providerFailures), this.#leftMs(this.#refusals.get(name)));
        if (waitMs > 0) {
          await this.#pause(waitMs, signal);
          onProgress?.();
        }
        try {
          const opened = await opener.open(address, signal, onProgress);
          this.#hasLoggedIn = true;
          this.#refusals.delete(name);
          return opened;
        } catch (error) {
          // A provider that never settles must not hold up later logins.
          if (signal.aborted) this.#token = null;
          throw error instanceof TransportError ? this.#judge(name, error) : error;
        }
      },
    };
  }

  #judge(address: string, error: TransportError): TransportError {
    const isPassingRefusal = error.code === 'AUTHENTICATION_FAILED' && this.#hasLoggedIn;
    if (isPassingRefusal) this.#refusals.set(address, this.#failed(this.#refusals.get(address), error));
    const isWithoutToken = error.code === 'CONNECTION_FAILED' && this.#leftMs(this.#providerFailures) > 0;
    if (!isPassingRefusal && !isWithoutToken) return error;
    return new LoginError(error.message, { sent: 'no', code: error.code, retriable: true, cause: error.cause });
  }

  async #requestToken(provide: () => Promise<OAuthBearerToken>): Promise<OAuthBearerToken> {
    if (this.#leftMs(this.#providerFailures) > 0) throw this.#providerFailures!.error;
    this.#token ??= (async () => await provide())();
    const request = this.#token;
    try {
      const token = await request;
      this.#providerFailures = undefined;
      return token;
    } catch (error) {
      this.#providerFailures = this.#failed(this.#providerFailures, error);
      throw error;
    } finally {
      if (this.#token === request) this.#token = null;
    }
  }

  #failed(before: Failures | undefined, error: unknown): Failures {
    if (before !== undefined && this.#leftMs(before) > 0) return before;
    const count = (before?.count ?? 0) + 1;
    return { count, untilMs: this.#runtime.monotonicMs() + backoffMs(retries, count, this.#runtime.random()), error };
  }

  /** Less than a millisecond is nothing, since a timer may run that much early. */
  #leftMs(failures: Failures | undefined): number {
    const leftMs = failures === undefined ? 0 : failures.untilMs - this.#runtime.monotonicMs();
    return leftMs < 1 ? 0 : Math.ceil(leftMs);
  }

  #pause(ms: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = this.#runtime.schedule(ms, resolve);
      const onAbort = (): void => {
        this.#runtime.cancel(timer);
        reject(signal.reason);
      };
      signal.addEventListener('abort', onAbort, { once: true });
    });
  }
}
