import { createTable, trustedOnly } from './migration-sql.ts';
import type { TableNames } from './names.ts';

/** Adds the table in which consumer groups announce that they use a namespace. */
export function migration4(names: TableNames): string {
  return [
    trustedOnly(names, [names.groups], []),
    createTable(
      names,
      names.groups,
      'namespace text COLLATE "C" NOT NULL, digest bytea NOT NULL, entry text NOT NULL, announced_at timestamptz NOT NULL, PRIMARY KEY (namespace, digest)',
    ),
  ].join('\n');
}
