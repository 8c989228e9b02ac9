import { ownRefusal, pinned } from '@sendonce/postgres';
import { claimTypes } from './claim-function.ts';
import type { TableNames } from './names.ts';

/**
 * Returns SQL that fails if another role created one of these tables or functions first in a shared schema: that role could run anything
 * with the consumer's privileges. It also fails if the search_path leads to a state table in another schema, as earlier releases allowed,
 * since its keys would be ignored beside new, empty tables. A name in `claims` without parameter types gets those of a claim function.
 */
export function trustedOnly(
  { state, schema, unqualifiedState }: TableNames,
  tables: readonly string[],
  claims: readonly string[],
): string {
  const relations = tables.map((name) => `'${name}'`).join(', ');
  const functions = claims
    .map((name) => (name.endsWith(')') ? `'${name}'` : `'${name}(${claimTypes.join(', ')})'`))
    .join(', ');
  const elsewhere = unqualifiedState === null ? 'NULL' : `pg_catalog.to_regclass('${unqualifiedState}')`;
  return pinned(
    `  IF elsewhere IS NOT NULL AND elsewhere IS DISTINCT FROM to_regclass('${state}') THEN
    RAISE EXCEPTION USING ERRCODE = '${ownRefusal}', MESSAGE = format('there is %s already, and without a schema the tables are looked for in public now; write the schema into the option table', elsewhere);
  END IF;
  SELECT name, rolname INTO stranger
  FROM (
    SELECT name, relowner AS owner FROM unnest(ARRAY[${relations || 'NULL'}]) AS name JOIN pg_class ON pg_class.oid = to_regclass(name)
    UNION ALL
    SELECT name, proowner FROM unnest(ARRAY[${functions || 'NULL'}]) AS name JOIN pg_proc ON pg_proc.oid = to_regprocedure(name)
  ) AS there JOIN pg_roles ON pg_roles.oid = owner
  WHERE NOT rolsuper AND rolname <> current_user
    AND owner <> (SELECT datdba FROM pg_database WHERE datname = current_database())
    AND owner <> (SELECT nspowner FROM pg_namespace WHERE oid = '${schema}'::regnamespace)
    AND ((SELECT rolsuper FROM pg_roles WHERE rolname = current_user) OR NOT pg_has_role(owner, 'USAGE'))
  LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION USING ERRCODE = '${ownRefusal}', MESSAGE = format('%s belongs to %s, who could change what it does; drop it, or run this as that role if it is meant to own the tables', stranger.name, stranger.rolname);
  END IF;`,
    `  elsewhere pg_catalog.regclass := ${elsewhere};
  stranger pg_catalog.record;
`,
  );
}

/** Creates a table with the privileges that roles have on the state table, so that an upgrade needs no new grants. */
export function createTable(names: TableNames, table: string, columns: string): string {
  const { state } = names;
  return pinned(
    `  IF to_regclass('${table}') IS NULL THEN
    CREATE TABLE ${table} (${columns});
    FOR granted IN
      SELECT privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS grantee
      FROM pg_class, aclexplode(relacl) WHERE oid = '${state}'::regclass
    LOOP
      EXECUTE format('GRANT %s ON ${table} TO %s', granted.privilege_type, granted.grantee);
      -- The state table has its one row already, so its writers may lack INSERT.
      IF granted.privilege_type = 'UPDATE' THEN
        EXECUTE format('GRANT INSERT ON ${table} TO %s', granted.grantee);
      END IF;
    END LOOP;
${handOver(names, [`TABLE ${table}`])}
  END IF;`,
    '  granted pg_catalog.record;\n',
  );
}

/** Returns a block for {@link pinned} that gives new objects to the state table's owner, who must be able to run the migrations again. */
export function handOver({ state, schema }: TableNames, objects: readonly string[]): string {
  return `  DECLARE
    heir regrole := (SELECT relowner FROM pg_class WHERE oid = '${state}'::regclass);
  BEGIN
    IF pg_has_role(heir, 'MEMBER') AND has_schema_privilege(heir, '${schema}'::regnamespace, 'CREATE') THEN
${objects.map((object) => `      EXECUTE format('ALTER ${object} OWNER TO %s', heir);`).join('\n')}
    END IF;
  END;`;
}
