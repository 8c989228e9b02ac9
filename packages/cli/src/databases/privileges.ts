import type { Pool } from 'pg';

/** Such as `['TABLE', '"sendonce"."sendonce_outbox"', 'SELECT, INSERT']`. */
export type Privileges = readonly (readonly [kind: string, name: string, privileges: string])[];

export function grantsSql(needed: Privileges, role: string): string {
  const grantee = `"${role.replaceAll('"', '""')}"`;
  const grants = needed.map(([kind, name, privileges]) => `GRANT ${privileges} ON ${kind} ${name} TO ${grantee};`);
  return [...new Set(grants)].join('\n');
}

/** The ID of the advisory lock under which the Postgres store installs its tables. */
const schemaLock = 7_310_582_441;

/**
 * A GRANT fails with "tuple concurrently updated" if another run grants or installs the same object, so the runs take turns. Postgres
 * runs the request as one transaction.
 */
export async function grantPrivileges(pool: Pool, needed: Privileges, role: string): Promise<void> {
  await pool.query(`SELECT pg_catalog.pg_advisory_xact_lock(${schemaLock}); ${grantsSql(needed, role)}`);
}

/** Each as `TRUNCATE on sendonce.sendonce_dedup_keys_0`. The objects must exist. */
export async function missingPrivileges(pool: Pool, needed: Privileges, role: string): Promise<string[]> {
  const wanted = needed.flatMap(([kind, name, privileges]) =>
    privileges.split(', ').map((privilege) => ({ kind, name, privilege })),
  );
  const { rows } = await pool.query<{ privilege: string; name: string }>(
    `SELECT DISTINCT name, privilege FROM pg_catalog.json_to_recordset($1) AS wanted (kind text, name text, privilege text)
    WHERE CASE kind
      WHEN 'SCHEMA' THEN pg_catalog.has_schema_privilege($2::name, name::regnamespace::oid, privilege)
      WHEN 'TABLE' THEN pg_catalog.has_table_privilege($2::name, pg_catalog.to_regclass(name)::oid, privilege)
      WHEN 'SEQUENCE' THEN pg_catalog.has_sequence_privilege($2::name, name, privilege)
      ELSE pg_catalog.has_function_privilege($2::name, name::regproc::oid, privilege)
    END IS NOT TRUE ORDER BY 1, 2`,
    [JSON.stringify(wanted), role],
  );
  return rows.map(({ privilege, name }) => `${privilege} on ${name.replaceAll('"', '')}`);
}
