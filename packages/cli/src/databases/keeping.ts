import { sentStatementsOf } from '@sendonce/outbox/internal';
import type { Pool } from 'pg';
import { judgeKeeping, type Keeping, type KeepingVerdict } from '../model/keeping.ts';
import type { Privileges } from './privileges.ts';

export async function readKeeping(pool: Pool, table: string): Promise<Keeping> {
  return (await pool.query(sentStatementsOf(table).state)).rows[0];
}

/** Returns what `outbox verify --resend` needs beyond the privileges of a relay. */
export const keepingPrivileges = (table: string): Privileges => [
  ['TABLE', sentStatementsOf(table).table, 'SELECT, DELETE'],
];

/** Sets for how long sent events are kept, unless `check` is set. Without `keepSent`, it repairs what the database has. */
export async function migrateKeeping(
  pool: Pool,
  table: string,
  { check, keepSent }: { readonly check?: boolean; readonly keepSent?: number },
): Promise<KeepingVerdict | null> {
  const before = await readKeeping(pool, table);
  if (check || (keepSent === undefined && before.keptMs === 0)) return judgeKeeping(before, keepSent);
  await pool.query(sentStatementsOf(table).keepFor(keepSent ?? before.keptMs));
  return judgeKeeping(await readKeeping(pool, table), keepSent);
}
