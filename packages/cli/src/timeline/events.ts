import { nameOf } from '../kafka/cluster.ts';
import { progressOf } from '../kafka/group-progress.ts';
import type { Skips } from '../kafka/skips.ts';
import type { Survey } from '../kafka/survey.ts';
import {
  byTime,
  type CallRow,
  type DelayedRow,
  isMoveOf,
  isSamePosition,
  type KeyRow,
  type OutboxRow,
  originOf,
  type Position,
  positionText,
  type SeenMove,
  type SeenRecord,
} from '../model/sightings.ts';
import { type JsonBytes, jsonBytes, timeOf } from '../records/entries.ts';
import { callsFor, defaultKeysOf } from './calls.ts';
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
  /** `null` if the event shows none, or its record is gone. It is users' text. */
  readonly type: string | null;
}

/** Converts a value for a report. It is `null` if values are hidden. */
export type ValueView = ((value: Buffer | null) => JsonBytes) | null;

export function eventOfDelayed(
  { database, dueAt, topic, key, businessKey, value, type }: DelayedRow,
  view: ValueView,
): FoundEvent {
  return {
    ...{ state: 'scheduled', time: dueAt, scheduledIn: database, topic, key: jsonBytes(key), businessKey },
    ...(view && { value: view(value) }),
    ...{ row: null, position: null, replayOf: null, groups: [], type },
  };
}

export function eventOfRow(
  { time, topic, key, businessKey, value, type, ...row }: OutboxRow,
  view: ValueView,
): FoundEvent {
  return {
    state: row.code !== null ? 'failed' : row.heldBackBy !== null ? 'held-back' : 'in-outbox',
    ...{ time, topic, key: jsonBytes(key), businessKey },
    ...(view && { value: view(value) }),
    ...{ row, position: null, replayOf: null, groups: [], type },
  };
}

/** Adds the records that only a moved copy or a key row tells of, because they have expired or were not read. Oldest first. */
export function withImplied(
  records: readonly SeenRecord[],
  moves: readonly SeenMove[],
  rows: readonly KeyRow[],
): SeenRecord[] {
  const all = [...records];
  // Shortened headers have no timestamp, and match any.
  for (const each of moves.toSorted((a, b) => Number(!a.move.originTime) - Number(!b.move.originTime))) {
    if (![...all, ...moves].some((record) => isMoveOf(each, record))) all.push(originOf(each));
  }
  for (const { position, time } of rows)
    if (position !== null && ![...all, ...moves].some((each) => isSamePosition(each.position, position)))
      all.push({ position, topicId: undefined, time, key: null, businessKey: null, replayOf: null, impliedBy: 'row' });
  return all.sort(byTime);
}

export interface Sightings {
  readonly survey: Survey;
  readonly records: readonly SeenRecord[];
  readonly moves: readonly SeenMove[];
  readonly rows: readonly KeyRow[];
  readonly calls: readonly CallRow[];
  /** By group. */
  readonly skips: ReadonlyMap<string, Skips>;
  /** By the text of their positions; empty if values are hidden. */
  readonly values: ReadonlyMap<string, JsonBytes>;
}

export function eventOfRecord(record: SeenRecord, sightings: Sightings): FoundEvent {
  const { time, position, key, businessKey, readFrom, replayOf, type = null } = record;
  const value = readFrom && sightings.values.get(positionText(readFrom));
  return {
    ...{ state: 'in-kafka', time, topic: position.topic, key: jsonBytes(key), businessKey: jsonBytes(businessKey) },
    ...(value !== undefined && { value }),
    ...{ row: null, position },
    replayOf: replayOf && { topic: replayOf.topic, partition: replayOf.partition, offset: replayOf.offset },
    groups: outcomesOf(record, sightings),
    type,
  };
}

/** The groups that may have written a row. A namespace is the group's ID, unless the group has announced another. */
function groupsOf({ namespace, groups }: KeyRow | CallRow, position: Position, survey: Survey): readonly string[] {
  const readers = survey.groups.filter(
    ({ id, topics, members, commits }) =>
      (id === namespace || groups.includes(id)) &&
      ((members !== 0 && topics.includes(position.topic)) ||
        (commits.get(nameOf(position)) ?? 0n) > BigInt(position.offset)),
  );
  if (readers.length > 0) return readers.map(({ id }) => id);
  return groups.length > 0 ? groups : [namespace];
}

const isFor = ({ replayFor }: SeenRecord, group: string | null): boolean => (replayFor ?? group) === group;

function outcomesOf(record: SeenRecord, { survey, records, moves, rows: allRows, calls, skips }: Sightings): Outcome[] {
  const { position } = record;
  const rows = allRows.map((row) => ({ ...row, groups: groupsOf(row, position, survey) }));
  const ownMoves = moves.filter((move) => isMoveOf(move, record)).sort(byTime);
  const readers = survey.groups
    .filter(({ id, topics }) => topics.includes(position.topic) && isFor(record, id))
    .map(({ id }) => id);
  const handlers = rows.filter((row) => isSamePosition(row.position, position)).flatMap(({ groups }) => groups);
  const replays = records.filter(
    (other) =>
      other !== record && isSamePosition(other.replayOf, record.replayOf ?? position) && byTime(other, record) >= 0,
  );
  const keys = defaultKeysOf(record);
  return [...new Set([...readers, ...ownMoves.map(({ move }) => move.group), ...handlers])].map((id) => {
    const group = survey.groups.find((each) => each.id === id);
    const outcome = outcomeOf({
      ...{
        record,
        records,
        keys,
        replays: replays.filter((replay) => isFor(replay, id)),
        group: id,
        members: group?.members ?? null,
      },
      moves: ownMoves.filter(({ move }) => move.group === id),
      rows: rows.filter(({ groups }) => id !== null && groups.includes(id)),
      blockage: group?.blockages.get(nameOf(position)),
      skip: skips
        .get(id ?? '')
        ?.get(nameOf(position))
        ?.find(({ offset, timestamp }) => String(offset) === position.offset && timeOf(timestamp) === record.time),
      progressAt: (each) => (group ? progressOf(group, nameOf(each), survey.ends.get(nameOf(each))) : null),
    });
    const ofGroup = calls.filter((call) => id !== null && groupsOf(call, position, survey).includes(id));
    const own = callsFor(record, ofGroup, hasCommitted(outcome));
    return own.length > 0 ? { ...outcome, calls: own } : outcome;
  });
}
