/** What a search finds in each server, before it is put together. */

import type { Resolutions } from '@sendonce/consumer/operations';
import type { JsonBytes, Move } from '../records/entries.ts';

export interface Position {
  readonly topic: string;
  readonly partition: number;
  readonly offset: string;
}

export const positionText = ({ topic, partition, offset }: Position): string => `${topic}:${partition}:${offset}`;

/** It holds no view of a fetch response. */
export interface SeenRecord {
  readonly position: Position;
  readonly topicId: string | undefined;
  readonly time: string | null;
  readonly key: Buffer | null;
  readonly businessKey: Buffer | null;
  /** Where it was read, which for a record that only a moved copy shows is that copy. Its value can be read there. */
  readonly readFrom?: Position;
  /** Where a replayed record was first. */
  readonly replayOf: (Position & { readonly topicId: string | undefined }) | null;
  /** The only group that a replay is for. */
  readonly replayFor?: string | null;
  /** What a consumer with its own `key` option may take for its key. */
  readonly fields?: readonly Buffer[];
  /** The type of its event, which is present if a search has read the record. */
  readonly type?: string | null;
  /** Set if it was not read, and only a moved copy or a key row shows that it existed. Its position may now hold another. */
  readonly impliedBy?: 'move' | 'row';
}

/** A record in a retry or dead-letter topic. */
export interface SeenMove extends SeenRecord {
  readonly kind: 'retry' | 'dead-letter';
  readonly move: Move;
  /** The first position of its origin, before any replay. */
  readonly first: SeenRecord['replayOf'];
  /** Whether the dead letter was replayed or discarded: `null` while it is open, and absent if the search did not read its resolutions. */
  readonly resolution?: ReturnType<Resolutions['of']>;
}

export const isSamePosition = (one: Position | null, other: Position): boolean =>
  one?.offset === other.offset && one.partition === other.partition && one.topic === other.topic;

const areEqual = (one: Buffer | null, other: Buffer | null): boolean =>
  one && other ? one.equals(other) : one === other;

/** A recreated or truncated topic reuses positions, so everything that a move keeps of its record must agree. */
export function isMoveOf({ move, first, key, businessKey }: SeenMove, record: SeenRecord): boolean {
  const topicId = (record.replayOf ?? record).topicId;
  return (
    isSamePosition(move.origin, record.position) &&
    (move.originTime ?? record.time) === record.time &&
    (topicId === undefined || (first?.topicId ?? topicId) === topicId) &&
    areEqual(key, record.key) &&
    areEqual(businessKey, record.businessKey)
  );
}

/** A deduplicator's proof that it has handled the message at `position`. */
export interface KeyRow {
  readonly namespace: string;
  /** The groups that have announced this namespace lately. */
  readonly groups: readonly string[];
  readonly key: Buffer;
  readonly position: Position | null;
  readonly time: string;
  /** Set if `onGiveUp` has finished the message, after its handler had failed. */
  readonly isGivenUp?: true;
}

export interface OutboxRow {
  readonly database: string;
  readonly id: string;
  readonly time: string;
  readonly topic: string;
  readonly key: Buffer | null;
  readonly businessKey: string | null;
  readonly value: Buffer | null;
  readonly type: string | null;
  /** All three `null` unless it has failed. A retry that fails again sets a new time. */
  readonly failedAt: string | null;
  readonly code: string | null;
  readonly reason: string | null;
  /** The ID of another row of its key that has failed. */
  readonly heldBackBy: string | null;
}

/** An event that is not due yet. */
export interface DelayedRow extends Pick<OutboxRow, 'database' | 'topic' | 'key' | 'businessKey' | 'value' | 'type'> {
  readonly dueAt: string;
}

/** An external call. Its record is kept until a handler commits with its result. */
export interface RecordedCall {
  readonly name: string;
  readonly time: string;
  readonly outcome: 'succeeded' | 'unknown' | 'failed';
  /** Whether the call may have had an effect, although its handler has committed without its result. */
  readonly isUnsettled: boolean;
  /** The call key, which the call's function received as `idempotencyKey`. */
  readonly providerKey: string;
  /** Its event's key in the table. */
  readonly storedKey: JsonBytes;
  /** JSON, or `null` if the call returned nothing. Only if values were asked for. */
  readonly result?: string | null;
  /** The last response for which `fetchJson` threw. It is present only if values were asked for, and the call has no result. */
  readonly failedResponse?: { readonly status: number; readonly excerpt: string };
}

/** It has a position once its handler has committed. */
export interface CallRow extends KeyRow, Omit<RecordedCall, 'storedKey'> {
  /** The positions, as text, for which its event's calls were made. Present only if the call was found by one of them. */
  readonly madeFor?: readonly string[];
}

/** A call that may have had an effect, as `sendonce calls list` and the page show it. */
export interface ListedCall extends RecordedCall {
  readonly group: string;
  readonly namespace: string;
  /** `null` if neither the call's record nor the event's idempotency key has it. */
  readonly position: Position | null;
  /** `unsettled`: its event is handled. `open`: its event has not finished. `recent`: the same, but the call may still be in flight. */
  readonly state: 'unsettled' | 'open' | 'recent';
  /** Only in `status`, which reads Kafka: the key of the record at `position`, if that was read. */
  readonly recordKey?: JsonBytes;
  /** Only in `status`: its event was skipped or discarded, so no handler will use the result. */
  readonly isGivenUp?: true;
}

/** Short, since too little only makes a state unknown. */
const clockSkewMs = 1_000;

/** A recreated topic reuses offsets, so a row that is older than a record is about another one. */
export const isOlderThan = (row: KeyRow, timestamp: number): boolean => Date.parse(row.time) + clockSkewMs < timestamp;

/** Oldest first; the sort is stable. */
export const byTime = (a: { readonly time: string | null }, b: { readonly time: string | null }): number =>
  Number((a.time ?? '') > (b.time ?? '')) - Number((a.time ?? '') < (b.time ?? ''));

/** The record that a move was made from, as far as the move shows it. */
export function originOf({ kind, move, first, resolution, replayFor, ...copy }: SeenMove): SeenRecord {
  return {
    ...copy,
    ...{ position: move.origin, topicId: first?.topicId, time: move.originTime ?? copy.time },
    impliedBy: 'move',
    replayOf: isSamePosition(first, move.origin) ? null : first,
  };
}
