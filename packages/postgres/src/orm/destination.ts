/**
 * A joined pool's statements run on the handler's connection, so they reach what that reaches. Options cannot show whether this is the same, since
 * a pooler has another address, and a role can bring its own `search_path`. So both connections are asked, once for each pair of pools.
 */
import { DedupConfigError } from '../model/errors.ts';
import { onPrimary, type Row } from '../model/statement.ts';
import { withTimeout } from '../model/timeout.ts';
import type { PostgresClient } from '../pg/pg-connection.ts';
import { PgDatabase } from '../pg/pg-database.ts';
import { Attempt } from '../session/attempt.ts';
import type { HandlerSession } from '../session/handler-session.ts';
import type { DestinationCheck } from '../session/sender.ts';

/** What is used of `pg`'s pool. */
export interface JoinedPool {
  readonly options?: { readonly options?: unknown };
  query(sql: string): Promise<{ readonly rows: readonly Row[] }>;
}

const timeoutMs = 5_000;
/** A pool that could not be asked is not asked again for this long, so that it does not delay every handler. */
const retryMs = 60_000;

/** The columns are text, so that the pool's own type parsers leave them alone. */
const selectDestination = `${onPrimary} SELECT pg_catalog.concat(oid, ' ', datname) AS database,
  CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN pg_catalog.date_part('epoch', pg_catalog.pg_postmaster_start_time())::numeric(20, 3)::text END AS server,
  pg_catalog.array_to_string(pg_catalog.current_schemas(false), ', ') AS search_path, current_user::text AS role
FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()`;

interface Comparison {
  /** The comparison is not made before this time. */
  nextAtMs: number;
  /** The joined pool's response, which handlers that start together share. */
  asking: Promise<Row | null> | null;
}

const comparisons = new WeakMap<object, WeakMap<object, Comparison>>();

/** `poolOf` gives `undefined` while the ORM has no pool. The check fails the attempt if the pool reaches another server or database. */
export function destinationCheck(session: HandlerSession, poolOf: () => JoinedPool | undefined): DestinationCheck {
  return (host) => {
    const pool = poolOf();
    // PGlite stands in for the pool in tests.
    if (pool === undefined || !(host.database instanceof PgDatabase) || host.database.isPool(pool)) return undefined;
    const comparison = comparisonOf(pool, host.database);
    if (performance.now() < comparison.nextAtMs) return undefined;
    return compare(pool, comparison, session, host.database, host.exec.bind(host));
  };
}

async function compare(
  pool: JoinedPool,
  comparison: Comparison,
  session: HandlerSession,
  database: PgDatabase<PostgresClient>,
  exec: (sql: string) => Promise<readonly Row[]>,
): Promise<void> {
  comparison.asking ??= firstRow(async () => (await pool.query(selectDestination)).rows).finally(() => {
    comparison.asking = null;
  });
  // The client's pool may have no second connection. But a handler that has changed a setting no longer shows what the pool has.
  const own = session.changesSettings
    ? firstRow(async () => (await database.script(selectDestination, timeoutMs))[0]!)
    : exec(selectDestination).then(([row]) => row!);
  const [theirs, ours] = await Promise.all([comparison.asking, own]);
  if (theirs === null || ours === null) {
    comparison.nextAtMs = performance.now() + retryMs;
    return session.report('destination', 'a pool could not be asked what it reaches');
  }
  if (!isSameDatabase(theirs, ours)) throw session.fail(otherDatabase());
  comparison.nextAtMs = Number.POSITIVE_INFINITY;
  const differences = ['search_path', 'role']
    .filter((name) => theirs[name] !== ours[name])
    .map((name) => `its ${name} is "${theirs[name]}", but they run with "${ours[name]}"`);
  if (differences.length > 0) session.report('destination', differences.join(', and '));
  else if ((pool.options?.options ?? '') !== (database.startOptions ?? ''))
    session.report('destination', 'the pools have different "options"');
}

/** A standby is compared by its database alone. A difference is not remembered, since a failover between the two queries looks the same. */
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
  const comparison = ofPool.get(database) ?? { nextAtMs: 0, asking: null };
  comparisons.set(pool, ofPool.set(database, comparison));
  return comparison;
}

/** Resolves to `null` if the pool fails or does not respond. */
async function firstRow(query: () => Promise<readonly Row[]>): Promise<Row | null> {
  try {
    return (await withTimeout(Attempt.own(query), timeoutMs, 'a pool'))[0] ?? null;
  } catch {
    return null;
  }
}
