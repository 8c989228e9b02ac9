/**
 * Explains why `fetchJson` could not read what a test's stub of `fetch` has returned. A stub need not return a real `Response`, only the
 * parts that are read, and those depend on its status and body. So a stub is blamed only once reading it has failed.
 */

import { fieldOf } from '@sendonce/foundation';

/** Carries a stub's defect from the code that reads a response to the code that turns failures into errors. */
export class UnusableResponse extends Error {}

const noResponse =
  'fetch returned no Response. If it is a stub, have it return one, such as Response.json({ id: 1 }), or use msw or nock.';
const usedResponse =
  'fetch returned a Response whose body had already been read. If it is a stub, have it create a new Response for each request.';

/**
 * Whether an error from reading a response can be due to a defect. A lost connection is a `TypeError` too, but has a cause. It must stay an
 * outage if a wrapper of `fetch` has begun to read the body, and passes on the result through `text()`.
 */
export function isMisuse(error: unknown): boolean {
  return fieldOf(error, 'name') === 'TypeError' && fieldOf(error, 'cause') === undefined;
}

/** Returns what is wrong with a result of `fetch` that has not been read yet, or `null`. */
export function defectOf(response: unknown): string | null {
  const hasHeaders = typeof fieldOf(fieldOf(response, 'headers'), 'get') === 'function';
  const hasBody =
    typeof fieldOf(response, 'text') === 'function' || fieldOf(response, 'body') instanceof ReadableStream;
  if (!hasHeaders || !hasBody) return noResponse;
  return fieldOf(response, 'bodyUsed') === true ? usedResponse : null;
}
