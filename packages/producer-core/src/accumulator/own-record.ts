import { forwarded, isForwarded } from '../record/forwarded.ts';
import type { ProducerRecord, RecordBytes, RecordHeaders } from '../record/record.ts';

function ownBytes(bytes: RecordBytes): RecordBytes {
  return bytes instanceof Uint8Array ? Uint8Array.prototype.slice.call(bytes) : bytes;
}

/** The record as it is at the call: a caller may reuse its buffers at once, whether or not the record had to wait. */
export function ownRecord(record: ProducerRecord, timestamp: number | undefined): ProducerRecord {
  const { topic, key, value, headers, partition } = record;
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
  const own: [string, RecordBytes][] = [];
  for (const [name, value] of Object.entries(headers as Record<string, RecordBytes | readonly RecordBytes[]>)) {
    if (Array.isArray(value)) for (const each of value as readonly RecordBytes[]) own.push([name, ownBytes(each)]);
    else own.push([name, ownBytes(value as RecordBytes)]);
  }
  return own;
}
