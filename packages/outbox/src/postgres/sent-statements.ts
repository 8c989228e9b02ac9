import { relation } from '@sendonce/postgres';
import { tableNames } from './names.ts';
import { lastIdSql } from './schema.ts';
import { deletionLock, isKeepingSql, isMarker, keepExactlySql, keptMsSql } from './sent-rows.ts';
import { recordColumns } from './write-statements.ts';

/** What the `sendonce` command runs on the kept rows of `sent-rows.ts`. Times that end in `Us` are microseconds since 1970. */
export interface SentStatements {
  readonly table: string;
  keepFor(keepMs: number): string;
  /** Selects whether and for how long rows are kept. It needs no privilege. */
  readonly state: string;
  /** Selects the times of each topic's rows. It takes the rows that were sent since $1, to the topics $2 or, with NULL, to any. */
  readonly topics: string;
  /** Selects the same rows and the waiting ones, in commit order. */
  readonly rows: string;
  /** Selects the times of the first and the last marker, and the last assigned ID. */
  readonly coverage: string;
  /** Selects the rows with the IDs $1 and the times $2, in that order. */
  readonly lookUp: string;
  readonly beforeResend: string;
  /**
   * Moves the rows with the IDs $1 and the times $2 back to the outbox, so each is resent once however many commands run. Their old IDs put
   * them before the waiting rows.
   */
  readonly resend: string;
  /** Makes the relay read from the start. */
  readonly afterResend: string;
}

const inUs = (time: string): string => `(extract(epoch FROM ${time}) * 1000000)::bigint`;
const inMs = (time: string): string => `floor(date_part('epoch', ${time}) * 1000)`;
/** The earliest timestamp that a row's record can have, whether the publisher, the relay or the broker has set it. */
const earliestMs = `least(timestamp_ms, ${inMs('created_at')})`;
const hasTopic = '($2::text[] IS NULL OR topic = ANY ($2))';
const isWanted = `NOT (${isMarker}) AND sent_at >= $1 AND ${hasTopic}`;
const compared = `id, topic, key, partition, headers, encode(sha256(value), 'hex') AS digest, ${earliestMs} AS "earliestMs"`;
const named = 'unnest($1::bigint[], $2::bigint[]) WITH ORDINALITY named (named_id, us, place)';
const isNamed = `sent_at = timestamptz 'epoch' + interval '1 microsecond' * us AND id = named_id`;

/** @throws {ConfigError} for an invalid name of the outbox's table. */
export function sentStatementsOf(table: string): SentStatements {
  const names = tableNames(table);
  const { rows, sent, ids, lease } = names;
  return {
    table: sent,
    keepFor: (keepMs) => keepExactlySql(names, keepMs),
    state: `SELECT ${keptMsSql(names)}::float8 AS "keptMs", ${relation(sent)} IS NOT NULL AS "hasTable", ${isKeepingSql(names)} AS "isKeeping"`,
    topics: `SELECT topic AS name, min(${earliestMs}) AS "earliestMs", ${inUs('max(sent_at)')} AS "lastSentAtUs",
      greatest(0, max(${inMs('sent_at')} - timestamp_ms)) AS "maxBackdatedMs" FROM ${sent} WHERE ${isWanted} GROUP BY 1 ORDER BY 1`,
    // With OFFSET 0, Postgres sorts the digests instead of the values.
    rows: `SELECT * FROM (SELECT ${compared}, ${inUs('sent_at')} AS "sentAtUs" FROM ${sent} WHERE ${isWanted}
      UNION ALL SELECT ${compared}, NULL FROM ${rows} WHERE ${hasTopic} OFFSET 0) events ORDER BY id`,
    coverage: `SELECT ${inMs('coalesce(min(sent_at), now())')} AS "startMs", ${inMs('coalesce(max(sent_at), now())')} AS "completeSinceMs",
      count(*) <> 1 AS "hasGap", ${lastIdSql(ids)}::float8 AS "lastId" FROM ${sent} WHERE ${isMarker}`,
    lookUp: `SELECT ${compared}, us AS "sentAtUs" FROM ${sent}, ${named} WHERE ${isNamed} ORDER BY place`,
    // Each batch must look its rows up by their primary key, whatever the statistics say.
    beforeResend: `SET LOCAL enable_seqscan = off; SET LOCAL enable_mergejoin = off; SET LOCAL enable_hashjoin = off; SET LOCAL jit = off;
      SELECT pg_advisory_xact_lock(${deletionLock(names)})`,
    resend: `WITH moved AS (DELETE FROM ${sent} USING ${named} WHERE ${isNamed} RETURNING *)
      INSERT INTO ${rows} (id, created_at, ${recordColumns})
      SELECT id, clock_timestamp(), topic, key, value, headers, partition, coalesce(timestamp_ms, ${inMs('sent_at')}::bigint) FROM moved`,
    afterResend: `UPDATE ${lease} SET revision = revision + 1`,
  };
}
