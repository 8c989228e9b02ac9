import { backoffMs, type Runtime, TransportError } from '@sendonce/kafka-protocol/common';
import { addressText, type ConnectionOpener, LoginError } from './connection/connection-opener.ts';
import type { OAuthBearerToken, SaslOptions, SaslPlugIn } from './sasl/sasl-options.ts';

// Credentials that have never worked are wrong, so their refusal is final. Once they have worked, a refusal usually passes:
// a token expired on its way, or the broker could not reach its identity provider. It is then retriable.
//
// Every connection logs in by itself and is retried by its caller. To spare the token provider and the brokers, connections
// share one request for a token, and a backoff after it has failed or their broker has refused a login. During the backoff
// they fail at once with the same error. If they waited, a record that times out meanwhile would count as possibly sent.

const retries = { retryBackoffMs: 100, retryBackoffMaxMs: 4_000 };

/** Failures in a row. Those within one backoff count as one. */
interface Failures {
  readonly count: number;
  readonly untilMs: number;
  readonly error: LoginError;
}

/** What a transport's connections know together about logging in. */
export class Logins {
  readonly #runtime: Runtime;
  /** By the broker's address. */
  readonly #refusals = new Map<string, Failures>();
  #providerFailures: Failures | undefined;
  #hasProviderFailed = false;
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

  /** Returns an opener that, after its first login, backs off and makes refusals retriable. */
  wrap(opener: ConnectionOpener): ConnectionOpener {
    return {
      open: async (address, signal, onProgress) => {
        const name = addressText(address);
        for (const failures of [this.#providerFailures, this.#refusals.get(name)])
          if (this.#isBackingOff(failures)) throw failures!.error;
        try {
          const opened = await opener.open(address, signal, onProgress);
          this.#hasLoggedIn = true;
          this.#providerFailures = undefined;
          this.#refusals.delete(name);
          return opened;
        } catch (error) {
          // A provider that never settles must not hold up later logins.
          if (signal.aborted) this.#token = null;
          throw error instanceof TransportError && this.#hasLoggedIn ? (this.#judge(name, error) ?? error) : error;
        }
      },
    };
  }

  #judge(address: string, { message, code, cause }: TransportError): LoginError | null {
    const isRefusal = code === 'AUTHENTICATION_FAILED';
    if (!isRefusal && !(this.#hasProviderFailed && code === 'CONNECTION_FAILED')) return null;
    const error = new LoginError(message, { sent: 'no', code, retriable: true, cause });
    if (isRefusal) this.#refusals.set(address, this.#failed(this.#refusals.get(address), error));
    else this.#providerFailures = this.#failed(this.#providerFailures, error);
    return error;
  }

  async #requestToken(provide: () => Promise<OAuthBearerToken>): Promise<OAuthBearerToken> {
    this.#token ??= (async () => await provide())();
    const request = this.#token;
    try {
      const token = await request;
      this.#hasProviderFailed = false;
      return token;
    } catch (error) {
      this.#hasProviderFailed = true;
      throw error;
    } finally {
      if (this.#token === request) this.#token = null;
    }
  }

  #failed(before: Failures | undefined, error: LoginError): Failures {
    if (this.#isBackingOff(before)) return before!;
    const count = (before?.count ?? 0) + 1;
    return { count, untilMs: this.#runtime.monotonicMs() + backoffMs(retries, count, this.#runtime.random()), error };
  }

  #isBackingOff(failures: Failures | undefined): boolean {
    return failures !== undefined && this.#runtime.monotonicMs() < failures.untilMs;
  }
}
