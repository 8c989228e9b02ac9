/** Decides what a response or a failed connection means for `fetchJson`. It does no I/O. */

import { UnprocessableError } from '@sendonce/consumer';
import { fieldOf, SendonceError } from '@sendonce/kafka-protocol/common';
import type { FetchJsonError } from '../model/call.ts';
import { errorsIn, isRefusal } from './provider-errors.ts';

export const httpErrorCode = 'CALL_HTTP';
/** An error's body is stored with the call's state, so its length is limited. */
const maxErrorBodyLength = 16_384;
/** 409 says that an earlier request with this key is still running. */
const retriableStatus = /^(408|409|425|429|5\d\d)$/;
const refusingStatus = /^(30[78]|4(?!08|09)\d\d|503)$/;
/** The statuses that blame the service's configuration. The event is not at fault, so it is not dead-lettered at once. */
const configurationStatus = /^(3\d\d|401|403|407)$/;
const untrustedCertificate = /CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$/;

export interface HttpFailure {
  readonly message: string;
  readonly kind: 'retriable' | 'unprocessable' | 'ordinary';
  readonly isRefusal: boolean;
  readonly status?: number;
  readonly retryAfterMs?: number | undefined;
  readonly body?: unknown;
}

/**
 * Parses a body. One that is not declared as JSON is parsed only if it is an object or an array, since a text such as a long numeric ID
 * would not survive that.
 * @throws {SyntaxError} if the body is declared as JSON, and is none.
 */
export function parseBody(text: string, headers: Headers): unknown {
  if (text.trim() === '') return undefined;
  if (/[/+]json\s*(;|$)/i.test(headers.get('content-type') ?? '')) return JSON.parse(text);
  return /^\s*[{[]/.test(text) ? jsonOrText(text) : text;
}

function jsonOrText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

export function failureOfResponse(origin: string, response: Response, text: string, nowMs: number): HttpFailure {
  const { status, headers, redirected } = response;
  const has = (pattern: RegExp): boolean => pattern.test(String(status));
  const advice = status < 400 ? ` Use the final URL, or pass redirect: 'follow'.` : '';
  return {
    message: `${origin} responded with status ${status}.${advice}`,
    kind: has(retriableStatus) ? 'retriable' : has(configurationStatus) ? 'ordinary' : 'unprocessable',
    isRefusal: has(refusingStatus) && !redirected,
    status,
    retryAfterMs: delayMsOf(headers.get('retry-after') ?? '', nowMs),
    body: text === '' ? undefined : jsonOrText(text.slice(0, maxErrorBodyLength)),
  };
}

/** Only the code of `error` is kept, since its other fields can hold the bytes of the exchange. */
export function failureOfConnection(origin: string, error: unknown, mayBeRedirected: boolean): HttpFailure {
  const code = codeIn(error);
  return {
    message: `The request to ${origin} got no complete response (${code}).`,
    kind: 'retriable',
    isRefusal: !mayBeRedirected && (isRefusal(error) || untrustedCertificate.test(code)),
  };
}

export function codeIn(error: unknown): string {
  const signs = ['code', 'name'].flatMap((name) => errorsIn(error).map((each) => fieldOf(each, name)));
  return signs.find((each) => typeof each === 'string') ?? 'aborted';
}

/** Reads a `Retry-After` header, which has seconds or a date. */
function delayMsOf(retryAfter: string, nowMs: number): number | undefined {
  const delayMs = /^[\d.]+$/.test(retryAfter) ? 1_000 * Number(retryAfter) : Date.parse(retryAfter) - nowMs;
  return Number.isFinite(delayMs) ? Math.max(0, delayMs) : undefined;
}

export function httpError(
  { message, kind, status, retryAfterMs, body }: HttpFailure,
  hadEffect: boolean,
): FetchJsonError {
  const error =
    kind === 'unprocessable'
      ? new UnprocessableError(message, { code: httpErrorCode })
      : new SendonceError(message, { code: httpErrorCode, retriable: kind === 'retriable' });
  // The body may hold personal data. It is not enumerable, so that loggers leave it out.
  Object.defineProperty(error, 'body', { value: body, writable: true, configurable: true });
  return Object.assign(error, { status, retryAfterMs, hadEffect }) as FetchJsonError;
}
