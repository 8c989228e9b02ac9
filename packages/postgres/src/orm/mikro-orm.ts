/**
 * Makes a MikroORM 7 instance join the caller's transaction. Each of its connections sends SQL through a Kysely instance, which needs a joined
 * pool (see `kysely.ts`). MikroORM gives Kysely no callback, so that is marked in the connection's own `transactional` method.
 */
import { invalid } from '../model/errors.ts';
import { markingCallback } from './callback-marks.ts';
import { joinKysely } from './kysely.ts';

interface Connection {
  /** Before version 7, a connection has `getKnex` instead. */
  getClient?(): object;
  transactional(...args: unknown[]): unknown;
}

interface MikroOrm {
  readonly driver: { readonly replicas?: readonly Connection[]; getConnection(): Connection };
}

const example = 'new MikroORM({ driverOptions: new PostgresDialect({ pool: joined(pool) }) })';
const joinedConnections = new WeakSet<object>();

export function joinMikroOrm(given: object): void {
  const { driver } = given as MikroOrm;
  for (const connection of [driver.getConnection(), ...(driver.replicas ?? [])]) {
    const client = connection.getClient?.();
    if (client === undefined || !('selectFrom' in client))
      invalid('joined', 'needs MikroORM 7 or later, with the driver @mikro-orm/postgresql');
    joinKysely(client, example);
    if (joinedConnections.has(connection)) continue;
    joinedConnections.add(connection);
    connection.transactional = markingCallback(connection.transactional);
  }
}
