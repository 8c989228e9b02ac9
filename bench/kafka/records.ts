import { eventsOf } from './events.ts';

export interface RecordShape {
  readonly topic: string;
  readonly valueBytes: number;
  readonly partitions: number;
  readonly compression?: string | undefined;
  /** Whether records are orders in JSON, with a record key and three headers. */
  readonly isEvent?: boolean;
}

export interface BenchRecord {
  readonly topic: string;
  readonly value: string;
  readonly key?: string;
  readonly headers?: Record<string, string>;
}

const variety = 1_000;

/**
 * In one piece. `repeat` makes a text of pieces, which Node writes half as fast until the collector happens to join them: it did for the
 * probe, and not for the clients.
 */
export const plainValue = (bytes: number): string => Buffer.alloc(bytes, 'x').toString();

/** JSON of about that size, as services send it: field names that repeat, values that do not. */
function jsonValue(bytes: number): string {
  const parts: string[] = [];
  for (let size = 0; size < bytes; size = parts.join(',').length) {
    parts.push(`"field${parts.length}":"${Math.random().toString(36).slice(2, 10)}"`);
  }
  return Buffer.from(`{${parts.join(',')}}`.slice(0, bytes).padEnd(bytes)).toString('latin1');
}

/** Returns what hands out records: always the same one, or by turns where it matters to codecs and partitions. */
export function recordsOf({ topic, valueBytes, partitions, compression, isEvent }: RecordShape): () => BenchRecord {
  if (isEvent) return eventsOf(topic, valueBytes);
  if (compression === undefined && partitions === 1) {
    const record = { topic, value: plainValue(valueBytes) };
    return () => record;
  }
  const records = Array.from({ length: variety }, (_, i) => ({
    topic,
    value: compression === undefined ? plainValue(valueBytes) : jsonValue(valueBytes),
    ...(partitions === 1 ? {} : { key: `account-${i}` }),
  }));
  let at = 0;
  return () => records[at++ % variety]!;
}
