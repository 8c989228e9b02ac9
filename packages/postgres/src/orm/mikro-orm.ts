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

interface UnitOfWork {
  getPersistStack(): ReadonlySet<unknown>;
  getRemoveStack(): ReadonlySet<unknown>;
}

interface TransactionOptions {
  readonly eventBroadcaster?: { readonly em?: { getUnitOfWork?(useContext: false): UnitOfWork } };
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
    connection.transactional = markingCallback(connection.transactional, holdsWrites);
  }
}

/**
 * Whether the transaction's entity manager has entities to insert or delete. It writes them only after its callback has returned.
 *
 * @limit ORMs: In a transaction of MikroORM, a `publish` that omits `{ transaction }` gets no warning if the callback throws with only
 * unflushed changes to loaded entities. The event is sent all the same. Pass the callback's entity manager as `transaction`.
 */
function holdsWrites([, options]: readonly unknown[]): boolean {
  const unitOfWork = (options as TransactionOptions | undefined)?.eventBroadcaster?.em?.getUnitOfWork?.(false);
  return unitOfWork !== undefined && unitOfWork.getPersistStack().size + unitOfWork.getRemoveStack().size > 0;
}
