/** What the command shares with the test bed: a local Postgres, and the rules that point variables at it. It loads no test bed. */

export { createData, freePort, type Instance, serve } from './local-postgres/instance.ts';
export { findPrograms, installCommand } from './local-postgres/programs.ts';
export { readEnvFiles } from './variables/env-files.ts';
export {
  type Aliases,
  aliasTargets,
  databasesIn,
  nowhere,
  readAliases,
  redirects,
  removals,
  type Servers,
  type Source,
} from './variables/redirects.ts';
