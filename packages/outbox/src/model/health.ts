import type { FailedRow } from './rows.ts';

/** Of the relays of one table, one is `active` and publishes. The others are on `standby` and take over when its lease ends. */
export type RelayState = 'starting' | 'active' | 'standby' | 'closing' | 'closed';

/** A topic whose records fail or get no response. The relay keeps retrying them. */
export interface BlockedTopic {
  readonly topic: string;
  /** The row that has waited longest. */
  readonly id: string;
  readonly reason: string;
  /** An ISO 8601 time. */
  readonly since: string;
}

/** Plain JSON, for health probes and dashboards. The figures are those of `outbox.stats()` at `measuredAt`, or `null` if unknown. */
export interface RelayHealth {
  readonly state: RelayState;
  /** Whether this relay can use both Postgres and Kafka. Failed rows and blocked topics do not change it. */
  readonly canPublish: boolean;
  /** Why it cannot publish, or else why some rows are held back; `null` if neither is so. */
  readonly reason: string | null;
  readonly backlog: number | null;
  readonly oldestAgeMs: number | null;
  readonly delayed: number | null;
  readonly failedRows: number | null;
  readonly failed: readonly FailedRow[];
  /** An ISO 8601 time. Measurements are two seconds apart, or more where that would take over 2% of the time. */
  readonly measuredAt: string | null;
  /** Known only to the active relay. */
  readonly blockedTopics: readonly BlockedTopic[];
  /** Rows in this relay's memory. */
  readonly bufferedRows: number;
  readonly bufferedBytes: number;
  /** Records of this relay that Kafka has acknowledged. */
  readonly published: number;
}
