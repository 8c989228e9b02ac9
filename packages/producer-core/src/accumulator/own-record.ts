import { forwarded, isForwarded } from '../record/forwarded.ts';
import type { ProducerRecord, RecordBytes, RecordHeaders } from '../record/record.ts';

function ownBytes(bytes: RecordBytes): RecordBytes {
  return bytes instanceof Uint8Array ? Uint8Array.prototype.slice.call(bytes) : bytes;
}

/** The record as it is at the call: a caller may reuse its buffers at once, whether or not the record had to wait. */
export function ownRecord(record: ProducerRecord): ProducerRecord {
  const { topic, key, value, headers, partition, timestamp } = record;
  const own = {
    // What else the application put there may matter to its partitioner.
    ...record,
    topic,
    value: ownBytes(value),
    timestamp,
    ...(key === undefined ? {} : { key: ownBytes(key) }),
    ...(partition === undefined ? {} : { partition }),
    ...(headers === undefined ? {} : { headers: ownHeaders(headers) }),
  };
  return isForwarded(record) ? forwarded(own) : own;
}

function ownHeaders(headers: RecordHeaders): RecordHeaders {
  if (Array.isArray(headers)) {
    return (headers as readonly (readonly [string, RecordBytes])[]).map(
      ([name, value]) => [name, ownBytes(value)] as const,
    );
  }
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [
      name,
      Array.isArray(value) ? value.map(ownBytes) : ownBytes(value as RecordBytes),
    ]),
  );
}
