/**
 * Checks that a pool that was passed to `joined` has the same destination (server, database and settings) as the handler's connection.
 *
 * Inside a handler, a joined pool's statements run on the handler's connection. If the pool was meant for another database, they would
 * silently go to the wrong one. Comparing the two pools' options cannot detect that: a pooler gives the same database another address, and
 * a role can have its own `search_path`. So before the first statement, both connections are asked where they are, once for each pair of
 * pools. Another server or database fails the handler, and other settings cause a warning (see `pool-settings.ts`).
 *
 * Behind a full pooler, the joined pool gets no connection until a handler has ended, so a handler that waits for its response waits for
 * itself. If both pools have the same address, the handler therefore does not wait, since only a warning can follow. Otherwise it waits for
 * a limited time, and then goes on. In both cases the response is judged when it arrives, and holds for later handlers.
 */
import { DedupConfigError } from '../model/errors.ts';
import { onPrimary, type Row } from '../model/statement.ts';
import { withTimeout } from '../model/timeout.ts';
import type { PostgresClient } from '../pg/pg-connection.ts';
import type { PgDatabase } from '../pg/pg-database.ts';
import { Attempt } from '../session/attempt.ts';
import type { HandlerSession } from '../session/handler-session.ts';
import type { DestinationCheck, Request } from '../session/logical-connection.ts';
import {
  type HandlerSettings,
  selectTimeoutSources,
  settingsColumns,
  settingsDifference,
  timeoutColumns,
  timeouts,
} from './pool-settings.ts';

/** The part of `pg`'s pool that the destination check uses. */
export interface JoinedPool {
  readonly options?: { readonly options?: unknown };
  /** Set if a library may send settings of its own on each new connection, as Sequelize does with its time zone. */
  readonly setsUpSessions?: true;
  /** Whether the library is known to have a hook that runs at each checkout, also in a handler. */
  readonly hasCheckoutHook?: boolean;
  query(sql: string): Promise<{ readonly rows: readonly Row[] }>;
}

/** How long a handler waits for a pool with another address to say what it reaches. */
const waitMs = 5_000;
/** After a pool's query has failed, the check is skipped for this long, so that it does not delay every handler. */
const retryMs = 60_000;

/** How a joined pool's destination differs from that of the handler's connection. */
interface Difference {
  /** Whether the pool reaches another server or database, which fails the handler. Other differences cause a warning. */
  readonly isOtherDatabase?: true;
  readonly isOnlyTimeouts?: boolean;
  readonly text: string;
}

const unknown: Difference = { text: 'a pool could not be asked what it reaches' };

/** Identifies a connection's destination. All columns are text, so that the application's type parsers do not change them. */
const selectDestination = `${onPrimary} SELECT pg_catalog.concat(oid, ' ', datname) AS database,
  CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN pg_catalog.date_part('epoch', pg_catalog.pg_postmaster_start_time())::numeric(20, 3)::text END AS server,
  ${settingsColumns}
FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()`;

/** Runs a statement in the handler's transaction. */
type Exec = (sql: string) => Promise<readonly Row[]>;

interface Comparison {
  /** The comparison is skipped until this time, which is infinite while a late response is awaited, and once the pools match. */
  nextAtMs: number;
  /** Whether a late response has shown another server or database. Handlers then wait for the check, whatever the address. */
  hasMismatched: boolean;
  /** The running query on the joined pool, if any. Handlers that start at the same time share it. */
  pendingQuery: Promise<Row | null> | null;
}

const comparisons = new WeakMap<object, WeakMap<object, Comparison>>();

/**
 * Returns the check that runs before a statement of a pool that was passed to `joined`. The check fails the handler's transaction if the
 * pool reaches another server or database than that transaction. `poolOf` returns the pool, or `undefined` while the ORM has not created
 * one.
 */
export function destinationCheck(session: HandlerSession, poolOf: () => JoinedPool | undefined): DestinationCheck {
  return (host, request) => {
    const pool = poolOf();
    // There is nothing to compare if the handler's transaction is on this very pool, or on PGlite, which replaces the pool in tests.
    if (pool === undefined || !isPg(host.database) || host.database.isPool(pool)) return undefined;
    const comparison = comparisonOf(pool, host.database);
    if (performance.now() < comparison.nextAtMs) return undefined;
    return compare(pool, comparison, session, host.database, host.exec.bind(host), request);
  };
}

/** The transaction may belong to another copy of this package, whose database `instanceof` would not recognise. */
function isPg(database: object): database is PgDatabase<PostgresClient> {
  return 'hasAddressOf' in database;
}

async function compare(
  pool: JoinedPool,
  comparison: Comparison,
  session: HandlerSession,
  database: PgDatabase<PostgresClient>,
  exec: Exec,
  { footprint: { settings } }: Request,
): Promise<void> {
  comparison.pendingQuery ??= destinationOf(pool).finally(() => {
    comparison.pendingQuery = null;
  });
  const { pendingQuery } = comparison;
  // The destination of sendonce's pool is preferably read on the handler's connection, because that pool may have no other one free. But
  // once the handler has changed a setting, its connection no longer shows the pool's defaults, so another connection is used.
  const own = session.changesSettings
    ? firstRow(async () => (await database.script(selectDestination, waitMs))[0]!)
    : await inSavepoint(exec, selectDestination);
  const [current] = session.changesSettings ? await exec(`${onPrimary} SELECT ${timeoutColumns}`) : [];
  // A checkout hook that we do not know of sends the library's first statements, so by now it has sent a setting, or is sending one.
  const mayRepeatSettings = pool.hasCheckoutHook === true || session.changesSettings || settings.length > 0;
  const judging = Promise.all([pendingQuery, own]).then(([theirs, ours]) => {
    const ownTimeouts = timeouts.filter(
      (name) => settings.some((each) => each.name === name) || (current ?? ours)?.[name] !== ours?.[name],
    );
    const problem =
      theirs && ours ? differenceOf(theirs, ours, pool, database, { mayRepeatSettings, ownTimeouts }) : unknown;
    if (problem?.isOtherDatabase) comparison.nextAtMs = 0;
    else comparison.nextAtMs = theirs && ours ? Number.POSITIVE_INFINITY : performance.now() + retryMs;
    return problem;
  });
  const isSameAddress = database.hasAddressOf(pool.options) && !comparison.hasMismatched;
  const problem = isSameAddress ? undefined : await withTimeout(judging, waitMs, 'a pool').catch(() => undefined);
  if (problem?.isOtherDatabase) throw session.fail(otherDatabase());
  if (problem !== undefined) return report(session, problem);
  if (!isSameAddress) session.report('unknown-destination', `it has not responded within ${waitMs / 1_000} s`);
  if (comparison.pendingQuery !== null) comparison.nextAtMs = Number.POSITIVE_INFINITY;
  void judging.then((late) => {
    comparison.hasMismatched ||= late?.isOtherDatabase === true;
    report(session, late);
  });
}

function report(session: HandlerSession, problem: Difference | null): void {
  if (problem !== null) session.report(problem.isOnlyTimeouts ? 'lost-timeout' : 'destination', problem.text);
}

/** Describes how the joined pool's destination (`theirs`) differs from that of the handler's connection, or returns `null`. */
function differenceOf(
  theirs: Row,
  ours: Row,
  pool: JoinedPool,
  database: PgDatabase<PostgresClient>,
  handler: HandlerSettings,
): Difference | null {
  if (!isSameDatabase(theirs, ours)) return { isOtherDatabase: true, text: 'it reaches another server or database' };
  return settingsDifference(
    { row: theirs, options: pool.options?.options, setsUpSessions: pool.setsUpSessions === true, ...handler },
    { row: ours, options: database.startOptions },
  );
}

/**
 * Compares the servers, by their start time, and the databases. If the application's pool (`theirs`) reaches a standby, only the databases
 * are compared. A failover between the two queries would also look like a mismatch, so the caller does not cache one.
 */
function isSameDatabase(theirs: Row, ours: Row): boolean {
  return theirs.database === ours.database && (theirs.server === null || theirs.server === ours.server);
}

function otherDatabase(): DedupConfigError {
  return new DedupConfigError(
    'joined: this object reaches another Postgres server or database than the client, and cannot join its transaction. Use it inside outside(), or without joined()',
    ['joined'],
  );
}

function comparisonOf(pool: object, database: object): Comparison {
  const ofPool = comparisons.get(pool) ?? new WeakMap<object, Comparison>();
  const comparison = ofPool.get(database) ?? { nextAtMs: 0, hasMismatched: false, pendingQuery: null };
  comparisons.set(pool, ofPool.set(database, comparison));
  return comparison;
}

async function destinationOf(pool: JoinedPool): Promise<Row | null> {
  const ask = (sql: string): Promise<Row | null> => firstRow(async () => (await pool.query(sql)).rows);
  const row = await ask(selectDestination);
  if (row === null || timeouts.every((name) => Number(row[name]) === 0)) return row;
  return { ...row, ...(await ask(selectTimeoutSources)) };
}

/** Resolves to a query's first row, or to `null` if Postgres refuses the query, which must not abort the handler's transaction. */
async function inSavepoint(exec: Exec, sql: string): Promise<Row | null> {
  const savepoint = 'SAVEPOINT sendonce_destination';
  await exec(savepoint);
  const [row = null] = await exec(sql).catch(() => exec(`ROLLBACK TO ${savepoint}`));
  await exec(`RELEASE ${savepoint}`);
  return row;
}

/** Resolves to the first row of a query on a pool, or to `null` if the query fails. */
async function firstRow(query: () => Promise<readonly Row[]>): Promise<Row | null> {
  try {
    return (await Attempt.own(query))[0] ?? null;
  } catch {
    return null;
  }
}
