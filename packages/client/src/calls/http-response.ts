/** Decides what a failed request means for `fetchJson`. It does no I/O. */

import { UnprocessableError } from '@sendonce/consumer';
import { fieldOf, SendonceError, withSummary } from '@sendonce/foundation';
import type { FetchJsonError } from '../model/fetch-json-error.ts';
import { jsonIn } from './http-result.ts';
import { errorsIn, isRefusal } from './provider-errors.ts';

export const httpErrorCode = 'CALL_HTTP';
/** An error's body is stored with the call's state, so its length is limited. */
const maxErrorBodyLength = 16_384;
/** 409 says that an earlier request with this key is still running. */
const retriableStatus = /^(408|409|425|429|5\d\d)$/;
const refusingStatus = /^(30[78]|4(?!08|09)\d\d)$/;
/** The statuses that blame the service's configuration. The event is not at fault, so it is not dead-lettered at once. */
const configurationStatus = /^(3\d\d|401|403|407)$/;
const untrustedCertificate = /CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$/;
/** The codes with which `fetch` refuses a request before it connects. */
const unsendable = /^UND_ERR_(INVALID_ARG|NOT_SUPPORTED)$/;
/** The messages of `fetch` that name a header, and quote no value. */
const refusedHeader = /^(?:invalid )?([\w-]{1,64}) header(?: not supported)?$/;
/** The problems that `fetch` finds only while it sends the body, by their codes. The provider may have received a part. */
const bodyProblems: Readonly<Record<string, string>> = {
  UND_ERR_REQ_CONTENT_LENGTH_MISMATCH: 'its Content-Length header does not match its body, so leave that header out',
  ERR_INVALID_ARG_TYPE: 'fetch refuses a type in it, such as a stream of objects as the body',
};

export interface HttpFailure {
  readonly message: string;
  readonly kind: 'retriable' | 'unprocessable' | 'ordinary';
  readonly isRefusal: boolean;
  readonly status?: number;
  readonly retryAfterMs?: number | undefined;
  readonly body?: unknown;
}

function errorBodyOf(text: string): unknown {
  const kept = text.slice(0, maxErrorBodyLength);
  const json = jsonIn(kept);
  return json === undefined && kept !== '' ? kept : json;
}

export function failureOfRequest(name: string, problem: string, isRefusal: boolean): HttpFailure {
  return { message: `The call "${name}" cannot send its request: ${problem}.`, kind: 'ordinary', isRefusal };
}

/** Returns the failure of a request that `fetch` itself refuses to send, which waiting cannot cure, or `null` for any other error. */
export function refusalByFetch(name: string, error: unknown, mayBeRedirected: boolean): HttpFailure | null {
  const code = codeIn(error);
  const message = String(fieldOf(fieldOf(error, 'cause'), 'message'));
  if (message === 'bad port')
    return failureOfRequest(name, 'fetch blocks the port of its URL, so use another', !mayBeRedirected);
  if (Object.hasOwn(bodyProblems, code)) return failureOfRequest(name, bodyProblems[code]!, false);
  if (!unsendable.test(code)) return null;
  const header = refusedHeader.exec(message)?.[1];
  const what =
    header === undefined ? `one of its options (${code})` : `its ${header} header, so correct or remove that`;
  return failureOfRequest(name, `fetch refuses ${what}`, true);
}

/** Returns the failure of a request whose successful response is not the JSON that it needs. */
export function failureOfBody(origin: string, status: number, text: string, what: string): HttpFailure {
  return {
    message: `${origin} responded with status ${status} and ${what}.`,
    kind: 'ordinary',
    isRefusal: false,
    status,
    body: errorBodyOf(text),
  };
}

export function failureOfResponse(
  origin: string,
  response: Response,
  text: string,
  retryAfterMs: number | undefined,
): HttpFailure {
  const { status, redirected } = response;
  const has = (pattern: RegExp): boolean => pattern.test(String(status));
  const advice = status < 400 ? ` Use the final URL, or pass redirect: 'follow'.` : '';
  return {
    message: `${origin} responded with status ${status}.${advice}`,
    kind: has(retriableStatus) ? 'retriable' : has(configurationStatus) ? 'ordinary' : 'unprocessable',
    isRefusal: has(refusingStatus) && !redirected,
    status,
    retryAfterMs,
    body: errorBodyOf(text),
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
export function delayMsOf(retryAfter: string, nowMs: number): number | undefined {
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
  withSummary(error, `error ${httpErrorCode}${status === undefined ? '' : ` with status ${status}`}`);
  return Object.assign(error, { status, retryAfterMs, hadEffect }) as FetchJsonError;
}
