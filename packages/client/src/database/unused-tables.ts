/**
 * If sendonce's tables exist both in the schema `sendonce` and in `public`, the client uses the first. It would never publish the events in
 * `public`, and would handle events again whose keys are there. So it refuses to start beside such rows, until an option has chosen.
 */
import { insufficientPrivilege, StoreSetupError, sqlState } from '@sendonce/postgres';
import { type Postgres, selectRow } from './postgres.ts';

const undefinedTable = '42P01';

/** @throws {StoreSetupError} if events wait in `public`. A running relay, as of the last release in a rolling deploy, still sends them. */
export async function refuseUnusedOutbox(postgres: Postgres): Promise<void> {
  if (!(await hasRows(postgres, ['sendonce_outbox', 'sendonce_outbox_v4_delayed']))) return;
  if (await hasRows(postgres, ['sendonce_outbox_lease WHERE expires_at > pg_catalog.now()'])) return;
  throw refusal('sendonce_outbox', 'has events that the client would never publish', 'outbox');
}

/** @throws {StoreSetupError} if `public` has idempotency keys. */
export async function refuseUnusedKeys(postgres: Postgres): Promise<void> {
  if (await hasRows(postgres, ['sendonce_dedup_keys_0', 'sendonce_dedup_keys_1', 'sendonce_dedup_keys_2']))
    throw refusal('sendonce_dedup', 'has keys without which the client could handle events again', 'store');
}

/** A table that the role may not read belongs to another service, and counts as empty. */
async function hasRows(postgres: Postgres, sources: readonly string[]): Promise<boolean> {
  for (const source of sources) {
    try {
      const { found } = await selectRow(
        postgres,
        `SELECT EXISTS (SELECT FROM public.${source})::text AS found`,
        30_000,
      );
      if (found === 'true') return true;
    } catch (error) {
      if (sqlState(error) !== undefinedTable && sqlState(error) !== insufficientPrivilege) throw error;
    }
  }
  return false;
}

function refusal(table: string, problem: string, option: string): StoreSetupError {
  return new StoreSetupError(
    `${table} exists in the schemas sendonce and public, and the one in public ${problem}. Set the option ${option}.table to 'public.${table}' to use them, or to 'sendonce.${table}' if they are another service's.`,
  );
}
