/** What a search finds in each server, before it is put together. */
import type { JsonBytes, Move } from '@sendonce/consumer/program';

export interface Position {
  readonly topic: string;
  readonly partition: number;
  readonly offset: string;
}

export const positionText = ({ topic, partition, offset }: Position): string => `${topic}:${partition}:${offset}`;

/** It holds no view of a fetch response. */
export interface SeenRecord {
  readonly position: Position;
  readonly time: string | null;
  readonly key: Buffer | null;
  readonly businessKey: Buffer | null;
  /** Only if values were asked for, and the record was read. */
  readonly value?: JsonBytes;
  /** Where a replayed record was first. */
  readonly replayOf: (Position & { readonly topicId: string | undefined }) | null;
}

/** A record in a retry or dead-letter topic. */
export interface SeenMove extends SeenRecord {
  readonly kind: 'retry' | 'dead-letter';
  readonly move: Move;
}

/** A deduplicator's proof that it has handled the message at `position`. */
export interface KeyRow {
  readonly namespace: string;
  /** The groups that have announced this namespace lately. */
  readonly groups: readonly string[];
  readonly key: Buffer;
  readonly position: Position | null;
  readonly time: string;
}

export interface OutboxRow {
  readonly database: string;
  readonly id: string;
  readonly time: string;
  readonly topic: string;
  readonly key: Buffer | null;
  readonly businessKey: string | null;
  readonly value: Buffer | null;
  /** All three `null` unless it has failed. A retry that fails again sets a new time. */
  readonly failedAt: string | null;
  readonly code: string | null;
  readonly reason: string | null;
  /** The ID of another row of its key that has failed. */
  readonly heldBackBy: string | null;
}

/** An event that is not due yet. */
export interface DelayedRow extends Pick<OutboxRow, 'database' | 'topic' | 'key' | 'businessKey' | 'value'> {
  readonly dueAt: string;
}

/** The result of an external call, which is kept until its handler commits. */
export interface CallRow extends Pick<KeyRow, 'namespace' | 'groups' | 'key' | 'time'> {
  readonly name: string;
  /** JSON, or `null` if the call returned nothing. Only if values were asked for. */
  readonly result?: string | null;
}

const clockSkewMs = 60_000;

/** A recreated topic reuses offsets, so a row that is older than a record is about another one. */
export const isOlderThan = (row: KeyRow, timestamp: number): boolean => Date.parse(row.time) + clockSkewMs < timestamp;

/** Oldest first; the sort is stable. */
export const byTime = (a: { readonly time: string | null }, b: { readonly time: string | null }): number =>
  Number((a.time ?? '') > (b.time ?? '')) - Number((a.time ?? '') < (b.time ?? ''));
