import { isNoteOfGiveUp } from '@sendonce/consumer-dedup/internal';
import type { Pool } from 'pg';
import type { KeyRow, Position } from '../model/sightings.ts';
import { hasTable, type InspectedDatabase, quoted } from './inspected-database.ts';
import { epochMsOf, isoTimeOf } from './times.ts';

/** A scan delays the expiry of keys, which truncates a table. */
const scanTimeoutMs = 2_000;
/** The most rows that a scan of `tail` reads, since that command repeats it. */
const rowsOfShortScan = 20_000;
const queryCanceled = '57014';

/** Uses the primary key. */
export function rowsWithKeys(database: InspectedDatabase, keys: readonly Buffer[]): Promise<KeyRow[]> {
  return readRows(database, (select) => database.pool.query(`${select(null)} WHERE key = ANY ($1::bytea[])`, [keys]));
}

/**
 * Finds the idempotency keys that a consumer derives in its own way. No index has the positions, so this finds nothing in a table that is
 * too large.
 */
export function rowsAt(
  database: InspectedDatabase,
  positions: readonly Position[],
  isShort = false,
): Promise<KeyRow[]> {
  const columns = (['topic', 'partition', 'offset'] as const).map((column) => positions.map((each) => each[column]));
  const condition = '(topic, partition, "offset") IN (SELECT * FROM unnest($1::text[], $2::int[], $3::bigint[]))';
  return readRows(database, async (select) => {
    const client = await database.pool.connect();
    const ignore = (): void => {};
    client.on('error', ignore);
    try {
      await client.query(
        `BEGIN READ ONLY; SET LOCAL statement_timeout = ${scanTimeoutMs}; SET LOCAL max_parallel_workers_per_gather = 0`,
      );
      return await client.query(`${select(isShort ? rowsOfShortScan : null)} WHERE ${condition}`, columns);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== queryCanceled) throw error;
      return { rows: [] };
    } finally {
      // Closing the connection ends the transaction, in whatever state it is.
      client.release(true);
    }
  });
}

interface Row extends Pick<KeyRow, 'namespace' | 'key'> {
  readonly topic: string | null;
  readonly partition: number | null;
  readonly offset: string | null;
  readonly processed_ms: number;
  readonly note: string | null;
}

async function readRows(
  database: InspectedDatabase,
  query: (select: (maxRows: number | null) => string) => Promise<{ readonly rows: readonly Row[] }>,
): Promise<KeyRow[]> {
  const { pool } = database;
  const table = (await database.tables()).keys;
  if (!(await hasTable(pool, `${table}_keys`))) return [];
  const keys = quoted(`${table}_keys`);
  // A key is in two tables while they rotate.
  const { rows } = await query(
    (
      maxRows,
    ) => `SELECT DISTINCT namespace, key, topic, partition, "offset"::text, note, ${epochMsOf('processed_at')} AS processed_ms
    FROM ${maxRows === null ? keys : `(SELECT * FROM ${keys} LIMIT ${maxRows}) part`}`,
  );
  if (rows.length === 0) return [];
  const groupsOf = await announcedGroups(pool, table);
  return rows.map(({ namespace, key, topic, partition, offset, processed_ms, note }) => ({
    namespace,
    groups: groupsOf(namespace),
    key,
    position: topic === null || partition === null || offset === null ? null : { topic, partition, offset },
    time: isoTimeOf(processed_ms),
    ...(isNoteOfGiveUp(note) && { isGivenUp: true }),
  }));
}

export async function announcedGroups(pool: Pool, keysTable: string): Promise<(namespace: string) => string[]> {
  const table = `${keysTable}_v4_groups`;
  if (!(await hasTable(pool, table))) return () => [];
  const { rows } = await pool.query(
    `SELECT DISTINCT namespace, entry::json ->> 'groupId' AS group FROM ${quoted(table)}`,
  );
  return (namespace) => rows.filter((each) => each.namespace === namespace).map(({ group }) => group);
}
