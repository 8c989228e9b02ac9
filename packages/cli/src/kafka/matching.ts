import type { ConsumerMessage } from '@sendonce/consumer';
import { addresseeOf } from '@sendonce/consumer/operations';
import { idempotencyKeyHeader } from '@sendonce/consumer-dedup';
import { parsePositions, positionsHeader } from '@sendonce/foundation';
import type { DecodedRecord } from '@sendonce/kafka-protocol/record-batch';
import { withoutRouting } from '@sendonce/producer-core/transport';
import type { SeenMove, SeenRecord } from '../model/sightings.ts';
import type { WantedKey } from '../model/wanted-key.ts';
import { moveOf, timeOf } from '../records/entries.ts';
import type { SurveyedTopic } from './survey.ts';

/** A consumer may take its idempotency key from any of the producer's headers. This runs for every record, so the cheap test comes first. */
export function hasKey({ key, headers }: DecodedRecord, wanted: WantedKey): boolean {
  const isWanted = ([, value]: DecodedRecord['headers'][number]): boolean => wanted.matches(value);
  return wanted.matches(key) || (headers.some(isWanted) && withoutRouting(headers).some(isWanted));
}

/** Whether a JSON value has a field that is exactly the key. It is not parsed, which would round long numbers. */
export function mentionsKey({ value }: DecodedRecord, { spellings }: WantedKey): boolean {
  return spellings.some((key) => {
    if (value === null) return false;
    for (let at = value.indexOf(key); at >= 0; at = value.indexOf(key, at + 1)) {
      const before = value.toString('latin1', Math.max(0, at - 8), at);
      const after = value.toString('latin1', at + key.length, at + key.length + 1);
      if (/"\s*:\s*"$/.test(before) ? after === '"' : /"\s*:\s*$/.test(before) && /[\s,}]/.test(after)) return true;
    }
    return false;
  });
}

const maxFields = 50;

/** Its key, header values and first JSON fields, as copies. */
export function fieldsOf({ key, headers, value }: DecodedRecord): Buffer[] {
  const json = (value?.toString('utf8', 0, 65_536) ?? '').matchAll(/"\s*:\s*(?:"([^"\\]{1,200})"|(-?\d{1,40}))/g);
  const own = withoutRouting(headers).map(([, bytes]) => bytes);
  return [key, ...own, ...Array.from(json, ([, text, number]) => text ?? number)]
    .slice(0, maxFields)
    .flatMap((field) => (field?.length ? [Buffer.from(field)] : []));
}

export const businessKeyOf = ({ headers }: Pick<DecodedRecord, 'headers'>): Buffer | null =>
  headers.find(([name, bytes]) => name.toLowerCase() === idempotencyKeyHeader && bytes?.length)?.[1] ?? null;

/** What is kept of a message: a move if its topic's role and its headers both say so. */
export function sightingOf(
  message: ConsumerMessage,
  { role, topicId }: Pick<SurveyedTopic, 'role' | 'topicId'>,
): SeenRecord | SeenMove {
  const { topic, partition, offset, timestamp, key, headers } = message;
  const businessKey = businessKeyOf(message);
  const { entries, digest } = parsePositions(headers.get(positionsHeader)?.toString() ?? '');
  const firstIn = (name: string): SeenRecord['replayOf'] => {
    const entry = entries.findLast((each) => each.topic === name);
    return entry === undefined ? null : { ...entry, offset: String(entry.offset) };
  };
  const position = { topic, partition, offset: String(offset) };
  const record: SeenRecord = {
    position,
    readFrom: position,
    topicId,
    time: timeOf(timestamp),
    key: key && Buffer.from(key),
    businessKey: businessKey && Buffer.from(businessKey),
    replayFor: addresseeOf(message),
    // A replay names the first position last, and adds a digest.
    replayOf: digest !== undefined && entries.at(-1)?.topic === topic ? firstIn(topic) : null,
  };
  const kind = role === 'retry' ? 'retry' : 'dead-letter';
  const move = role === 'events' ? null : moveOf(message, kind);
  return move === null ? record : { ...record, kind, move, first: firstIn(move.origin.topic) };
}
