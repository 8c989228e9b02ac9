/** What the command shares with the test bed: a local Postgres, the workspace's root, and the rules for variables. It loads no test bed. */

export { onPort } from './local-postgres/ports.ts';
export { findPrograms, installCommand } from './local-postgres/programs.ts';
export { supervisePostgres } from './local-postgres/supervisor.ts';
export { parseEnvFile } from './variables/env-file.ts';
export { readEnvFiles, readOwnEnvFiles } from './variables/env-files.ts';
export { testBedVariable } from './variables/marker.ts';
export {
  type Aliases,
  aliasTargets,
  databasesByVariable,
  databasesIn,
  missingAliases,
  nowhere,
  readAliases,
  redirects,
  removals,
  type Servers,
  type Source,
} from './variables/redirects.ts';
export { ancestorsOf, manifestIn, packagesBelow, workspaceRootOf } from './workspace.ts';
