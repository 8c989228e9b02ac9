import type { Route } from '../kafka/target.ts';

export interface ConsumeCase extends Route {
  readonly label: string;
  /** The size of the backlog's values. */
  readonly mebibytes: number;
  readonly partitions: number;
  readonly valueBytes: number;
  /** Whether records are orders in JSON, with a record key and three headers. */
  readonly isEvent: boolean;
  readonly recordsPerBatch: number;
  readonly compression?: 'gzip';
}

/** Java's producer puts about 15 such records into its default batch of 16 KB. */
const usual = { mebibytes: 120, partitions: 12, valueBytes: 1_000, isEvent: true, recordsPerBatch: 15 } as const;
/** A producer under a light load writes each record in a batch of its own. */
const single = { ...usual, mebibytes: 30, recordsPerBatch: 1 } as const;
/** Linux doubles a broker's default `socket.send.buffer.bytes` of 100 KiB, so a connection carries about this much in a round trip. */
const defaultBuffer = { windowBytes: 190_000 } as const;

/** Production settings. The many partitions come last, because deleting them keeps the broker busy. */
export const productionCases: Readonly<Record<string, ConsumeCase>> = {
  plain: { ...usual, label: '1 KB' },
  tls: { ...usual, label: 'TLS', tls: true },
  single: { ...single, label: 'batches of one' },
  'single-gzip': { ...single, label: 'batches of one, gzip', mebibytes: 12, compression: 'gzip' },
  '10ms': { ...usual, label: '10 ms away', roundTripMs: 10 },
  '30ms': { ...usual, label: '30 ms away', roundTripMs: 30 },
  '30ms-buffer': { ...usual, label: '30 ms away, default buffer', mebibytes: 20, roundTripMs: 30, ...defaultBuffer },
  '100kb-30ms': { ...usual, label: '100 KB, 30 ms away', valueBytes: 100_000, recordsPerBatch: 2, roundTripMs: 30 },
  '500-partitions': { ...usual, label: '500 partitions', partitions: 500 },
};

/** The values and their overhead fit into one batch of our producer. */
const batchValueBytesMax = 200_000;
/** The backlog is written one batch per partition at a time, and this bounds the memory for that. */
const stepBytesMax = 4_000_000;

/** Returns a case whose records have only a value, and come in the large batches of a busy producer. */
export function bareCase(valueBytes: number, partitions: number): ConsumeCase {
  return {
    label: `${valueBytes} bytes, ${partitions} partition${partitions > 1 ? 's' : ''}`,
    mebibytes: 1_000,
    partitions,
    valueBytes,
    isEvent: false,
    recordsPerBatch: Math.ceil(Math.min(batchValueBytesMax, stepBytesMax / partitions) / valueBytes),
  };
}
