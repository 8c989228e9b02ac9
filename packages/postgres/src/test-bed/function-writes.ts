/**
 * `SELECT book_payment($1)` may write, and its text does not show that. In a test bed, Postgres is therefore asked about each such statement
 * that a handler sends on another connection of `pg`: it counts the rows that a transaction has changed in each table, and the counts before
 * and after the statement are compared. A statement that has no transaction gets one for that, and commits as it would in production.
 *
 * Transaction IDs would not do. Row locks and sequences take one too, and nothing tells a handler's from that of a route or another database.
 */

import type { Reaches } from '../escape/statements.ts';
import { callSite } from '../model/call-site.ts';
import type { Finding } from '../model/finding.ts';
import { callBack } from '../pg/refusal.ts';
import { Run, type Scope } from '../session/run.ts';
import { statementsOf } from '../session/transaction-control.ts';

type Send = (args: unknown[]) => unknown;
type SiteScope = Scope & { readonly querySite?: Finding['site'] };

/** A `DO` block that ends transactions cannot run inside one. */
const mayCall = /^\s*(?:(?:select|with|values)\b.*\(|do\b(?!.*\b(?:commit|rollback)\b))/is;
/** Both times are equal only in a transaction's first statement. */
const isAloneSql = 'SELECT (pg_catalog.now() = pg_catalog.statement_timestamp())::text';
/** It leaves out the catalogs, whose OIDs are below 16384, and temporary tables. */
const changesSql = `SELECT relname::text, oid || ' ' || changes FROM (
    SELECT oid, relname, pg_stat_get_xact_tuples_inserted(oid) + pg_stat_get_xact_tuples_updated(oid) + pg_stat_get_xact_tuples_deleted(oid) AS changes
    FROM pg_catalog.pg_class WHERE relkind = 'r' AND relpersistence <> 't' AND oid >= 16384
  ) tables WHERE changes > 0`;

/** For each client with a watched statement, a promise that resolves when that has ended. */
const watches = new WeakMap<object, Promise<unknown>>();

/**
 * Runs a call of the client's `query`, whose arguments are `args`. While a statement is watched the call waits, since it would otherwise run
 * in that statement's transaction.
 */
export function afterWatch(client: object, args: unknown[], query: () => unknown): unknown {
  const watch = watches.get(client);
  if (watch === undefined) return query();
  const result = watch.then(() => afterWatch(client, args, query));
  // `pg` returns a cursor or stream as it is.
  return Object(args[0]).submit === undefined ? result : args[0];
}

/** Runs a pool's `query`. The pool sends the statement from a callback, whose stack no longer has the application's line. */
export function keepingSite<T>(query: () => T): T {
  if (!Run.guarded()?.owner?.isTested) return query();
  const scope: SiteScope = { ...Run.scope(), querySite: callSite() };
  return Run.within(scope, query);
}

/** Sends a query on a connection that is not the handler's, and in a test bed reports it if a function in it writes. */
export function sendWatched(client: object, args: unknown[], send: Send, reaches: Reaches): unknown {
  const run = Run.guarded();
  if (!run?.owner?.isTested || !mayCallFunction(args[0]) || !reaches(run.session!.database)) return send(args);
  const site = (Run.scope() as SiteScope).querySite ?? callSite();
  const report = (table: string): void =>
    run.report({ kind: 'hidden-write', what: `a function that has changed ${table} on another connection`, site });
  const callback = args.at(-1);
  const plain = typeof callback === 'function' ? args.slice(0, -1) : args;
  const result = compareChanges(send, plain, report).finally(() => watches.delete(client));
  watches.set(
    client,
    result.catch(() => {}),
  );
  return typeof callback === 'function' ? callBack(result, callback) : result;
}

function mayCallFunction(query: unknown): boolean {
  const { text = query, submit, callback } = Object(query);
  if (typeof text !== 'string' || submit !== undefined || callback !== undefined) return false;
  const statements = statementsOf(text);
  return statements.length > 0 && statements.every(({ sql }) => mayCall.test(sql));
}

async function compareChanges(send: Send, args: unknown[], report: (table: string) => void): Promise<unknown> {
  const ask = async (text: string): Promise<string[][]> =>
    Object(await Run.own(() => send([{ text, rowMode: 'array' }]))).rows;
  const answer = await ask(isAloneSql).catch(() => null);
  // The transaction has failed, or the connection has. The statement gets its own error.
  if (answer === null) return send(args);
  const isAlone = answer[0]![0] === 'true';
  try {
    if (isAlone) await ask('BEGIN');
    const before = new Set((await ask(changesSql)).map(([, count]) => count));
    const result = await send(args);
    const changed = (await ask(changesSql)).find(([, count]) => !before.has(count));
    if (isAlone) await ask('COMMIT');
    if (changed !== undefined) report(changed[0]!);
    return result;
  } catch (error) {
    if (isAlone) await ask('ROLLBACK').catch(() => {});
    throw error;
  }
}
