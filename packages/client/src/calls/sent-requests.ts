/**
 * A provider takes a request with a known call key for a repeat. It responds as it did the first time, and drops the request. So a call's
 * function may repeat a request, but must not send a different one with that key.
 *
 * A function often needs another endpoint first, as for a token, which is harmless. So requests are compared only within one endpoint: a
 * method and a URL, without its query and without the segments of its path that have a digit, which are likely to be IDs.
 */

import { createHash } from 'node:crypto';

/** What tells two bodies apart. One that can be read only once, or only later, is compared by its identity. */
function contentOf(body: unknown): unknown {
  if (body instanceof URLSearchParams) return String(body);
  if (body instanceof FormData)
    return JSON.stringify([...body].map(([name, part]) => [name, typeof part === 'string' ? part : part.size]));
  if (body instanceof ArrayBuffer) return contentOf(new Uint8Array(body));
  if (!ArrayBuffer.isView(body)) return body;
  const bytes = new Uint8Array(body.buffer, body.byteOffset, body.byteLength);
  return createHash('sha256').update(bytes).digest('base64');
}

interface Sent {
  readonly url: string;
  readonly content: unknown;
  /** How many copies of the request were not refused. */
  copies: number;
}

/** The requests that one run of a call's function has sent with its call key, other than GET and HEAD. */
export class SentRequests {
  readonly #byEndpoint = new Map<string, Sent>();

  /** Notes a request, and returns a function to call if it is refused. Returns `null` if it would pass for a repeat of a different one. */
  add({ method, url }: Request, body: unknown): (() => void) | null {
    const { origin, pathname } = new URL(url);
    const path = pathname.split('/').map((segment) => (/\d/.test(segment) ? '*' : segment));
    const endpoint = `${method} ${origin}${path.join('/')}`;
    const content = contentOf(body);
    const earlier = this.#byEndpoint.get(endpoint);
    const sent = earlier?.copies ? earlier : { url, content, copies: 0 };
    if (sent.url !== url || sent.content !== content) return null;
    sent.copies++;
    this.#byEndpoint.set(endpoint, sent);
    return () => void sent.copies--;
  }
}
