import { noTransactionError } from '../model/errors.ts';
import type { NewRow } from '../model/record.ts';
import type { OutboxClient, Query } from './clients.ts';
import type { TableNames } from './names.ts';

/** `$1`, which precedes the `parameters`, is the id of the transaction to insert in, or `%` for any that has an id. */
interface Statement {
  readonly sql: string;
  readonly parameters: readonly string[];
}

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
  const inserting = insert(query, statementFor(names, rows), unfinished.get(client));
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
async function insert(
  query: Query,
  { sql, parameters }: Statement,
  earlier: Promise<unknown> | undefined,
): Promise<void> {
  const [first] = await (earlier === undefined ? query(sql, ['%', ...parameters]) : query(assignXid, []));
  if (first!.added !== '0') return;
  await earlier;
  const [second] = await query(sql, [first!.xid!, ...parameters]);
  if (second!.added === '0') throw noTransactionError();
}

const assignXid = `SELECT '0'::text AS added, pg_current_xact_id()::text AS xid`;
const columns = '(topic, key, value, headers, partition, timestamp_ms)';
const isInTransaction = 'pg_current_xact_id_if_assigned()::text LIKE $1::text';

/** Postgres plans the statement at every call, which for a single row takes longer with JSON than the insert does. */
function statementFor(names: TableNames, rows: readonly NewRow[]): Statement {
  const { sql, parameters } = rows.length === 1 ? sourceOfOne(rows[0]!) : sourceOfMany(rows);
  return {
    sql: `WITH added AS (INSERT INTO ${names.rows} ${sql} RETURNING 1)
SELECT count(*)::text AS added, pg_current_xact_id()::text AS xid FROM added`,
    parameters,
  };
}

function sourceOfOne({ topic, key, value, headers, partition, timestamp }: NewRow): Statement {
  const parameters: string[] = [];
  const given = (field: string | number | null | undefined): string =>
    field === null || field === undefined ? 'NULL' : `$${parameters.push(String(field)) + 1}::text`;
  const sql = `${columns} SELECT ${given(topic)}, decode(${given(key)}, 'base64'), decode(${given(value)}, 'base64'), ${given(headers)},
  ${given(partition)}::integer, ${given(timestamp)}::bigint WHERE ${isInTransaction}`;
  return { sql, parameters };
}

function sourceOfMany(rows: readonly NewRow[]): Statement {
  const sql = `${columns} SELECT topic, decode(key, 'base64'), decode(value, 'base64'), headers, partition, "timestamp"
  FROM json_to_recordset($2::text::json) AS given (topic text, key text, value text, headers text, partition integer, "timestamp" bigint)
  WHERE (SELECT ${isInTransaction})`;
  return { sql, parameters: [JSON.stringify(rows)] };
}
