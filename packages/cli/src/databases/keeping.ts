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

/** Compares how the database keeps sent events with `wantedMs`, if that is given. */
export async function inspectKeeping(pool: Pool, table: string, wantedMs?: number): Promise<KeepingVerdict | null> {
  return judgeKeeping(await readKeeping(pool, table), wantedMs);
}

/** Sets for how long sent events are kept. Without `wantedMs`, it repairs what the database has. */
export async function migrateKeeping(pool: Pool, table: string, wantedMs?: number): Promise<void> {
  const { keptMs } = await readKeeping(pool, table);
  if (wantedMs !== undefined || keptMs > 0) await pool.query(sentStatementsOf(table).keepFor(wantedMs ?? keptMs));
}
