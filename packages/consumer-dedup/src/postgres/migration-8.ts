/**
 * Gives the epoch tables a column, because a new Debezium connector crashes on a table without one. The tables are never written, so a
 * logical subscriber whose copies lack the column keeps running.
 *
 * This migration adds no row to the versions table: the column is its record. That row would be replicated. It would stop a subscriber that
 * was migrated first with a duplicate key, and would tell any other subscriber that it has the column.
 *
 * The store does not need the column, so a table that is busy or belongs to another role is left for the next run.
 */
import { pinned } from '@sendonce/postgres';
import type { TableNames } from './names.ts';

/** Every handler's transaction locks an epoch table, so consumers queue behind the waiting migration. */
const lockTimeoutMs = 200;

export function migration8({ epochs }: TableNames): string {
  return pinned(
    `  PERFORM set_config('lock_timeout', '${lockTimeoutMs}', true);
${epochs.map(addColumn).join('\n')}
  PERFORM set_config('lock_timeout', lock_timeout_before, true);`,
    "  lock_timeout_before pg_catalog.text := pg_catalog.current_setting('lock_timeout');\n",
  );
}

/** The catalog is read first, because ADD COLUMN IF NOT EXISTS takes the lock even if the column exists. */
function addColumn(table: string): string {
  return `  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '${table}'::regclass AND attname = 'unused') THEN
    BEGIN
      ALTER TABLE ${table} ADD COLUMN IF NOT EXISTS unused boolean;
    EXCEPTION WHEN lock_not_available OR insufficient_privilege THEN
      RAISE WARNING '${table} did not get the column that Debezium needs: %. Run this again as its owner.', SQLERRM;
    END;
  END IF;`;
}
