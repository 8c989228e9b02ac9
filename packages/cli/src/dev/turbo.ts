/**
 * Keeps the variables of `dev` visible to Turborepo's tasks. Its default, strict mode passes on only those that `turbo.json` lists, so a task
 * would take the rest from its `.env` file. A variable chooses the loose mode, and only a flag overrules that variable.
 *
 * @limit Development: A command that drops all variables, such as `sudo`, `env -i` or `docker run`, leaves the service on the servers of
 * its own settings. Variables are all that `dev` can pass to another program. Put `sendonce dev --` directly before the service's own
 * command.
 */
import { ConfigError, devWitness } from '@sendonce/foundation';
import { type Scripts, withScripts } from './scripts.ts';

export const turboVariables: Readonly<Record<string, string>> = { TURBO_ENV_MODE: 'loose', [devWitness]: '1' };

const strictTurbo = /\bturbo\b[^&|;]*\s--env-mode[=\s]+["']?strict\b/;

/**
 * @param scripts Those of the package, which the command may run.
 * @throws {ConfigError} if the command asks for the strict mode.
 */
export function refuseStrictTurbo(argv: readonly string[], scripts: Scripts): void {
  if (!withScripts(argv.join(' '), scripts).some((command) => strictTurbo.test(command))) return;
  throw new ConfigError(
    'With --env-mode=strict, Turborepo would hide the development servers from its tasks, which would then use those of their .env files. Remove that flag from the command or its script.',
    ['command'],
  );
}
