/**
 * `instanceof FetchJsonError` goes by an error's fields, because no class could describe these errors. Each is already an
 * `UnprocessableError` or a plain `SendonceError`, which decides what happens to its event. A rerun gets a copy that was restored from the
 * database, another copy of this package may have thrown it, and a test's fake builds one by hand.
 */
import { type ErrorCode, fieldOf } from '@sendonce/foundation';

/**
 * An error of `fetchJson`. A rerun of the handler gets the same fields, and `instanceof FetchJsonError` holds there too.
 *
 * Besides the errors of a status, a URL, header or option that `fetch` refuses gives this error. So does a successful response that is not
 * the JSON which a `schema` needs, an unexpected HTML page, and a second, different request with the call key. In these cases the event is retried until its attempts run out.
 *
 * With a store, sendonce records 1,000 characters of the call's last failed response, after applying your `redact`.
 * `sendonce find --values` shows them.
 *
 * If a response quotes your request's credentials, they are masked there and in `body`. sendonce recognises headers and query parameters by
 * names such as `authorization`, `key` or `token`, and URL paths that look secret, such as a webhook's. It does not mask values from the
 * request's body.
 * @see docs/guide/calls.md#when-a-call-fails
 */
export interface FetchJsonError extends Error {
  /** The error's code. */
  readonly code: 'CALL_HTTP';
  /** The response's status, or `undefined` if no complete response has arrived. */
  readonly status: number | undefined;
  /** The first 16,384 characters of the response's body, parsed if they are JSON. The request's credentials are masked. */
  readonly body: unknown;
  /** Whether the provider may have acted. It is `false` after a refusal. */
  readonly hadEffect: boolean;
  /** Whether the event waits for the provider, without using up its attempts. */
  readonly retriable: boolean;
  /** The pause that the response's `Retry-After` header asks for. */
  readonly retryAfterMs: number | undefined;
}

/** Recognises an error of `fetchJson`, also in a rerun: `error instanceof FetchJsonError && error.status === 402`. It creates none. */
export const FetchJsonError: abstract new (...args: never) => FetchJsonError = class FetchJsonError extends Error {
  static override [Symbol.hasInstance](value: unknown): boolean {
    // An application's own error may copy the code of its cause.
    return (
      fieldOf(value, 'code') === ('CALL_HTTP' satisfies ErrorCode) && typeof fieldOf(value, 'hadEffect') === 'boolean'
    );
  }
} as never;
