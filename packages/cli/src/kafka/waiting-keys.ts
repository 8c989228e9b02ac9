import type { PartitionLayout } from '../model/facts.ts';
import type { Position } from '../model/sightings.ts';
import { type JsonBytes, jsonBytes, timeOf } from '../records/entries.ts';
import { type Cluster, nameOf } from './cluster.ts';
import type { GroupProgress } from './group-progress.ts';
import { messagesAt } from './records.ts';

/** A key whose first message has failed and waits for a retry, in a group with `holdKeys`. */
export interface WaitingKey {
  /** That message's. */
  readonly position: Position;
  /** `null` also if the record cannot be read. */
  readonly key: JsonBytes;
  /** The code or class of its error. */
  readonly code: string;
  /** The record's timestamp, from which the topic's retention counts; `null` if the record cannot be read. */
  readonly since: string | null;
  /** With the code `NOT_YET`, when that message is due. Not every commit says so. */
  readonly waitsUntil?: string;
}

type RecordFacts = Pick<WaitingKey, 'key' | 'since'>;

const unread: RecordFacts = { key: null, since: null };

/** By group and partition, and then by offset and key hash, so that a repeated report fetches only the records of new keys. */
const lastRecords = new WeakMap<Cluster, Map<string, ReadonlyMap<string, RecordFacts>>>();

/** A commit has only the hash of each key, so the keys are read from their records. */
export async function readWaitingKeys(
  cluster: Cluster,
  group: string,
  layout: PartitionLayout,
  waiting: GroupProgress['waiting'],
): Promise<WaitingKey[]> {
  const byPartition = lastRecords.get(cluster) ?? new Map<string, ReadonlyMap<string, RecordFacts>>();
  lastRecords.set(cluster, byPartition);
  const name = `${nameOf(layout)} ${group}`;
  const ids = new Map(waiting.map(({ offset, hash }) => [offset, `${offset} ${hash}`]));
  const wanted = new Set(ids.values());
  const known = new Map([...(byPartition.get(name) ?? [])].filter(([id]) => wanted.has(id)));
  const missing = [...ids].filter(([, id]) => !known.has(id)).map(([offset]) => offset);
  const readMissing = async (): Promise<void> => {
    for await (const { offset, key, timestamp } of messagesAt(cluster, layout, missing))
      known.set(ids.get(Number(offset))!, { key: jsonBytes(key), since: timeOf(timestamp) });
  };
  // Reading a record needs READ on the topic, and the commit only DESCRIBE.
  await readMissing().catch(() => {});
  if (known.size > 0) byPartition.set(name, known);
  else byPartition.delete(name);
  const { topic, partition } = layout;
  return waiting.map(({ offset, code, waitsUntil }) => ({
    position: { topic, partition, offset: String(offset) },
    code,
    ...(waitsUntil && { waitsUntil }),
    ...(known.get(ids.get(offset)!) ?? unread),
  }));
}

/** Oldest first. A record that cannot be read may have expired, and so comes first. */
export const byAge = (one: WaitingKey, other: WaitingKey): number =>
  (one.since ?? '').localeCompare(other.since ?? '', 'en');
