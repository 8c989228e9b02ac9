/**
 * Finds what goes wrong if one `dev` starts several packages of a workspace, as with `turbo dev`. A command has one environment, so all of
 * them get one database. That is refused if the command visibly starts them. Any other command may start one of them or none, as `psql`
 * does, so it only gets a warning.
 *
 * @limit Development: If a program of your own starts several packages under one `sendonce dev`, they share a database, and `dev` only
 * warns. It cannot see what a program will start. Put `sendonce dev --` into each package's own script.
 */
import { relative } from 'node:path';
import { ConfigError } from '@sendonce/foundation';
import {
  databasesByVariable,
  manifestIn,
  packagesBelow,
  readOwnEnvFiles,
  type Source,
} from '@sendonce/testing/internal';
import { scriptsIn, withScripts, wordsOf } from './scripts.ts';

interface Package {
  readonly path: string;
  /** Its path within the workspace. */
  readonly name: string;
}

const runsEach =
  /\b(?:turbo|nx run-many|lerna run|yarn workspaces)\b|\bpnpm\b.*\s(?:-r|--recursive)\b|\bnpm\b.*\s(?:-ws|--workspaces)\b/;
const selects = /\s(?:-F|-p|--(?:filter|projects|scope|include|from|exclude|ignore|affected|since))\b|#/;

/**
 * Returns the warnings for a command.
 * @param givesDatabase Whether `dev` chooses the database. With `--database` or `--postgres`, the user has chosen one for all.
 * @throws {ConfigError} if the command starts the packages that a warning is about.
 */
export function checkWorkspace(
  folder: string,
  argv: readonly string[],
  environment: Source,
  givesDatabase: boolean,
): string[] {
  if (argv.length === 0 || !givesDatabase) return [];
  const commands = withScripts(argv.join(' '), scriptsIn(folder));
  const packages = packagesBelow(folder).map((path) => ({ path, name: relative(folder, path) }));
  const started = packages.filter((each) => commands.some((command) => starts(command, each)));
  const refusals = sharedDatabasesOf(started, environment);
  if (refusals.length > 0) throw new ConfigError(refusals.join(' '), ['command']);
  return sharedDatabasesOf(packages, environment).map((text) => `Warning   ${text}`);
}

/** Whether the command runs a script of the package that has no `sendonce dev` of its own. */
function starts(command: string, { path, name }: Package): boolean {
  const scripts = scriptsIn(path);
  const names = [name, `./${name}`, manifestIn(path)?.name];
  const words = wordsOf(command);
  const isSelected = (runsEach.test(command) && !selects.test(command)) || words.some((word) => names.includes(word));
  const run = words.flatMap((word) =>
    Object.hasOwn(scripts, word) ? withScripts(String(scripts[word]), scripts) : [],
  );
  return isSelected && run.length > 0 && !run.some((script) => /\bsendonce\s+dev\b/.test(script));
}

function sharedDatabasesOf(packages: readonly Package[], environment: Source): string[] {
  const uses = packages.flatMap(({ path, name }) => {
    const databases = databasesByVariable([{}, ...readOwnEnvFiles(path, 'development', environment)]);
    return Array.from(databases, ([variable, database]) => ({ name, variable, database }));
  });
  return [...Map.groupBy(uses, ({ variable }) => variable)]
    .filter(([, users]) => new Set(users.map(({ database }) => database)).size > 1)
    .map(
      ([variable, users]) =>
        `${users.map(({ name }) => name).join(', ')} name different databases in ${variable}, but share one under this command. Put "sendonce dev --" into each package's own script, or add --database NAME to let them share.`,
    );
}
