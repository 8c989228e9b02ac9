import { giveUpMarker, storedKeysOf } from '@sendonce/consumer-dedup/internal';
import { type CallRow, isSamePosition, positionText, type RecordedCall, type SeenRecord } from '../model/sightings.ts';
import { jsonBytes } from '../records/entries.ts';

/** The keys that a deduplicator gives a record, unless it has a `key` or `tenant` option. */
export function defaultKeysOf({ position, topicId, businessKey, replayOf }: SeenRecord): Buffer[] {
  if (businessKey !== null) return storedKeysOf(position.topic, businessKey);
  const first = replayOf ?? { ...position, topicId };
  return storedKeysOf(position.topic, { ...first, offset: BigInt(first.offset) });
}

/** Returns every key that a consumer may have read from the record, for a lookup of its calls that needs no scan. */
export function possibleKeysOf(record: SeenRecord): Buffer[] {
  const { position, fields = [] } = record;
  const ofPosition = record.businessKey === null ? [] : defaultKeysOf({ ...record, businessKey: null });
  return [...defaultKeysOf(record), ...ofPosition, ...fields.flatMap((field) => storedKeysOf(position.topic, field))];
}

/** Those of one group's calls that were made for a record. Once a handler has committed, its key row says which record that was. */
export function callsFor(record: SeenRecord, calls: readonly CallRow[], hasCommitted: boolean): RecordedCall[] {
  if (calls.length === 0) return [];
  const among = (keys: readonly Buffer[]): CallRow[] =>
    calls.filter((call) => keys.some((key) => key.equals(call.key)));
  const byDefault = among(defaultKeysOf(record));
  const byPosition = calls.filter(({ madeFor }) => madeFor?.includes(positionText(record.position)));
  const byOwnKey = hasCommitted
    ? calls.filter(({ position }) => isSamePosition(position, record.position))
    : [...new Set([...among(possibleKeysOf(record)), ...byPosition])].filter(({ position }) => position === null);
  return (byDefault.length > 0 ? byDefault : byOwnKey)
    .filter(({ isUnsettled }) => isUnsettled || !hasCommitted)
    .filter((call) => !isWithdrawnMarker(call))
    .map(recordedCallOf);
}

/** An `onGiveUp` that has declined its event leaves this record, which would read as a failed refund. */
const isWithdrawnMarker = ({ name, outcome }: CallRow): boolean => name === giveUpMarker && outcome === 'failed';

export function recordedCallOf({ namespace, groups, position, key, madeFor, ...call }: CallRow): RecordedCall {
  return { ...call, storedKey: jsonBytes(key) };
}
