/**
 * A full disk is an outage: every event would meet it, and freeing space cures it. But Postgres gives the same SQLSTATE in cases that
 * concern one event, which would then block its partition for ever:
 *
 * - One query exceeds the space for temporary files, temporary tables or shared memory.
 * - Another database is full, and `postgres_fdw` or `dblink` passes its error on.
 * - The application raises the SQLSTATE, as for a tenant's quota.
 *
 * An event that fills the disk by itself, or one tenant's full tablespace, counts as an outage and blocks the partition, even with
 * `holdKeys`. To dead-letter such an event, throw an `UnprocessableError`.
 *
 * @limit Postgres: A full disk uses up an event's attempts if the space is that of temporary files, temporary tables, shared memory or
 * another database. The same holds for a statement in `outside` or in a call's function, with `dedup: false`, and with idempotency keys in
 * Redis. Such an error may be the fault of one event, which must not block its partition. Replay the dead letters once there is space.
 */
import { messageOf } from '@sendonce/foundation';
import { StoreUnavailableError } from './errors.ts';
import { isRaisedByApplication, routineOf, sqlState } from './sql-state.ts';

const diskFull = '53100';
/** Matches the paths of temporary files, temporary tables and shared memory, which are the same in every language of the server. */
const temporaryPath = /pgsql_tmp|\/t\d+_\d|\/PostgreSQL\.\d|pg_dynshmem/;
const remoteRoutine = /^(pgfdw|dblink)_/;
/** A function that catches the real error and raises it again keeps the system's text. */
const systemText = 'No space left on device';

/** Returns the outage that an error of the driver shows, or `null` if the error does not show a full disk. */
export function fullDiskOutage(cause: unknown): StoreUnavailableError | null {
  if (sqlState(cause) !== diskFull) return null;
  const message = messageOf(cause);
  if (temporaryPath.test(message) || remoteRoutine.test(String(routineOf(cause)))) return null;
  if (isRaisedByApplication(cause) && !message.includes(systemText)) return null;
  return new StoreUnavailableError(
    `the database's disk is full (SQLSTATE ${diskFull}); nothing was committed. Free some space, or enlarge the disk`,
    { cause },
  );
}
