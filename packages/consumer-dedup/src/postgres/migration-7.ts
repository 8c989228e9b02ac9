import { pinned } from '@sendonce/postgres';
import { createTable, trustedOnly } from './migration-sql.ts';
import type { TableNames } from './names.ts';

/** Adds the table for the results of handlers' external calls. Whoever may delete keys may delete these, so an upgrade needs no new grants. */
export function migration7(names: TableNames): string {
  const { calls, keys } = names;
  return [
    trustedOnly(names, [calls], []),
    createTable(
      names,
      calls,
      'namespace text COLLATE "C" NOT NULL, key bytea NOT NULL, name text COLLATE "C" NOT NULL, result text, recorded_at timestamptz NOT NULL, PRIMARY KEY (key, namespace, name)',
    ),
    pinned(
      `  FOR deleter IN
    SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
    FROM pg_class, aclexplode(relacl) WHERE oid = '${keys[0]}'::regclass AND privilege_type = 'DELETE'
  LOOP
    EXECUTE format('GRANT DELETE ON ${calls} TO %s', deleter);
  END LOOP;`,
      '  deleter pg_catalog.text;\n',
    ),
  ].join('\n');
}
