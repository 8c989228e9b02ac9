import { noTransactionError } from '../model/errors.ts';
import type { NewRow } from '../model/record.ts';
import type { OutboxClient, Query } from './clients.ts';
import type { TableNames } from './names.ts';

/** The last unfinished insert of each client, which the next must not overtake. */
const unfinished = new WeakMap<OutboxClient, Promise<unknown>>();

/** Inserts the rows in the client's transaction, or writes nothing and rejects if it has none. */
export async function insertRows(
  client: OutboxClient,
  query: Query,
  names: TableNames,
  rows: readonly NewRow[],
): Promise<void> {
  if (rows.length === 0) return;
  const inserting = insert(query, insertSql(names), JSON.stringify(rows), unfinished.get(client));
  const ended = inserting.catch(() => {});
  unfinished.set(client, ended);
  await ended;
  if (unfinished.get(client) === ended) unfinished.delete(client);
  return inserting;
}

/**
 * The server decides whether there is a transaction: only there does a statement begin with a transaction id that is already assigned.
 * So one round trip suffices after any write. Otherwise the first statement assigns an id, and the second inserts only under that id.
 */
async function insert(query: Query, sql: string, rows: string, earlier: Promise<unknown> | undefined): Promise<void> {
  const [first] = await query(sql, [earlier === undefined ? rows : '[]', '']);
  if (first!.added !== '0') return;
  await earlier;
  const [second] = await query(sql, [rows, first!.xid!]);
  if (second!.added === '0') throw noTransactionError();
}

function insertSql({ rows }: TableNames): string {
  return `WITH added AS (
  INSERT INTO ${rows} (topic, key, value, headers, partition, timestamp_ms)
  SELECT topic, decode(key, 'base64'), decode(value, 'base64'), headers, partition, "timestamp"
  FROM json_to_recordset($1::text::json) AS given (topic text, key text, value text, headers text, partition integer, "timestamp" bigint)
  WHERE (SELECT pg_current_xact_id_if_assigned() IS NOT NULL AND $2::text IN ('', pg_current_xact_id_if_assigned()::text))
  RETURNING 1
) SELECT count(*)::text AS added, pg_current_xact_id()::text AS xid FROM added`;
}
