/** The rules by which variables are pointed at throwaway servers, for other sendonce packages. It loads no test bed. */

export { readEnvFiles } from './variables/env-files.ts';
export {
  type Aliases,
  databasesIn,
  nowhere,
  readAliases,
  redirects,
  type Servers,
  type Source,
} from './variables/redirects.ts';
