/** Building blocks for the migrations of the outbox and the deduplicator. Changing what `pinned` returns would change released migrations. */
import { schemaOid } from './catalog.ts';
import { safeSearchPath } from './names.ts';

/** What `sendonce migrate` needs for one component, such as the outbox: the SQL that installs it, and the least privileges to use it. */
export interface Setup {
  readonly sql: string;
  readonly privileges: readonly (readonly [kind: string, name: string, privileges: string])[];
}

/** The SQLSTATE that our migrations raise when they refuse to run. The message of such an error is complete, and is shown as it is. */
export const ownRefusal = 'SDUP1';
export const versionsColumns = 'version integer PRIMARY KEY, applied_at timestamptz NOT NULL DEFAULT now()';

/** Wraps PL/pgSQL statements in a DO block whose search_path resolves only PostgreSQL's own functions, operators and types. */
export function pinned(statements: string, declarations = ''): string {
  return `DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
${declarations}BEGIN
  PERFORM pg_catalog.set_config('search_path', '${safeSearchPath}', true);
${statements}
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;
`;
}

/**
 * Returns PL/pgSQL, for use in {@link pinned}, that creates a schema if it is missing. CREATE SCHEMA IF NOT EXISTS would need a privilege
 * even if the schema exists, and would fail if another session created the schema at the same time.
 */
export function createSchema(schema: string): string {
  return `IF ${schemaOid(schema)} IS NULL THEN
  BEGIN CREATE SCHEMA ${schema};
  EXCEPTION WHEN duplicate_schema OR unique_violation THEN NULL;
  WHEN insufficient_privilege THEN
    RAISE 'The schema ${schema} does not exist, and this role may not create it. Have an administrator run "sendonce migrate --grant ROLE", or: CREATE SCHEMA ${schema} AUTHORIZATION %', quote_ident(current_user) USING ERRCODE = '${ownRefusal}';
  END;
END IF;`;
}
