/**
 * Makes a Drizzle database join the caller's transaction. Every query and transaction takes its connection from the `client` of the database's
 * session, so that is replaced with a joined pool. A statement that was prepared earlier has copied the original pool, and does not join.
 */
import { invalid } from '../model/errors.ts';
import { poolBehind } from '../pg/pool-view.ts';
import { markingCallback } from './callback-marks.ts';
import { isPool, joinedPool } from './joined-pool.ts';
import { driverProblemOf } from './other-drivers.ts';

interface Drizzle {
  readonly session?: { client?: unknown; transaction(...args: unknown[]): unknown };
  /** Only the result of `withReplicas` has this member. */
  readonly $primary?: Drizzle;
  readonly $replicas?: readonly Drizzle[];
  $client?: unknown;
}

const joinedSessions = new WeakSet<object>();

export function joinDrizzle(given: object): void {
  const database = given as Drizzle;
  const { session, $primary, $replicas } = database;
  if (!isPool(session?.client) || 'rollback' in database)
    invalid(
      'joined',
      driverProblemOf(given) ??
        "needs a Drizzle database from 'drizzle-orm/node-postgres' on a Pool of pg, and not one of its transactions: joined(drizzle({ client: new Pool({ connectionString }) }))",
    );
  if ($primary !== undefined) {
    if ($replicas === undefined)
      invalid(
        'joined',
        'cannot reach the replicas in this version of Drizzle. Join each database instead: withReplicas(joined(primary), [joined(replica)])',
      );
    for (const each of [$primary, ...$replicas]) joinDrizzle(each);
  }
  // A pool that is joined already is kept, because the application may have wrapped its methods.
  if (poolBehind(session.client) === session.client) session.client = joinedPool(session.client);
  database.$client = session.client;
  if (joinedSessions.has(session)) return;
  joinedSessions.add(session);
  session.transaction = markingCallback(session.transaction);
}
