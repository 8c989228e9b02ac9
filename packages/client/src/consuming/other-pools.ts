/**
 * An ORM that was never passed to `joined` writes through a pool that sendonce does not know, so its rows outlive a handler's rollback. With
 * `rerunHandlers`, this file finds such rows, by watching `query` on the class that all of `pg`'s clients share, while a handler runs.
 *
 * A write on another pool can be harmless, so only a certain repeat counts: an INSERT that has added rows to one ordinary table in both runs,
 * beside nothing but plain INSERTs and reads. Any other statement may have removed or released the rows. A log table is meant to get a row for
 * each run. So another database does not count, and nor does a handler that also writes in its own transaction.
 *
 * @limit Test bed: On a pool that is not joined, `rerunHandlers` finds only a repeated INSERT. It misses an UPDATE, a library with its own
 * copy of `pg`, and an INSERT that is not awaited or fires a trigger. It also misses one beside another kind of write, a function call or a
 * write in the handler's transaction. Assert in the test that each effect happened once.
 *
 * @limit Test bed: With `rerunHandlers`, a handler whose only write is a line in a log table, through a pool that is not joined, gets
 * `SENDONCE_ESCAPED_WRITE`. Write the line in `outside`.
 *
 * @limit Test bed: If a pool that is not joined is full, `rerunHandlers` attributes a waiting `query` to whoever frees the connection. Use
 * a test bed, which tells them apart.
 */
import { watchMethod } from '@sendonce/foundation';
import { Attempt, callSite, type Finding } from '@sendonce/postgres';
import { clientPartOf } from '../model/client-attempt.ts';
import { insertedTable, mayUndoInserts, relationName } from './plain-statements.ts';

type Method = (...args: unknown[]) => unknown;

interface PgClient {
  readonly connection?: unknown;
  readonly database?: unknown;
  readonly port?: unknown;
}

/** What one run of a handler has done on other pools. */
interface OtherWrites {
  /** The tables that have gained rows, each with the place of an INSERT. */
  readonly tables: Map<string, Finding['site']>;
  mayHaveRemovedRows: boolean;
}

/** Any schema counts, since the other pool may have another search path. Unlike a cast to `regclass`, this cannot fail for a privilege. */
const ordinaryTableSql = `SELECT bool_and(relkind IN ('r', 'p') AND relpersistence <> 't' AND NOT relhasrules AND NOT EXISTS (
    SELECT FROM pg_catalog.pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal AND tgtype & 4 <> 0)) AS "isOrdinary"
  FROM pg_catalog.pg_class c WHERE relname = $1`;

/** A run is identified by its list of actions. */
const writesOfRun = new WeakMap<readonly string[], OtherWrites>();

/**
 * Watches all clients of the `pg` package that the attempt's connection comes from, until the returned function is called. Any other driver is
 * left alone.
 */
export function watchOtherPools(attempt: Attempt): (() => void) | null {
  const own: object = Object(attempt.session?.link.client);
  if (!('connectionParameters' in own)) return null;
  let base: object | null = null;
  for (let each = Object.getPrototypeOf(own); each !== null; each = Object.getPrototypeOf(each))
    if (Object.hasOwn(each, 'query')) base = each;
  return base && watchMethod(base, 'query', watchedQuery);
}

/** Asks the catalog, through a handler's client, whether `table` is a permanent table without a rule or a trigger for INSERT. */
export async function keepsItsRows(table: string, context: object): Promise<boolean> {
  try {
    const { rows } = await Reflect.get(context, 'client').query(ordinaryTableSql, [relationName(table)]);
    return rows[0].isOrdinary === true;
  } catch {
    // The handler may have left its transaction aborted, which the commit reports.
    return false;
  }
}

/** Returns a finding for each table that both runs have added rows to. It must be called at the end of the second run, in its context. */
export function repeatedInserts(
  firstRun: readonly string[],
  secondRun: readonly string[],
): { table: string; finding: Finding }[] {
  const [first, second] = [writesOfRun.get(firstRun), writesOfRun.get(secondRun)];
  if (!first || !second || second.mayHaveRemovedRows) return [];
  if (Attempt.joinable()?.session?.hasWritten) return [];
  return [...second.tables]
    .filter(([table]) => first.tables.has(table))
    .map(([table, site]) => ({ table, finding: { kind: 'other-pool', what: `INSERT INTO ${table}`, site } }));
}

function watchedQuery(query: Method, client: PgClient, args: unknown[]): unknown {
  const writes = writesOn(client);
  if (writes === null) return query.apply(client, args);
  const text: unknown = Object(args[0]).text ?? args[0];
  if (typeof text !== 'string' || mayUndoInserts(text)) {
    // A first run's later INSERTs still count, since ORMs send such statements to set up a new connection.
    writes.tables.clear();
    writes.mayHaveRemovedRows = true;
    return query.apply(client, args);
  }
  const table = insertedTable(text);
  if (table === undefined || !Attempt.expectsTransaction) return query.apply(client, args);
  const site = callSite();
  const note = (result: unknown): unknown => {
    if (Object(result).rowCount > 0) writes.tables.set(table, site);
    return result;
  };
  const callback = args.at(-1);
  if (typeof callback === 'function') {
    const noting = (error: unknown, result: unknown): unknown => callback(error, note(result));
    return query.apply(client, args.with(-1, noting));
  }
  const sent = query.apply(client, args);
  // A pool's option `Promise` may name a library such as Bluebird.
  return typeof Object(sent).then === 'function' ? (sent as PromiseLike<unknown>).then(note) : sent;
}

/** Returns the writes of the caller's run if `client` is another connection to that run's database; otherwise `null`. */
function writesOn(client: PgClient): OtherWrites | null {
  const attempt = Attempt.observed();
  const run = clientPartOf(attempt)?.actions;
  // A write on the client's own pool has been reported already.
  if (!attempt || !run || attempt.hasEscaped) return null;
  // The connections are compared instead of the clients, since a pool may lend its clients through a tracing proxy.
  const own: PgClient = attempt.session!.link.client;
  if (client.connection === own.connection || client.database !== own.database || client.port !== own.port) return null;
  if (!writesOfRun.has(run)) writesOfRun.set(run, { tables: new Map(), mayHaveRemovedRows: false });
  return writesOfRun.get(run)!;
}
