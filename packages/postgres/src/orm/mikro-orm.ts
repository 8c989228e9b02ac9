/**
 * Makes a MikroORM 7 instance join the caller's transaction. Each of its connections sends SQL through a Kysely instance, which needs a joined
 * pool (see `kysely.ts`). MikroORM gives Kysely no callback, so that is marked in the connection's own `transactional` method.
 */
import { checked } from '../escape/proof.ts';
import { invalid } from '../model/errors.ts';
import { Attempt } from '../session/attempt.ts';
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
    connection.transactional = markingCallback(checkedAsWhole(connection.transactional));
  }
}

/** Kysely hands the connection of such a transaction over through a callback, so nothing could be proved of its checkout. */
function checkedAsWhole(transactional: Connection['transactional']): Connection['transactional'] {
  return function (this: unknown, ...args) {
    const { mark } = Attempt.scope();
    if (mark !== undefined) mark.isChecked = true;
    return checked(transactional.apply(this, args));
  };
}
