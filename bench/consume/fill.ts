import { createProducer } from '@sendonce/producer-core';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { eventsOf } from '../kafka/events.ts';
import { recordsOf } from '../kafka/records.ts';
import type { ConsumeCase } from './cases.ts';
import { type Backlog, numbered } from './numbering.ts';

const mebibyte = 1024 * 1024;

/** Writes a case's backlog. Each call of the producer carries one batch for each partition, which fixes the batches' size. */
export async function fill(brokers: readonly string[], topic: string, consumeCase: ConsumeCase): Promise<Backlog> {
  const { mebibytes, partitions, valueBytes, isEvent, recordsPerBatch, compression = 'none' } = consumeCase;
  await using producer = await createProducer({ transport: createKafkaTransport({ brokers }), compression });
  const next = isEvent ? eventsOf(topic, valueBytes) : recordsOf({ topic, valueBytes, partitions: 1 });
  const records = Math.ceil((mebibytes * mebibyte) / valueBytes);
  const step = partitions * recordsPerBatch;
  for (let first = 0; first < records; first += step) {
    await producer.sendBatch(
      Array.from({ length: Math.min(step, records - first) }, (_, index) => {
        const record = next();
        return { ...record, partition: index % partitions, value: numbered(record.value, first + index) };
      }),
    );
  }
  return { records, partitions, valueBytes };
}
