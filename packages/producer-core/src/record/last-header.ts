import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import type { ProducerRecord } from './record.ts';

/**
 * Returns the value of the record's last header with exactly this name, whether its headers are an object or pairs. The value is
 * text or bytes, as it was given. It is `undefined` if the header is missing or `null`, so an `idempotencyKey` function can return it.
 */
export function lastHeader(record: Pick<ProducerRecord, 'headers'>, name: string): string | Uint8Array | undefined {
  return headerPairs(record.headers).findLast(([each]) => each === name)?.[1] ?? undefined;
}
