/** Suspends, for one transaction, whatever would keep the bed from reading, deleting or inserting a row. */
import { sqlState } from '@sendonce/postgres';
import type { Run, Transact } from '../database.ts';
import { relations } from './sql.ts';

/**
 * The tables, and statements that suspend and resume what hinders a restore: triggers, rules, row security, NOT VALID constraints and revoked
 * privileges. Unlike the replication role, they need no superuser.
 */
const switches = `
  WITH r AS (SELECT oid, name, kind, relforcerowsecurity FROM (${relations}) r)
  SELECT NULL AS name, format('ALTER TABLE ONLY %s DISABLE %s;', name, what) AS suspend,
    format('ALTER TABLE ONLY %s ENABLE %s %s;', name, CASE mode WHEN 'A' THEN 'ALWAYS' END, what) AS resume
  FROM r JOIN (
    SELECT tgrelid, 'TRIGGER ' || quote_ident(tgname), tgenabled FROM pg_trigger WHERE NOT tgisinternal
    UNION ALL SELECT ev_class, 'RULE ' || quote_ident(rulename), ev_enabled FROM pg_rewrite
  ) o (oid, what, mode) USING (oid) WHERE mode IN ('O', 'A')
  UNION ALL SELECT NULL, format('ALTER TABLE %s NO FORCE ROW LEVEL SECURITY;', name), format('ALTER TABLE %s FORCE ROW LEVEL SECURITY;', name)
  FROM r WHERE relforcerowsecurity
  UNION ALL SELECT NULL, format('ALTER TABLE %s DROP CONSTRAINT %I;', name, conname),
    format('ALTER TABLE %s ADD CONSTRAINT %I %s;', name, conname, pg_get_constraintdef(c.oid))
  FROM r JOIN pg_constraint c ON conrelid = r.oid WHERE NOT convalidated AND coninhcount = 0 AND conparentid = 0
  UNION ALL SELECT NULL, format('GRANT %s ON %s TO current_user;', what, name), format('REVOKE %s ON %s FROM current_user;', what, name)
  FROM r, unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) what
  -- REVOKE would also remove a privilege on single columns, so such a privilege is left as it is.
  WHERE kind = 'r' AND NOT CASE what WHEN 'DELETE' THEN has_table_privilege(oid, what) ELSE has_any_column_privilege(oid, what) END
  UNION ALL SELECT name, NULL, NULL FROM r WHERE kind = 'r'`;

/**
 * Postgres refuses to delete from a published table whose replica identity does not fit the publication. So the role's own publications
 * stop publishing such changes. Under those of other roles, a table without an identity gets one.
 */
const publicationSwitches = `
  WITH p AS (SELECT *, pg_has_role(pubowner, 'USAGE') AS own FROM pg_publication WHERE pubupdate OR pubdelete)
  SELECT format('ALTER PUBLICATION %I SET (publish = %L);', pubname, '') AS suspend,
    format('ALTER PUBLICATION %I SET (publish = %L);', pubname, concat_ws(',', CASE WHEN pubinsert THEN 'insert' END,
      CASE WHEN pubupdate THEN 'update' END, CASE WHEN pubdelete THEN 'delete' END, CASE WHEN pubtruncate THEN 'truncate' END)) AS resume
  FROM p WHERE own
  UNION ALL SELECT format('ALTER TABLE %s REPLICA IDENTITY FULL;', name),
    format('ALTER TABLE %s REPLICA IDENTITY %s;', name, CASE relreplident WHEN 'n' THEN 'NOTHING' ELSE 'DEFAULT' END)
  FROM (${relations}) r JOIN pg_class c USING (oid)
  WHERE kind = 'r' AND EXISTS (SELECT FROM p WHERE NOT own) AND pg_has_role(relowner, 'USAGE')
    AND (relreplident = 'n' OR relreplident = 'd' AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indimmediate))`;

/** The states with which Postgres refuses such a delete. */
const refusedByPublication: readonly unknown[] = ['55000', '42P10'];

/** Compiling a statement over many tables takes longer than running it. */
const settings = 'SET LOCAL jit = off; SET LOCAL idle_in_transaction_session_timeout = 0;';

/** Runs `work` in a transaction, perhaps twice. It gets the names of all tables. */
export async function unguarded<T>(
  transact: Transact,
  work: (run: Run, tables: readonly string[]) => Promise<T>,
): Promise<T> {
  const attempt = (more: string | null): Promise<T> =>
    transact(async (run) => {
      const rows = [...(await run(settings + switches)), ...(more === null ? [] : await run(more))];
      const all = (column: string): string[] => rows.flatMap((row) => row[column] ?? []);
      await run(`${all('suspend').join('')} SET CONSTRAINTS ALL IMMEDIATE`);
      const result = await work(run, all('name'));
      if (all('resume').length > 0) await run(all('resume').join(''));
      return result;
    });
  // Publications are left alone unless they are in the way, so that their subscribers follow a reset.
  return attempt(null).catch((error) =>
    refusedByPublication.includes(sqlState(error)) ? attempt(publicationSwitches) : Promise.reject(error),
  );
}
