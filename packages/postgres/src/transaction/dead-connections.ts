/**
 * A pool learns that an idle connection has ended only when the process reads that from the socket. After a freeze of the process, a
 * failover or a NAT's timeout, the pool therefore hands out dead connections although Postgres is healthy, usually several in a row.
 *
 * A request that only begins a transaction commits nothing, so it is sent again on the next connection, until a newly opened one fails. A
 * BEGIN that shares its request with the application's first statement or with its COMMIT (see beginning.ts) is never repeated. A script
 * of ours that may commit twice is (see `ownScript`).
 */
import type { Connection } from '../session/connection.ts';

/**
 * A dead connection fails within a round trip. A pooler without a server fails each connection only after a wait, and trying them all would
 * delay the report of that outage. So no connection is replaced after this long.
 */
const replacingMs = 2_000;

/** Runs `begin` on `first`, and on further connections while it finds them dead. The caller must release the last one that `begin` got. */
export async function replacingDeadConnections<Client, T>(
  first: Connection<Client>,
  connect: () => Promise<Connection<Client>>,
  begin: (connection: Connection<Client>) => Promise<T>,
): Promise<T> {
  const untilMs = performance.now() + replacingMs;
  for (let connection = first; ; connection = await connect()) {
    try {
      return await begin(connection);
    } catch (error) {
      if (!connection.mayHaveDiedInPool?.(error) || performance.now() > untilMs) throw error;
      connection.release(true);
    }
  }
}
