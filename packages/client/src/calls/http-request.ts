/** Builds the request of `fetchJson`, and finds the credentials in it. */

import { reasonOf } from '@sendonce/kafka-protocol/common';
import type { FetchJsonInit } from '../model/call.ts';
import { refuseLossy } from '../model/json.ts';

const rawBodyTag = /^\[object (URLSearchParams|FormData|Blob|File|ArrayBuffer)\]$/;
const credentialName = /auth|(?<!idempotency-)key|token|secret|passw|cookie|sig/i;
/** A stream as the body needs this option, which the DOM's type `RequestInit` lacks. */
const allowingStreams = { duplex: 'half' } as const;

/** Shorter values are not masked, since they would match ordinary words. */
const minSecretLength = 8;

/** Returns the request, or what is wrong with the arguments. The errors of `fetch` quote the URL and headers, so none is passed on. */
export function requestOf(url: string | URL, init: FetchJsonInit, idempotencyKey: string): Request | string {
  const target = URL.parse(String(url));
  if (target === null || !/^https?:$/.test(target.protocol)) return 'its URL must start with http:// or https://';
  if (target.username || target.password) return 'its URL has credentials, which belong in the Authorization header';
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
    return new Request(target, {
      ...allowingStreams,
      ...init,
      method: init.method ?? (body === null ? 'GET' : 'POST'),
      headers,
      body: body as NonNullable<RequestInit['body']> | null,
      // Following a redirect can turn a POST into a GET, whose success would be recorded, and sends custom headers to another host.
      redirect: init.redirect === 'follow' ? 'follow' : 'manual',
    });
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

/** Masks the request's credentials in a text from the provider, which may quote them. A webhook's path is a credential too. */
export function withoutSecretsOf(request: Request, text: string): string {
  const { pathname, search, searchParams } = new URL(request.url);
  const values = [...request.headers, ...searchParams].flatMap(([name, value]) =>
    credentialName.test(name) ? [value, ...value.split(/[\s;]+/)] : [],
  );
  return [pathname + search, pathname, ...values]
    .filter((secret) => secret.length >= minSecretLength)
    .flatMap((secret) => [secret, encodeURIComponent(secret), secret.replaceAll('/', '\\/')])
    .reduce((masked, secret) => masked.replaceAll(secret, '***'), text);
}
