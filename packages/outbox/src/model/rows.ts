import type { ProducerRecord } from '@sendonce/producer-core';

/**
 * A value below every row ID. It is not 0, because a row that was committed while triggers were disabled keeps its temporary negative ID,
 * and must be sent all the same.
 */
export const beforeAllIds: number = Number.MIN_SAFE_INTEGER;

/** A committed row, as a relay reads it. */
export interface StoredRow {
  /** The row's ID. IDs are assigned at commit, so they ascend in commit order. */
  readonly id: number;
  /**
   * The microseconds within the minute of the row's `created_at`. After a failover that loses commits, an ID can be assigned again, and
   * this distinguishes the two rows.
   */
  readonly stamp: string;
  readonly topic: string;
  /** The record's key in base64, or `null` if it has none. */
  readonly key: string | null;
  readonly bytes: number;
  /** How long before the read the row was committed. */
  readonly ageMs: number;
  /** Decodes the row into a record. @throws {ConfigError} if the row was not written by `add` and is invalid. */
  record(): ProducerRecord;
}

/** A row that Kafka or the producer refused permanently. Later rows of its record key wait until it is retried or discarded. */
export interface FailedRow {
  /** The row's ID, which `outbox.retry` and `outbox.discard` take. */
  readonly id: string;
  /** The topic of the row's event. */
  readonly topic: string;
  /**
   * The record key whose later rows are held back, or `null` if the record has none. It is given as the text of its first 256 bytes, or as
   * `0x…` if they are not UTF-8. Only `stats()` includes it, because `health()` is often exposed publicly.
   */
  readonly key?: string | null;
  /** How many later rows with the same key wait for this row. Only `stats()` includes this number. */
  readonly heldBackRows?: number;
  /** The code of the producer's error, such as `RECORD_TOO_LARGE`. */
  readonly code: string;
  /** The text of the producer's error. */
  readonly reason: string;
  /** When the row failed, as an ISO 8601 time. */
  readonly since: string;
}

/** Counts of the rows in an outbox's tables. */
export interface OutboxStats {
  /** The number of committed rows that are still in the table, including failed ones. */
  readonly backlog: number;
  /** How long the oldest row of the backlog has waited since its commit; 0 if there is no backlog. */
  readonly oldestAgeMs: number;
  /**
   * The number of pending delayed events, which do not count as backlog. Above 10,000 it is an estimate. It is `null` if their table is
   * locked or may not be read.
   */
  readonly delayed: number | null;
  /** The number of rows that were refused permanently. */
  readonly failedRows: number;
  /** The first 100 rows that were refused permanently. */
  readonly failed: readonly FailedRow[];
}

/** The state of an outbox's schema in the database. */
export interface OutboxSchema {
  /** The last migration that was applied; 0 if none was. */
  readonly version: number;
  /** The lowest version that this release works with. `ensureSchema()` installs `latestVersion`. */
  readonly requiredVersion: number;
  /** The newest version that this release knows. */
  readonly latestVersion: number;
  /** The required objects that do not exist, such as `sequence public.sendonce_outbox_commit_seq`. */
  readonly missing: readonly string[];
}

/**
 * The lowest and highest IDs in the table. Without a matching row, `firstId` and `firstDueId` are `Infinity`, and `lastId` is
 * `beforeAllIds`.
 */
export interface IdRange {
  readonly firstId: number;
  /** The lowest ID among the rows that have not failed and are not held back by a failed row. */
  readonly firstDueId: number;
  readonly lastId: number;
}

/** Selects rows to retry or discard: one row, or those of a topic. */
export type RowSelector = { readonly id: string } | { readonly topic: string };

/** Selects the rows that a relay wants to read next, in ID order. */
export interface ReadRequest {
  readonly afterId: number;
  readonly maxRows: number;
  /** The limit on the rows' total size. The last row that is read may exceed it. */
  readonly maxBytes: number;
  readonly exceptRows: readonly StoredRow[];
  readonly exceptTopics: readonly string[];
  readonly exceptKeys: readonly TopicKey[];
  readonly onlyKey: TopicKey | null;
  /** Whether to read only the keys that have few rows above `afterId`, leaving out those with a backlog. */
  readonly onlyQuietKeys: boolean;
}

export interface TopicKey {
  readonly topic: string;
  /** The record key, in base64. */
  readonly key: string;
}

/** The results of sends that a relay has yet to write to the table: rows to delete, and rows to mark as failed. */
export interface Outcomes {
  readonly acknowledged: readonly StoredRow[];
  readonly refused: readonly { readonly row: StoredRow; readonly error: Error }[];
}

/** The last row ID that the sequence has assigned, and the transactions that had taken IDs and were still running just after that. */
export interface Committers {
  readonly lastId: number;
  readonly transactions: readonly string[];
}
