/**
 * An ORM that was never passed to `joined` writes through a pool that sendonce does not know, so its rows outlive a handler's rollback. With
 * `rerunHandlers`, this file finds such rows, by watching `query` on the class that all of `pg`'s clients share.
 *
 * A write on another pool can be harmless, so only a certain repeat counts: an INSERT that has added rows to one table in both runs, where
 * neither run did anything that could have removed them. A log table is meant to get a row for each run. So another database does not count,
 * and nor does a handler that also writes in its own transaction.
 *
 * @limit rerunHandlers: on a pool that is not joined, it misses an UPDATE, an INSERT that is not awaited or stands beside a write in the
 * handler's transaction, and a library with its own copy of `pg`. Assert in the test that each effect happened once.
 *
 * @limit rerunHandlers: a handler whose only write is a line in a log table, through another pool, gets SENDONCE_ESCAPED_WRITE. Write the
 * line in `outside`.
 */
import { Attempt, callSite, type Finding } from '@sendonce/postgres';
import { clientPartOf } from '../model/client-attempt.ts';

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

const literalsAndComments = /'[^']*'|--.*|\/\*[\s\S]*?\*\//g;
/** An upsert is left out, because its row count includes the rows that it has only updated. */
const insert = /^\s*insert\s+into\s+((?:"[^"]*"|[\p{L}\d_.])+)(?![\s\S]*\bdo\s+update\b)/iu;
const removal = /\bdelete\s+from\b|(?:^|;)\s*(?:truncate|drop|create|rollback|abort|call|do|merge)\b/i;

const watchers = new WeakSet<Method>();
/** A run is identified by its list of actions. */
const writesOfRun = new WeakMap<readonly string[], OtherWrites>();

/** Watches all clients of the `pg` package that the attempt's connection comes from. Any other driver is left alone. */
export function watchOtherPools(attempt: Attempt): void {
  const own: object = Object(attempt.session?.link.client);
  if (!('connectionParameters' in own)) return;
  let base: { query: Method } | null = null;
  for (let each = Object.getPrototypeOf(own); each !== null; each = Object.getPrototypeOf(each))
    if (Object.hasOwn(each, 'query')) base = each;
  if (base === null || watchers.has(base.query)) return;
  // Unlike a wrapper function, a proxy keeps the method's properties, such as those of a test's spy.
  const watcher = new Proxy(base.query, { apply: watchedQuery });
  watchers.add(watcher);
  Reflect.set(base, 'query', watcher);
}

/** Returns a finding for each table that both runs have added rows to. It must be called at the end of the second run, in its context. */
export function repeatedInserts(firstRun: readonly string[], secondRun: readonly string[]): Finding[] {
  const [first, second] = [writesOfRun.get(firstRun), writesOfRun.get(secondRun)];
  if (!first || !second || first.mayHaveRemovedRows || second.mayHaveRemovedRows) return [];
  if (Attempt.joinable()?.session?.hasWritten) return [];
  return [...second.tables]
    .filter(([table]) => first.tables.has(table))
    .map(([table, site]) => ({ kind: 'other-pool', what: `INSERT INTO ${table}`, site }));
}

function watchedQuery(query: Method, client: PgClient, args: unknown[]): unknown {
  const writes = writesOn(client);
  const text: unknown = writes && (Object(args[0]).text ?? args[0]);
  if (writes === null || typeof text !== 'string') return query.apply(client, args);
  const sql = text.replace(literalsAndComments, ' ');
  writes.mayHaveRemovedRows ||= removal.test(sql);
  const table = insert.exec(sql)?.[1];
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
  return sent instanceof Promise ? sent.then(note) : sent;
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
