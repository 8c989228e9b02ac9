import type { FailedRow } from './rows.ts';

/**
 * The state of a relay. Of all the relays of one table, one is `active` and publishes. The others are on `standby`, and one of them takes
 * over when the active relay's lease ends.
 */
export type RelayState = 'starting' | 'active' | 'standby' | 'closing' | 'closed';

/** A topic whose events fail or get no response, in any of its partitions. The relay keeps retrying them. */
export interface BlockedTopic {
  /** The topic's name. */
  readonly topic: string;
  /** The ID of the topic's row that has waited longest. */
  readonly id: string;
  /** Why the topic's events wait. */
  readonly reason: string;
  /** Since when those events have made no progress, as an ISO 8601 time. */
  readonly since: string;
}

/** Plain JSON, for health probes and dashboards. The figures are those of `outbox.stats()` at `measuredAt`, or `null` if unknown. */
export interface RelayHealth {
  /** Whether this relay is the active one, stands by, or is starting or closing. */
  readonly state: RelayState;
  /** Whether this relay can use both Postgres and Kafka. Failed rows and blocked topics do not change it. */
  readonly canPublish: boolean;
  /** Why the relay cannot publish, or else why some rows are held back; `null` if there is no such problem. */
  readonly reason: string | null;
  /** The number of committed events that are still in the outbox, including failed ones. */
  readonly backlog: number | null;
  /** How long the oldest event of the backlog has waited since its commit. */
  readonly oldestAgeMs: number | null;
  /** The number of delayed events that are still waiting. They do not count as backlog. */
  readonly delayed: number | null;
  /** The number of rows that were refused permanently. */
  readonly failedRows: number | null;
  /** The first 100 rows that were refused permanently. */
  readonly failed: readonly FailedRow[];
  /**
   * When the table's rows were last counted, as an ISO 8601 time. Counts are two seconds apart, or further if counting would otherwise take
   * over 2% of the time. The counts and `oldestAgeMs` are `null` while they are unknown.
   */
  readonly measuredAt: string | null;
  /** The topics whose events fail or get no response. The list is empty unless this relay is the active one. */
  readonly blockedTopics: readonly BlockedTopic[];
  /** The number of rows in this relay's memory. */
  readonly bufferedRows: number;
  /** The bytes of record keys, values and headers in this relay's memory. */
  readonly bufferedBytes: number;
  /** The number of events that this relay has sent and Kafka has acknowledged. */
  readonly published: number;
}

/** Returns the `reason` of a relay that has no problem, but is not running. */
export function noticeOf(state: RelayState): string {
  return `The relay is ${state}.`;
}

/** Whether a relay is starting, and has met no problem so far. */
export function isMerelyStarting({ reason }: RelayHealth): boolean {
  return reason === noticeOf('starting');
}
