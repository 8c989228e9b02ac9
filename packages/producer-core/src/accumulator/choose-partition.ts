import { ConfigError } from '@sendonce/foundation';
import { kindOf } from '../errors.ts';
import type { Partitioner, ResolvedOptions } from '../options.ts';
import { partitionForKey } from '../partitioner/murmur2.ts';
import { askPartitioner } from '../partitioner/partitioner-input.ts';
import { isForwarded } from '../record/forwarded.ts';
import type { ProducerRecord } from '../record/record.ts';
import type { TopicState } from './topic-state.ts';

/** Where a record goes: its own partition, the application's choice, its key's, or the sticky one. The topic's partitions are known. */
export function choosePartition(
  topic: TopicState,
  record: ProducerRecord,
  partitioner: ResolvedOptions['partitioner'],
): number {
  if (record.partition !== undefined) return record.partition;
  const { partitions } = topic;
  if (partitioner !== undefined && !isForwarded(record)) {
    const partition = request(partitioner, record, topic);
    if (!Number.isInteger(partition) || (partition as number) < 0 || (partition as number) >= partitions.length) {
      throw new ConfigError(
        `Option partitioner returned ${typeof partition === 'number' ? partition : kindOf(partition)} for topic ${topic.name}; it must return an integer from 0 to ${partitions.length - 1}.`,
        ['partitioner'],
      );
    }
    return partition as number;
  }
  const { key } = record;
  if (key !== undefined && key !== null) return partitionForKey(key, partitions.length);
  if (partitions.length === 1) return 0;
  return topic.sticky.choose(partitions, approximateBytes(record));
}

/** Whether the number of partitions decides where the record belongs. */
export function needsCount(record: ProducerRecord, partitioner: ResolvedOptions['partitioner']): boolean {
  if (record.partition !== undefined) return false;
  return (record.key ?? null) !== null || (partitioner !== undefined && !isForwarded(record));
}

function request(partitioner: Partitioner, record: ProducerRecord, { name, partitions }: TopicState): unknown {
  try {
    return askPartitioner(partitioner, record, partitions.length);
  } catch (cause) {
    throw new ConfigError(
      `Option partitioner threw for a record of topic ${name}. The record was not sent.`,
      ['partitioner'],
      { cause },
    );
  }
}

function approximateBytes({ value, headers }: ProducerRecord): number {
  return (value?.length ?? 0) + (headers === undefined ? 10 : 40);
}
