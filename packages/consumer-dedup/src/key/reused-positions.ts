/**
 * An event without an idempotency key is identified by its position, but Kafka can give a position to a second record: after it has lost
 * the end of a log, or in a recreated topic whose ID the Kafka client does not report. So the record's timestamp is stored beside such a
 * key. A record that finds another timestamp there is another event, and is claimed again under its position and its own timestamp
 * (`job/second-keys.ts`).
 *
 * The first record at a position keeps the position alone as its key, since stores, providers and other services hold such keys, and the
 * keys that derive from them.
 *
 * @limit Deduplication: If Kafka reuses the offset of an event without an idempotency key, the new event is recognised by its timestamp.
 * Equal timestamps, or none, make it a duplicate or a conflict, since nothing else tells the two apart. Without a store, its calls get the
 * old event's call keys. Have the sender set an idempotency key.
 */
import type { ConsumedMessage, LogPosition } from '../model/message.ts';

/** The fields with which sendonce's consumer says where and when a retried or replayed event was first published. */
interface Moved {
  readonly sourceTopic?: string;
  readonly sourceTimestamp?: number;
}

/**
 * Returns the timestamp of the record at a message's identifying position, or `null` if that is unknown. `first` is that position if the
 * message has been moved since. The copy has a timestamp of its own, which must never count.
 */
export function stampOf(message: ConsumedMessage & Moved, first: LogPosition | undefined): number | null {
  const { timestamp, sourceTopic, sourceTimestamp } = message;
  const isKnown = first === undefined || (first.topic === sourceTopic && sourceTimestamp !== timestamp);
  const stamp = isKnown ? Number((first === undefined ? timestamp : sourceTimestamp) ?? Number.NaN) : Number.NaN;
  return Number.isSafeInteger(stamp) && stamp >= 0 ? stamp : null;
}
