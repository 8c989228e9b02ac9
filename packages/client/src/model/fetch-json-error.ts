/**
 * `instanceof FetchJsonError` goes by an error's fields, because no class could describe these errors. Each is already an
 * `UnprocessableError` or a plain `SendonceError`, which decides what happens to its event. A rerun gets a copy that was restored from the
 * database, another copy of this package may have thrown it, and a test's fake builds one by hand.
 */
import { type ErrorCode, fieldOf } from '@sendonce/kafka-protocol/common';

/** An error of `fetchJson`. A rerun of the handler gets the same fields. */
export interface FetchJsonError extends Error {
  readonly code: 'CALL_HTTP';
  /** The response's status, or `undefined` if no complete response has arrived. */
  readonly status: number | undefined;
  /** The first 16,384 characters of the response's body, parsed if they are JSON. The request's credentials are masked. */
  readonly body: unknown;
  /** `false` after a refusal, and `true` if the provider may have acted. */
  readonly hadEffect: boolean;
  readonly retriable: boolean;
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
