import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import type { ProducerRecord } from './record.ts';

/**
 * Returns the value of a record's last header with exactly this name.
 *
 * It reads an object and `[name, value]` pairs alike. Use it in a `partitioner`, and in an `idempotencyKey` function, which can get
 * pairs from `publish` or the outbox even if you gave an object.
 *
 * The value is the text or the bytes that you gave. It is `undefined` if the header is missing or `null`, so an
 * `idempotencyKey` function can return it.
 * @example
 * ```ts
 * import { lastHeader } from 'sendonce/producer-core';
 *
 * const tenant = lastHeader({ headers: [['tenant', 'acme']] }, 'tenant');
 * ```
 */
export function lastHeader(record: Pick<ProducerRecord, 'headers'>, name: string): string | Uint8Array | undefined {
  return headerPairs(record.headers).findLast(([each]) => each === name)?.[1] ?? undefined;
}
