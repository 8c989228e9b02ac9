import type { IncomingMessage } from 'node:http';

export const maxBodyBytes = 10_000;
export const tooLarge = Symbol('too large');

/** Resolves to the request's JSON, or to `tooLarge` as soon as the body exceeds the limit. */
export async function readJson(request: IncomingMessage): Promise<unknown> {
  let body = Buffer.alloc(0);
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    body = Buffer.concat([body, chunk]);
    if (body.length > maxBodyBytes) break;
  }
  request.resume(); // discards the rest
  return body.length > maxBodyBytes ? tooLarge : JSON.parse(body.toString());
}
