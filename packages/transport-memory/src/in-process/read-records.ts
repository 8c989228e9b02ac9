import { ConfigError } from '@sendonce/foundation';
import { oneOf, readOptions } from '@sendonce/foundation/option-reader';
import type { Codecs } from '../config/codecs.ts';
import type { Partition } from '../replication/partition.ts';
import type { ConsumedRecord } from './consumer.ts';
import { readBatches } from './read-batches.ts';

/** A record whose key and headers are UTF-8 text. Of a repeated header it has the last value. */
export interface TextRecord<Value = string> {
  readonly topic: string;
  readonly partition: number;
  readonly offset: bigint;
  /** Milliseconds since the Unix epoch. */
  readonly timestamp: number;
  readonly key: string | null;
  /** `null` for a tombstone. */
  readonly value: Value | null;
  readonly headers: Readonly<Record<string, string | null>>;
}

/** What `cluster.records()` returns for each `format`. */
export interface RecordFormats {
  readonly text: TextRecord;
  readonly json: TextRecord<unknown>;
  readonly bytes: ConsumedRecord;
}

export interface RecordsOptions<Format extends keyof RecordFormats = keyof RecordFormats> {
  /**
   * `'text'` decodes keys, values and headers as UTF-8, `'json'` also parses the values, and `'bytes'` decodes nothing.
   * @defaultValue `'text'`
   */
  readonly format?: Format | undefined;
}

/** Partition by partition, what a `read_committed` consumer would read from the start. */
export function readRecords(
  partitions: readonly Partition[],
  codecs: Codecs,
  options: RecordsOptions,
): RecordFormats[keyof RecordFormats][] {
  const { format } = readOptions<{ format: keyof RecordFormats }>('records', options, {
    format: oneOf(['text', 'json', 'bytes'], 'text'),
  });
  const records = partitions.flatMap((partition) => committedRecords(partition, codecs));
  if (format === 'bytes') return records;
  return format === 'text' ? records.map(asText) : records.map(asText).map(withParsedValue);
}

function committedRecords({ topic, index, cleaner, shown: { replica } }: Partition, codecs: Codecs): ConsumedRecord[] {
  cleaner.runDueChecks();
  return [...readBatches(replica, codecs, 0)]
    .flatMap(({ records }) => records)
    .map((record) => ({ topic, partition: index, ...record }));
}

const textOf = (bytes: Buffer | null): string | null => bytes?.toString() ?? null;

function asText(record: ConsumedRecord): TextRecord {
  const headers = Object.fromEntries(record.headers.map(([name, value]) => [name, textOf(value)]));
  return { ...record, key: textOf(record.key), value: textOf(record.value), headers };
}

function withParsedValue(record: TextRecord): TextRecord<unknown> {
  try {
    return { ...record, value: record.value === null ? null : JSON.parse(record.value) };
  } catch (cause) {
    const position = `${record.topic}-${record.partition} at offset ${record.offset}`;
    throw new ConfigError(`The value in ${position} is not JSON. Use format 'text' or 'bytes'.`, ['format'], { cause });
  }
}
