/** Finds a handler's write through postgres.js 4, which announces each query in the async context of the code that has made it. */
import { tracingChannel } from 'node:diagnostics_channel';
import { callSite, type Finding, type Run } from '@sendonce/postgres';
import { type Address, reportChange, testedCaller } from './changed-rows.ts';

/** The driver fills this in as the query goes along. */
interface Query extends Address {
  readonly query: string | null;
  readonly connection: number | null;
  readonly command: string | null;
  readonly count: number | null;
  readonly error?: unknown;
}

const begin = /^\s*(?:begin|start)\b/i;
const end = /^\s*(?:commit|end|abort|rollback)\b(?!.*\bto\b)/is;
const ignore = (): void => {};

/** Returns a function that ends the watch. */
export function watchPostgresJs(database: string): () => void {
  const callers = new WeakMap<Query, { readonly run: Run; readonly site: Finding['site'] }>();
  /** The connections whose open transaction no handler has begun, or one has in `outside`. Its statements need no `outside` of their own. */
  const exempt = new Set<Query['connection']>();
  const start = (query: Query): void => {
    const run = query.database === database ? testedCaller() : null;
    if (run !== null) callers.set(query, { run, site: callSite() });
  };
  const asyncEnd = (query: Query): void => {
    if (query.database !== database) return;
    const [caller, sql] = [callers.get(query), query.query ?? ''];
    if (begin.test(sql) && caller === undefined) exempt.add(query.connection);
    else if (begin.test(sql) || end.test(sql)) exempt.delete(query.connection);
    if (caller === undefined || query.error !== undefined || exempt.has(query.connection)) return;
    const [command = ''] = String(query.command).split(' ');
    reportChange(caller.run, query, { sql, command, rowCount: query.count ?? 0 }, caller.site);
  };
  const channel = tracingChannel<Query>('postgres:query');
  const listeners = { start, asyncEnd, end: ignore, asyncStart: ignore, error: ignore };
  channel.subscribe(listeners);
  return () => void channel.unsubscribe(listeners);
}
