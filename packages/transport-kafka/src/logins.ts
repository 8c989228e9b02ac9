import { backoffMs, type Runtime, TransportError } from '@sendonce/foundation';
import { addressText, type ConnectionOpener, LoginError } from './connection/connection-opener.ts';
import { SilentSetupError } from './connection/connection-setup.ts';
import { type RepeatableCall, startRepeatableCall } from './repeatable-call.ts';
import { hasPasswordFunction } from './sasl/password.ts';
import type { AnySasl, SaslPlugIn } from './sasl/sasl-options.ts';

// Credentials that have never worked are wrong, so their refusal is final. Once they have worked, a refusal usually passes:
// a token expired on its way, or the broker could not reach its identity provider. It is then retriable.
//
// Every connection logs in by itself and is retried by its caller. To spare the token provider and the brokers, connections
// share one request for a token or password, and a backoff after it has failed or their broker has refused a login. During the backoff
// they fail at once with the same error. If they waited, a record that times out meanwhile would count as possibly sent.
//
// A login that times out abandons the shared request. But a proxy may close each waiting connection before that timeout, so a login
// that finds an overdue request also repeats its call.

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
  readonly #repeatAfterMs: number;
  /** By the broker's address. */
  readonly #refusals = new Map<string, Failures>();
  #providerFailures: Failures | undefined;
  #hasProviderFailed = false;
  /** The provider's call that is under way, and the provider's name in `sasl`. */
  #request: { readonly field: string; readonly call: RepeatableCall<unknown>; calledAtMs: number } | null = null;
  #hasLoggedIn = false;

  constructor(runtime: Runtime, repeatAfterMs: number) {
    this.#runtime = runtime;
    this.#repeatAfterMs = repeatAfterMs;
  }

  /** Returns `sasl` with a token provider or password function that concurrent logins share. */
  withSharedSecret(sasl: AnySasl | undefined): AnySasl | undefined {
    if (sasl === undefined || (sasl as Partial<SaslPlugIn>).authenticationProvider !== undefined) return sasl;
    if (sasl.mechanism.toLowerCase() === 'oauthbearer' && 'oauthBearerProvider' in sasl) {
      const oauthBearerProvider = () => this.#share('oauthBearerProvider', sasl.oauthBearerProvider);
      return { mechanism: sasl.mechanism, oauthBearerProvider };
    }
    if (!hasPasswordFunction(sasl)) return sasl;
    return {
      mechanism: sasl.mechanism,
      // An application may change the username together with the password.
      get username() {
        return sasl.username;
      },
      password: () => this.#share('password', () => sasl.password()),
    };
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
        } catch (thrown) {
          const error = this.#withUnsettledProvider(thrown);
          // A provider that never settles must not hold up later logins.
          if (signal.aborted) this.#request = null;
          throw error instanceof TransportError && this.#hasLoggedIn ? (this.#judge(name, error) ?? error) : error;
        }
      },
    };
  }

  /** A bare timeout would put the blame on the broker. */
  #withUnsettledProvider(error: unknown): unknown {
    if (this.#request === null || !(error instanceof SilentSetupError)) return error;
    const message = `${error.message} The \`sasl.${this.#request.field}\` function has not returned.`;
    return new SilentSetupError(message, { sent: 'no', code: error.code });
  }

  #judge(address: string, { message, code, cause }: TransportError): LoginError | null {
    const isRefusal = code === 'AUTHENTICATION_FAILED';
    if (!isRefusal && !(this.#hasProviderFailed && code === 'CONNECTION_FAILED')) return null;
    const error = new LoginError(message, { sent: 'no', code, retriable: true, cause });
    if (isRefusal) this.#refusals.set(address, this.#failed(this.#refusals.get(address), error));
    else this.#providerFailures = this.#failed(this.#providerFailures, error);
    return error;
  }

  async #share<Secret>(field: string, provide: () => Secret | Promise<Secret>): Promise<Secret> {
    const nowMs = this.#runtime.monotonicMs();
    this.#request ??= { field, call: startRepeatableCall(provide), calledAtMs: nowMs };
    const request = this.#request;
    if (nowMs - request.calledAtMs > this.#repeatAfterMs) {
      request.calledAtMs = nowMs;
      request.call.repeat();
    }
    try {
      const secret = (await request.call.result) as Secret;
      this.#hasProviderFailed = false;
      return secret;
    } catch (error) {
      this.#hasProviderFailed = true;
      throw error;
    } finally {
      if (this.#request === request) this.#request = null;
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
