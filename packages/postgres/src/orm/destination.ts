/**
 * Checks that a pool that was passed to `joined` has the same destination (server, database and settings) as the handler's connection.
 *
 * Inside a handler, a joined pool's statements run on the handler's connection. If the pool was meant for another database or schema, they
 * would silently go to the wrong one. Comparing the two pools' options cannot detect that: a pooler gives the same database another address,
 * and a role can have its own `search_path`. So before the first statement, both connections are asked where they are, once for each pair
 * of pools. Another server or database is refused, and pool-settings.ts judges the settings. A refusal counts as an outage, so events wait
 * without using their attempts. Its verdict expires, since the database's side can be repaired without a restart.
 *
 * Behind a full pooler, the joined pool gets no connection until a handler has ended, so a handler that waits for its response waits for
 * itself. If both pools have the same address and neither sets up its sessions, the handler therefore does not wait, since only a warning
 * can follow. Otherwise it waits for a limited time, and then goes on. In both cases the response is judged when it arrives, and holds for
 * later handlers.
 *
 * @limit ORMs: If a joined library's own pool fails, or gives sendonce no connection within five seconds, the log says so, and handlers use
 * the library unchecked until that pool responds. Only a connection shows where a pool leads, and a refusal would stop healthy handlers
 * behind a full pooler. Give that pool working credentials and a free connection.
 */
import { DedupConfigError, type StoreError } from '../model/errors.ts';
import { exchangeSettings } from '../model/setting-statements.ts';
import { onPrimary, type Row } from '../model/statement.ts';
import { withTimeout } from '../model/timeout.ts';
import type { PostgresClient } from '../pg/pg-connection.ts';
import { maySetUpConnections, type PgDatabase } from '../pg/pg-database.ts';
import { serverRunSql } from '../schema/server-run.ts';
import type { HandlerSession } from '../session/handler-session.ts';
import type { DestinationCheck, Request } from '../session/logical-connection.ts';
import { Run } from '../session/run.ts';
import type { SessionHost } from '../session/session-host.ts';
import {
  comparedSettings,
  compareSettings,
  customSettingsOf,
  describeConflicts,
  type SettingsDifference,
  selectTimeoutSources,
  settingsColumns,
  timeouts,
} from './pool-settings.ts';

/** The part of `pg`'s pool that the destination check uses. */
export interface JoinedPool {
  readonly options?: { readonly options?: unknown; readonly connectionString?: unknown; readonly types?: unknown };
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
/** A refusal is repeated for this long before the pools are compared again. */
const refusalMs = 1_000;

interface Verdict extends Pick<SettingsDifference, 'conflicts' | 'timeZones'> {
  readonly isOtherDatabase?: true;
  /** Whether a pool could not be asked. */
  readonly isUnknown?: true;
  /** After this time, a verdict that is unknown or would refuse a statement is replaced. */
  readonly expiresAtMs: number;
}

interface Comparison {
  verdict: Verdict | null;
  /** The running query on the joined pool, if any. Handlers that start at the same time share it. */
  pendingQuery: Promise<Row | null> | null;
}

/** One request of a joined pool, in a transaction on another pool. */
interface Use {
  readonly pool: JoinedPool;
  readonly session: HandlerSession;
  readonly host: SessionHost;
  readonly database: PgDatabase<PostgresClient>;
  readonly request: Request;
}

const noDifference = { conflicts: [], timeZones: null };
/** Lets handlers go on while a late response is awaited. */
const pending: Verdict = { ...noDifference, expiresAtMs: Number.POSITIVE_INFINITY };
const comparisons = new WeakMap<object, WeakMap<object, Comparison>>();

/** Identifies a connection's destination. All columns are text, so that the application's type parsers do not change them. */
const selectDestination = (custom: readonly string[]): string =>
  `${onPrimary} SELECT pg_catalog.concat(oid, ' ', datname) AS database,
  CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN ${serverRunSql} END AS server,
  ${settingsColumns(custom)}
FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()`;

/**
 * Returns the check that runs before a statement of a pool that was passed to `joined`. `poolOf` returns the pool, or `undefined` while the
 * ORM has not created one.
 */
export function destinationCheck(session: HandlerSession, poolOf: () => JoinedPool | undefined): DestinationCheck {
  return (host, request) => {
    const [pool, { database }] = [poolOf(), host];
    // There is nothing to compare if the handler's transaction is on this very pool, or on PGlite, which replaces the pool in tests.
    if (pool === undefined || !isPg(database) || database.isPool(pool)) return undefined;
    const use: Use = { pool, session, host: host as SessionHost, database, request };
    const comparison = comparisonOf(pool, database);
    const { verdict } = comparison;
    const isFinal = verdict !== null && !verdict.isUnknown && refusalOf(verdict, use) === null;
    if (verdict !== null && (isFinal || performance.now() < verdict.expiresAtMs)) return enforce(verdict, use);
    return compare(comparison, use).then((fresh) => enforce(fresh, use));
  };
}

/** Whether a joined object's pool is another than that of `database`. PGlite stands in for any pool that the application could share with it. */
export function isOwnPool(poolOf: () => JoinedPool | undefined, database: object): boolean {
  const pool = poolOf();
  return pool === undefined || (isPg(database) ? !database.isPool(pool) : pool.setsUpSessions === true);
}

/** The transaction may belong to another copy of this package, whose database `instanceof` would not recognise. */
function isPg(database: object): database is PgDatabase<PostgresClient> {
  return 'hasAddressOf' in database;
}

function enforce(verdict: Verdict, use: Use): undefined {
  const { session, host, request } = use;
  const refusal = refusalOf(verdict, use);
  if (refusal !== null) throw session.fail(host.refuse(refusal));
  if (verdict.timeZones !== null) host.runInTimeZone(request.statements!, verdict.timeZones);
}

function refusalOf({ isOtherDatabase, conflicts }: Verdict, use: Use): StoreError | null {
  if (isOtherDatabase) return otherDatabase();
  if (conflicts.length === 0 || isPreparation(use.request)) return null;
  const open = conflicts.filter(({ name }) => !isSetByHandler(name, use));
  return open.length === 0 ? null : refused(describeConflicts(open));
}

function isSetByHandler(name: string, { host, request }: Use): boolean {
  return host.hasSet(name) || request.footprint.settings.some((setting) => setting.name === name);
}

/** Whether a request only makes settings, or is Sequelize's query for types. Both can precede the setting of a library's checkout hook. */
function isPreparation({ footprint: { settings, names } }: Request): boolean {
  return (settings.length > 0 && names.length === 0) || names.includes('pg_range');
}

/** Resolves to the new verdict. If the joined pool's response is not awaited, that is the earlier one, or else {@link pending}. */
async function compare(comparison: Comparison, use: Use): Promise<Verdict> {
  const { pool, session, database } = use;
  const custom = customSettingsOf(pool.options);
  comparison.pendingQuery ??= destinationOf(pool, selectDestination(custom)).finally(() => {
    comparison.pendingQuery = null;
  });
  const { pendingQuery, verdict: earlier } = comparison;
  const judge = await prepareJudging(custom, use);
  const judging = pendingQuery.then((theirs) => {
    comparison.verdict = judge(theirs) ?? unknownAfter(comparison.verdict, session);
    return comparison.verdict;
  });
  const mayDiffer =
    !database.hasAddressOf(pool.options) ||
    database.maySetUpConnections ||
    pool.setsUpSessions ||
    maySetUpConnections(pool);
  if (mayDiffer || (earlier !== null && !earlier.isUnknown)) {
    const verdict = await withTimeout(judging, waitMs, 'a pool').catch(() => null);
    if (verdict !== null) return verdict;
    session.report('unknown-destination', `it has not responded within ${waitMs / 1_000} s`);
  }
  if (comparison.verdict === null || comparison.verdict.isUnknown) comparison.verdict = pending;
  return comparison.verdict;
}

/** Returns the verdict after a failed query. A known difference stays in force. */
function unknownAfter(earlier: Verdict | null, session: HandlerSession): Verdict {
  if (earlier !== null && earlier !== pending && !earlier.isUnknown) return earlier;
  session.report('destination', 'a pool could not be asked what it reaches');
  return { ...noDifference, isUnknown: true, expiresAtMs: performance.now() + retryMs };
}

/** Reads our side, and returns a function that compares it with the joined pool's row, which may arrive after the handler has ended. */
async function prepareJudging(custom: readonly string[], use: Use): Promise<(theirs: Row | null) => Verdict | null> {
  const { pool, session, host, database, request } = use;
  const names = [...comparedSettings, ...custom];
  const ours = await ownDestination(host, names, selectDestination(custom));
  const hidden = names.filter((name) => host.hasSet(name) && !host.settingsAtBegin.has(name));
  const library = {
    options: pool.options?.options,
    custom,
    setsUpSessions: pool.setsUpSessions === true,
    // A checkout hook that we do not know of sends the library's first statements, so by now it has sent a setting, or is sending one.
    mayRepeatSettings:
      pool.hasCheckoutHook === true || session.changesSettings || request.footprint.settings.length > 0,
    ownTimeouts: timeouts.filter((name) => isSetByHandler(name, use)),
  };
  return (theirs) => {
    if (theirs === null || ours === null) return null;
    // Where the handler has hidden a value of the pool, the verdict must not refuse another handler.
    const expiresAtMs = hidden.length > 0 ? 0 : performance.now() + refusalMs;
    if (!isSameDatabase(theirs, ours)) return { ...noDifference, isOtherDatabase: true, expiresAtMs };
    const { warning, ...difference } = compareSettings(
      { row: theirs, ...library },
      { row: ours, options: database.startOptions, hidden },
    );
    if (warning !== null) session.report(warning.isOnlyTimeouts ? 'lost-timeout' : 'destination', warning.text);
    return { ...difference, expiresAtMs };
  };
}

/**
 * Compares the servers and the databases. If the application's pool (`theirs`) reaches a standby, only the databases
 * are compared. A failover between the two queries would also look like a mismatch, until the verdict expires.
 */
function isSameDatabase(theirs: Row, ours: Row): boolean {
  return theirs.database === ours.database && (theirs.server === null || theirs.server === ours.server);
}

function otherDatabase(): StoreError {
  return refused(
    'this object reaches another Postgres server or database than the client, and cannot join its transaction. Use it inside outside(), or without joined()',
  );
}

function refused(problem: string): StoreError {
  return new DedupConfigError(`joined: ${problem}`, ['joined']);
}

function comparisonOf(pool: object, database: object): Comparison {
  const ofPool = comparisons.get(pool) ?? new WeakMap<object, Comparison>();
  const comparison = ofPool.get(database) ?? { verdict: null, pendingQuery: null };
  comparisons.set(pool, ofPool.set(database, comparison));
  return comparison;
}

async function destinationOf(pool: JoinedPool, select: string): Promise<Row | null> {
  const row = await firstRow(pool, select);
  if (row === null || timeouts.every((name) => Number(row[name]) === 0)) return row;
  return { ...row, ...(await firstRow(pool, selectTimeoutSources)) };
}

/**
 * Reads the destination of the client's pool on the handler's connection, because that pool may have no other one free. A savepoint lets us
 * put the named settings back to their values at BEGIN, and keeps a refused query, which gives `null`, from aborting the transaction.
 */
async function ownDestination(host: SessionHost, names: readonly string[], select: string): Promise<Row | null> {
  const savepoint = 'SAVEPOINT sendonce_destination';
  await host.exec(savepoint);
  const { sql, values } = exchangeSettings(new Map([...host.settingsAtBegin].filter(([name]) => names.includes(name))));
  const [row = null] = await host
    .exec(sql, values)
    .then(() => host.exec(select))
    .catch(() => []);
  await host.exec(`ROLLBACK TO ${savepoint}`);
  await host.exec(`RELEASE ${savepoint}`);
  return row;
}

/** Resolves to the first row of a query on a pool, or to `null` if the query fails. */
async function firstRow(pool: JoinedPool, sql: string): Promise<Row | null> {
  try {
    return (await Run.own(() => pool.query(sql))).rows[0] ?? null;
  } catch {
    return null;
  }
}
