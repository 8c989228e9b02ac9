// A partitioner must choose alike however its record has reached it. But tracing and the outbox turn an object of headers into pairs, and
// the outbox's table does not say which the application gave. So a partitioner always gets pairs that can also be read by name.

import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import type { Partitioner } from '../options.ts';
import { isTraceHeader } from '../record/forwarded.ts';
import type { ProducerRecord, RecordBytes, RecordHeaders } from '../record/record.ts';

const ignoresHeaders = Symbol('sendonce.ignores-headers');

/** Marks a partitioner that never reads a record's `headers`, which spares each record a copy. */
export function ignoringHeaders(partitioner: Partitioner): Partitioner {
  return Object.assign(partitioner, { [ignoresHeaders]: true });
}

export function askPartitioner(partitioner: Partitioner, record: ProducerRecord, partitionCount: number): unknown {
  return partitioner(ignoresHeaders in partitioner ? record : partitionerInput(record), partitionCount);
}

export function partitionerInput(record: ProducerRecord): ProducerRecord {
  const { topic, key, value, headers, partition, timestamp } = record;
  // A trace's IDs differ from send to send, whereas its baggage is the application's.
  const pairs = headerPairs(headers).filter(([name]) => name === 'baggage' || !isTraceHeader(name));
  return { ...record, topic, key, value, headers: withNames(pairs), partition, timestamp };
}

function withNames(pairs: (readonly [string, RecordBytes])[]): RecordHeaders {
  const named = pairs as unknown as Record<string, RecordBytes | RecordBytes[]>;
  for (const [name, value] of pairs) {
    // Such a name would damage the array.
    if (name in Array.prototype || /^\d+$/.test(name)) continue;
    const earlier = named[name];
    if (Array.isArray(earlier)) earlier.push(value);
    else named[name] = earlier === undefined ? value : [earlier, value];
  }
  return pairs;
}
