/** Builds the request of `fetchJson`. */

import type { ValueSchema } from '@sendonce/consumer';
import { isStandardSchema } from '@sendonce/consumer/internal';
import { reasonOf } from '@sendonce/foundation';
import type { FetchJsonInit } from '../model/call.ts';
import { refuseLossy } from '../model/json.ts';

const rawBodyTag = /^\[object (URLSearchParams|FormData|Blob|File|ArrayBuffer)\]$/;
const formType = /^(application\/x-www-form-urlencoded|multipart\/form-data)/i;
/** A stream as the body needs this option, which the DOM's type `RequestInit` lacks. */
const allowingStreams = { duplex: 'half' } as const;

export interface RequestOptions extends FetchJsonInit {
  readonly schema?: ValueSchema<unknown> | undefined;
}

export interface BuiltRequest {
  readonly request: Request;
  /** The body as it is sent. */
  readonly body: unknown;
}

/** Returns the request, or what is wrong with the arguments. The errors of `fetch` quote the URL and headers, so none is passed on. */
export function requestOf(url: string | URL, init: RequestOptions, idempotencyKey: string): BuiltRequest | string {
  const target = URL.parse(String(url));
  if (target === null || !/^https?:$/.test(target.protocol)) return 'its URL must start with http:// or https://';
  if (target.username || target.password) return 'its URL has credentials, which belong in the Authorization header';
  const { schema, maxResponseBytes } = init;
  // Programs spread their own settings into the options, so a `schema` is refused only if it is meant to validate.
  if (!isStandardSchema(schema) && (typeof schema === 'function' || 'parse' in Object(schema)))
    return 'its schema must be a Standard Schema, such as one from Zod or Valibot';
  if (maxResponseBytes !== undefined && !(typeof maxResponseBytes === 'number' && maxResponseBytes >= 1))
    return 'its maxResponseBytes must be a positive number';
  let body = init.body ?? null;
  try {
    if (body !== null && !isRaw(body)) body = JSON.stringify(body, refuseLossy);
  } catch (error) {
    return `its body cannot be sent as JSON (${reasonOf(error, 100)})`;
  }
  try {
    const headers = new Headers(init.headers);
    const defaults = {
      accept: 'application/json',
      'idempotency-key': idempotencyKey,
      ...(typeof body === 'string' && { 'content-type': 'application/json' }),
    };
    for (const [name, value] of Object.entries(defaults)) if (!headers.has(name)) headers.set(name, value);
    const request = new Request(target, {
      ...allowingStreams,
      ...init,
      method: init.method ?? (body === null ? 'GET' : 'POST'),
      headers,
      body: body as NonNullable<RequestInit['body']> | null,
      // Following a redirect can turn a POST into a GET, whose success would be recorded, and sends custom headers to another host.
      redirect: init.redirect === 'follow' ? 'follow' : 'manual',
    });
    return { request, body };
  } catch {
    return 'fetch refuses its options, such as a header with a line break, or a GET with a body';
  }
}

function isRaw(body: unknown): boolean {
  return (
    typeof body === 'string' ||
    ArrayBuffer.isView(body) ||
    rawBodyTag.test(Object.prototype.toString.call(body)) ||
    Symbol.asyncIterator in Object(body)
  );
}

/**
 * Returns a sentence for the error of a rejected request whose object was declared as a form, and otherwise an empty string. Such an object
 * is still sent as JSON, since some providers read JSON whatever its declared type.
 */
export function formAdviceFor({ headers }: Request, { body }: RequestOptions): string {
  return body != null && !isRaw(body) && formType.test(headers.get('content-type') ?? '')
    ? ' The body was sent as JSON. For a form, pass URLSearchParams or FormData, and no Content-Type.'
    : '';
}
