/** Reads a response's body in bounded memory. The limits count bytes after decompression. */

import { constants } from 'node:buffer';
import { decodeText } from '@sendonce/foundation';

/** Returns the whole body, or `null` if it has more than `maxBytes`, or more than a string can hold. */
export async function readBody(response: Response, maxBytes: number): Promise<string | null> {
  const { headers } = response;
  const limit = Math.min(maxBytes, constants.MAX_STRING_LENGTH);
  const reader = readerOf(response);
  if (reader === null) return response.text();
  if (!headers.has('content-encoding') && Number(headers.get('content-length')) > limit) {
    discardRest(reader);
    return null;
  }
  const { chunks, isWhole } = await readChunks(reader, limit);
  return isWhole ? decodeText(Buffer.concat(chunks)) : null;
}

/** Returns the body's first `maxBytes`. */
export async function readStart(response: Response, maxBytes: number): Promise<string> {
  const reader = readerOf(response);
  if (reader === null) return response.text();
  const { chunks } = await readChunks(reader, maxBytes);
  return decodeText(Buffer.concat(chunks).subarray(0, maxBytes));
}

type Reader = ReadableStreamDefaultReader<Uint8Array>;

/** Returns `null` if the response has no body, or if a wrapper or a test's stand-in for `fetch` provides the body through `text()`. */
function readerOf(response: Response): Reader | null {
  if (response.bodyUsed || Object.hasOwn(response, 'text')) return null;
  return response.body?.getReader?.() ?? null;
}

async function readChunks(reader: Reader, maxBytes: number): Promise<{ chunks: Uint8Array[]; isWhole: boolean }> {
  const chunks: Uint8Array[] = [];
  for (let bytes = 0; bytes <= maxBytes;) {
    const { done, value } = await reader.read();
    if (done) return { chunks, isWhole: true };
    chunks.push(value);
    bytes += value.length;
  }
  discardRest(reader);
  return { chunks, isWhole: false };
}

/** The cancellation is not awaited: if an interceptor has cloned the response, it ends only when the clone does. */
function discardRest(reader: Reader): void {
  reader.cancel().catch(() => {});
}
