import type { Row } from '@sendonce/postgres';
import { StoreSetupError } from '../model/errors.ts';
import type { TableNames } from './names.ts';
import { type Clocks, inMs } from './retention.ts';

const minServerVersion = 130_000;
/**
 * The value that the state table's `schema_version` column must have. It is not the migration number: every release refuses any other
 * value, so it changes only to lock earlier releases out.
 */
const compatibility = 1;
const hourMs = 3_600_000;

/** Returns the query for the row that `checkSetup` checks when the store opens. */
export function selectSetup({ state }: TableNames, { earlier, later }: Clocks): string {
  return `SELECT schema_version, epoch::float8 AS epoch, current_setting('server_version_num')::int4 AS server_version,
  current_setting('default_transaction_isolation') AS isolation_level,
  ${inMs(`${later} - ${earlier}`)} AS clocks_differ_ms,
  current_setting('synchronous_standby_names') = '' AND has_function_privilege('pg_stat_get_wal_senders()', 'EXECUTE')
    AND has_table_privilege('pg_replication_slots', 'SELECT')
    AND has_function_privilege('pg_get_replication_slots()', 'EXECUTE') AS may_find_late_replicas,
  has_function_privilege('pg_stat_get_activity(integer)', 'EXECUTE') AS may_read_activity
FROM ${state}`;
}

/**
 * Returns a query that finds a row for each replica. It asks only whether they exist, because an unprivileged role cannot see their state.
 * A logical reader, such as Debezium, connects to a database, and a standby to none. The reader's slot is a weaker sign, because it is not
 * active during a snapshot.
 */
export function selectReplicas(mayReadActivity: boolean): string {
  const isPhysical = mayReadActivity
    ? 'EXISTS (SELECT FROM pg_stat_get_activity(sender.pid) WHERE datid IS NULL)'
    : "NOT EXISTS (SELECT FROM pg_replication_slots WHERE active_pid = sender.pid AND slot_type = 'logical')";
  return `SELECT 1 FROM pg_stat_get_wal_senders() AS sender WHERE ${isPhysical}`;
}

/** Throws for a setup that cannot work, and returns warnings about weakened guarantees. */
export function checkSetup(row: Row | undefined, { state }: TableNames, hasLateReplicas: boolean): readonly string[] {
  if (row === undefined) throw new StoreSetupError(`${state} is empty; run ensureSchema() or the migration`);
  const { schema_version: version, server_version: server } = row;
  if (version !== compatibility) {
    throw new StoreSetupError(
      `the tables have schema version ${version}, which this release cannot use; upgrade @sendonce/consumer-dedup`,
    );
  }
  if ((server as number) < minServerVersion) {
    throw new StoreSetupError(`PostgreSQL ${server} is too old; version 13 or later is required`);
  }
  const warnings: string[] = [];
  if (hasLateReplicas) {
    warnings.push(
      'The database has asynchronous replicas (synchronous_standby_names is empty): a failover may lose recent effects and their keys, although Kafka has committed their offsets. Configure a synchronous standby, or run "sendonce rewind" after a failover: messages whose effects survived are detected as duplicates. See "Rewind a group" in the runbook.',
    );
  }
  const differMs = row.clocks_differ_ms as number;
  if (differMs > hourMs) {
    warnings.push(
      `The clocks of the database and of this process differ by ${(differMs / hourMs).toFixed(1)} hours: keys are kept until they have expired by both.`,
    );
  }
  return warnings;
}
