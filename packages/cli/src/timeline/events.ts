import { type JsonBytes, jsonBytes } from '@sendonce/consumer/program';
import { storedKeysOf } from '@sendonce/consumer-dedup/internal';
import { nameOf } from '../kafka/cluster.ts';
import type { Survey } from '../kafka/survey.ts';
import {
  byTime,
  type CallRow,
  type DelayedRow,
  type KeyRow,
  type OutboxRow,
  type Position,
  positionText,
  type SeenMove,
  type SeenRecord,
} from '../model/sightings.ts';
import { hasCommitted, type Outcome, outcomeOf } from './outcome.ts';

/** One delayed event, one row of an outbox, or one record in Kafka. */
export interface FoundEvent {
  readonly state: 'scheduled' | 'in-outbox' | 'failed' | 'held-back' | 'in-kafka';
  /** For a scheduled event, when it is due. */
  readonly time: string | null;
  /** Only for a scheduled event, which has neither a row nor a position. */
  readonly scheduledIn?: string;
  readonly topic: string;
  readonly key: JsonBytes;
  readonly businessKey: JsonBytes;
  /** Only if values were asked for, and the record still exists. */
  readonly value?: JsonBytes;
  readonly row: Pick<OutboxRow, 'database' | 'id' | 'failedAt' | 'code' | 'reason' | 'heldBackBy'> | null;
  readonly position: Position | null;
  /** Where a replayed record was first. */
  readonly replayOf: Position | null;
  readonly groups: readonly Outcome[];
}

export function eventOfDelayed(
  { database, dueAt, topic, key, businessKey, value }: DelayedRow,
  showsValues: boolean,
): FoundEvent {
  return {
    ...{ state: 'scheduled', time: dueAt, scheduledIn: database, topic, key: jsonBytes(key), businessKey },
    ...(showsValues && { value: jsonBytes(value) }),
    ...{ row: null, position: null, replayOf: null, groups: [] },
  };
}

export function eventOfRow(
  { time, topic, key, businessKey, value, ...row }: OutboxRow,
  showsValues: boolean,
): FoundEvent {
  return {
    state: row.code !== null ? 'failed' : row.heldBackBy !== null ? 'held-back' : 'in-outbox',
    ...{ time, topic, key: jsonBytes(key), businessKey },
    ...(showsValues && { value: jsonBytes(value) }),
    ...{ row, position: null, replayOf: null, groups: [] },
  };
}

/** Adds the records that only a moved copy or a key row tells of, because they have expired or were not read. Oldest first. */
export function withImplied(
  records: readonly SeenRecord[],
  moves: readonly SeenMove[],
  rows: readonly KeyRow[],
): SeenRecord[] {
  const implied = [
    ...moves.map(({ kind, move, ...copy }) => ({
      ...copy,
      position: move.origin,
      time: move.originTime ?? copy.time,
      replayOf: null,
    })),
    ...rows.flatMap(({ position, time }) =>
      position ? [{ position, time, key: null, businessKey: null, replayOf: null }] : [],
    ),
  ];
  const known = new Set([...records, ...moves].map(({ position }) => positionText(position)));
  const isNew = ({ position }: SeenRecord): boolean =>
    !known.has(positionText(position)) && Boolean(known.add(positionText(position)));
  return [...records, ...implied.filter(isNew)].sort(byTime);
}

/** The keys that a deduplicator gives a record, unless it has a `key` or `tenant` option. */
export function defaultKeysOf({ position, businessKey, replayOf }: SeenRecord, { topics }: Survey): Buffer[] {
  if (businessKey !== null) return storedKeysOf(position.topic, businessKey);
  const first = replayOf ?? { ...position, topicId: topics.get(position.topic)?.topicId };
  return storedKeysOf(position.topic, { ...first, offset: BigInt(first.offset) });
}

export interface Sightings {
  readonly survey: Survey;
  readonly records: readonly SeenRecord[];
  readonly moves: readonly SeenMove[];
  readonly rows: readonly KeyRow[];
  readonly calls: readonly CallRow[];
}

export function eventOfRecord(record: SeenRecord, sightings: Sightings): FoundEvent {
  const { time, position, key, businessKey, value, replayOf } = record;
  return {
    ...{ state: 'in-kafka', time, topic: position.topic, key: jsonBytes(key), businessKey: jsonBytes(businessKey) },
    ...(value !== undefined && { value }),
    ...{ row: null, position },
    replayOf: replayOf && { topic: replayOf.topic, partition: replayOf.partition, offset: replayOf.offset },
    groups: outcomesOf(record, sightings),
  };
}

/** A namespace is the group's ID, unless the group has announced another. */
const groupsOf = ({ namespace, groups }: KeyRow | CallRow): readonly string[] =>
  groups.length > 0 ? groups : [namespace];

function outcomesOf(record: SeenRecord, { survey, records, moves, rows, calls }: Sightings): Outcome[] {
  const { position } = record;
  const at = positionText(position);
  const ownMoves = moves.filter(({ move }) => positionText(move.origin) === at).sort(byTime);
  const readers = survey.groups.filter(({ topics }) => topics.includes(position.topic)).map(({ id }) => id);
  const handlers = rows.filter((row) => row.position !== null && positionText(row.position) === at).flatMap(groupsOf);
  const first = positionText(record.replayOf ?? position);
  const isReplayed = records.some(
    (other) =>
      other.replayOf !== null &&
      positionText(other.replayOf) === first &&
      BigInt(other.position.offset) > BigInt(position.offset),
  );
  const keys = defaultKeysOf(record, survey);
  return [...new Set([...readers, ...ownMoves.map(({ move }) => move.group), ...handlers])].map((id) => {
    const group = survey.groups.find((each) => each.id === id);
    const outcome = outcomeOf({
      ...{ record, keys, isReplayed, group: id, members: group?.members ?? null },
      moves: ownMoves.filter(({ move }) => move.group === id),
      rows: rows.filter((row) => id !== null && groupsOf(row).includes(id)),
      isDeleted: BigInt(position.offset) < (survey.starts.get(nameOf(position)) ?? 0n),
      committedAt: (each) => group?.commits.get(nameOf(each)),
      isResolved: (each) => {
        const committed = survey.topics.get(each.topic)?.resolved.get(nameOf(each)) ?? 0n;
        // An offset past the end is from a deleted topic of the same name.
        return committed > BigInt(each.offset) && committed <= (survey.ends.get(nameOf(each)) ?? 0n);
      },
    });
    const own = calls
      .filter((call) => id !== null && groupsOf(call).includes(id) && keys.some((key) => key.equals(call.key)))
      .map(({ namespace, groups, key, ...call }) => call);
    return own.length > 0 && !hasCommitted(outcome) ? { ...outcome, calls: own } : outcome;
  });
}
