/**
 * Refuses an event that no client could publish, before probes spend time and memory on it. A topic definition belongs to no client, so the
 * bound is the largest record that any client of this process accepts. Without a client there is no bound.
 */
import { SendonceError, sharedByCopies } from '@sendonce/foundation';
import { without } from './field-paths.ts';
import { type Accepted, partIn } from './outputs.ts';
import { type Declaration, undeclaredFields } from './undeclared-fields.ts';

export const largestRecord: { bytes: number } = sharedByCopies('largest record of a client', { bytes: 0 });

/** Raises the bound to the limits of a client that starts. Either may be absent, or a number's text from an environment variable. */
export function allowRecordsOf(maxRequestSize: unknown, maxRecordBytes: unknown): void {
  largestRecord.bytes = Math.max(largestRecord.bytes, Number(maxRequestSize) || 1_048_576, Number(maxRecordBytes) || 0);
}

/** @throws {SendonceError} `RECORD_TOO_LARGE` */
export function checkSize({ input, output }: Accepted, declaration: Declaration): void {
  if (largestRecord.bytes === 0 || keptBytes(input, output) <= largestRecord.bytes) return;
  const bytes = keptBytes(without(input, undeclaredFields(input, declaration)), output);
  if (bytes <= largestRecord.bytes) return;
  throw new SendonceError(
    `The event "${declaration.type}" takes at least ${bytes} bytes, and the client accepts ${largestRecord.bytes}. Send a smaller event, or raise producer.maxRequestSize together with the topic's max.message.bytes. Nothing was published.`,
    { code: 'RECORD_TOO_LARGE' },
  );
}

/** Returns a lower bound of the JSON's size. It counts only the values that the output has too, since the others may be stripped. */
function keptBytes(given: unknown, part: unknown): number {
  if (typeof given !== 'object' || given === null) return given === part ? String(given).length + 1 : 0;
  let sum = 0;
  for (const name of Array.isArray(given) ? given.keys() : Object.keys(given)) {
    const bytes = keptBytes(Object(given)[name], partIn(part, name));
    sum += bytes > 0 && typeof name === 'string' ? bytes + name.length + 3 : bytes;
  }
  return sum;
}
