import type { ProducerRecord } from '@sendonce/producer-core';

/** Below every id. A row that was committed with triggers disabled keeps its negative id, and is sent all the same. */
export const beforeAllIds: number = Number.MIN_SAFE_INTEGER;

/** A committed row, as a relay reads it. */
export interface StoredRow {
  /** Ascends in commit order. */
  readonly id: number;
  /** Distinguishes it from a later row with the same id, which a failover that loses commits can produce. */
  readonly stamp: string;
  readonly topic: string;
  /** In base64; `null` for a record without a key. */
  readonly key: string | null;
  readonly bytes: number;
  /** @throws {ConfigError} if the row was written by other means and is invalid. */
  record(): ProducerRecord;
}

/** A row that Kafka or the producer refused permanently. Later rows of its key wait until it is retried or discarded. */
export interface FailedRow {
  /** For `outbox.retry` and `outbox.discard`. */
  readonly id: string;
  readonly topic: string;
  /**
   * The key that it holds back: its first 256 bytes as text, or as `0x…` if they are not UTF-8; `null` if it has none. Only `stats()`
   * gives it, since `health()` is often public.
   */
  readonly key?: string | null;
  /** How many rows of that key wait for it. Only `stats()` gives it. */
  readonly heldBackRows?: number;
  /** The code of the producer's error, such as `RECORD_TOO_LARGE`. */
  readonly code: string;
  readonly reason: string;
  /** An ISO 8601 time. */
  readonly since: string;
}

/** What the table holds. */
export interface OutboxStats {
  /** Committed rows that have not been removed, failed ones included. */
  readonly backlog: number;
  /** How long the oldest of them has waited since its commit; 0 if there is none. */
  readonly oldestAgeMs: number;
  /** Delayed events that are pending, which are no backlog. An estimate above 10,000; `null` if their table is locked or may not be read. */
  readonly delayed: number | null;
  /** Rows that were refused permanently. */
  readonly failedRows: number;
  /** The first 100 of those. */
  readonly failed: readonly FailedRow[];
}

/** What the database has of an outbox. */
export interface OutboxSchema {
  /** The last migration that was applied; 0 if none was. */
  readonly version: number;
  /** The version that this release needs, and the one that `ensureSchema()` installs. */
  readonly requiredVersion: number;
  readonly latestVersion: number;
  /** The required objects that do not exist, such as `sequence public.sendonce_outbox_commit_seq`. */
  readonly missing: readonly string[];
}

/** The ids that bound the table's rows. Without such a row, a first id is `Infinity` and the last is `beforeAllIds`. */
export interface IdRange {
  readonly firstId: number;
  /** Of the rows that have not failed and are not held back. */
  readonly firstDueId: number;
  readonly lastId: number;
}

/** Selects rows to retry or discard: one row, or those of a topic. */
export type RowSelector = { readonly id: string } | { readonly topic: string };

/** The rows that a relay wants next, in id order. */
export interface ReadRequest {
  readonly afterId: number;
  readonly maxRows: number;
  /** The last row may exceed it. */
  readonly maxBytes: number;
  readonly exceptRows: readonly StoredRow[];
  readonly exceptTopics: readonly string[];
  readonly exceptKeys: readonly TopicKey[];
  readonly onlyKey: TopicKey | null;
  /** Leaves out the keys that have many rows above `afterId`. */
  readonly onlyQuietKeys: boolean;
}

export interface TopicKey {
  readonly topic: string;
  /** In base64. */
  readonly key: string;
}

/** What a relay has yet to write to the table. */
export interface Outcomes {
  readonly acknowledged: readonly StoredRow[];
  readonly refused: readonly { readonly row: StoredRow; readonly error: Error }[];
}

/** The last id that was assigned, and the transactions that had taken ids and not ended just after that. */
export interface Committers {
  readonly lastId: number;
  readonly transactions: readonly string[];
}
