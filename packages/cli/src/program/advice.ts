// A command that is printed as advice must reach the servers and tables that the running command has read. Otherwise `sendonce migrate`
// would create another schema, and `sendonce outbox discard 7` would delete a row of another database. Advice is written in many places,
// including other packages' errors, none of which know the command line. So they name the bare command, and this file completes it with
// those flags of the running command that select something, and that the advised command takes too.

import type { Command, Option } from 'commander';
import type { Environment } from '../command-line/connection.ts';
import { kafkaFlagsOf } from '../command-line/parser.ts';
import { isRepeatable } from '../command-line/repeated-flags.ts';
import { variableOf } from '../databases/drivers.ts';
import { nameOfUrl } from '../databases/inspected-database.ts';
import { configuredUrlOf } from '../databases/postgres.ts';
import type { Advise } from '../model/session.ts';
import { ownerFlags, sameRoleFlag } from './advised-database.ts';
import { flagText, givenValueOf, isSecret, lineageOf } from './command-line.ts';
import { configOf } from './config-flag.ts';

const selectingFlags = [
  'config',
  'postgres',
  'schema',
  'outbox-table',
  'keys-table',
  'redis',
  'redis-prefix',
  'outbox-only',
  'dead-letter-topic',
];

const unknownDatabase = '--postgres URL';

/** A shell word, in which single quotes may enclose any text. */
const word = String.raw`(?:'[^']*'|\\'|[^\s"',\\])+?`;
/** Matches a command in double quotes, or one that ends a clause. */
const advisedCommand = new RegExp(
  String.raw`(?<=")sendonce((?: ${word})+)(?=")|(?<=^|-> |: |run )sendonce((?: ${word})+?)(?=,|\.?$|\. )`,
  'g',
);

/** Returns the function that completes the advice of `command`, whose arguments are parsed. */
export function adviserOf(command: Command, environment: Environment): Advise {
  const program = lineageOf(command).at(-1)!;
  const names = [...selectingFlags, ...Object.keys(kafkaFlagsOf(command))];
  const given = (name: string): unknown =>
    lineageOf(command)
      .map((each) => givenValueOf(each, name))
      .find((value) => value !== undefined);
  const asOwner = (url: string): string[] =>
    ownerFlags(url, {
      environment,
      isConfigured: configOf(command)?.postgres !== undefined,
      hasEnvFile: given('env-file') !== undefined,
    });
  /** Returns the `--postgres` that overrides the role of the pool in `--config`, unless that pool only repeats DATABASE_URL. */
  const insteadOfConfigured = (): string[] => {
    const url = configuredUrlOf(configOf(command)?.postgres);
    return url === undefined || url === variableOf(environment, 'DATABASE_URL') ? [] : asOwner(url);
  };
  return (text, database) =>
    text.replace(advisedCommand, (whole, quoted?: string, bare?: string) => {
      const rest = (quoted ?? bare)!;
      const words = rest.trim().split(' ');
      const target = commandAt(program, words);
      // `dev` brings its own servers. With this command's --postgres, it would put its broker beside a real database.
      if (target === program || target.name() === 'dev') return whole;
      const needsOwner = target.name() === 'migrate';
      const flags = target.options.flatMap((option) => {
        const name = option.name();
        const value = names.includes(name) && !words.includes(`--${name}`) ? given(name) : undefined;
        if (value === undefined) {
          if (name !== 'postgres' || !needsOwner || words.includes('--postgres')) return [];
          const flags = insteadOfConfigured();
          return database === null && flags.length > 0 ? unknownDatabase : flags;
        }
        if (name !== 'postgres') return advisedFlag(name, value);
        if (database === null) return unknownDatabase;
        const urls = [...new Set([value].flat().map(String))];
        return postgresFlags(target, option, urls, database ?? text, needsOwner ? asOwner : sameRoleFlag);
      });
      const envFile = given('env-file');
      const start = envFile === undefined ? 'sendonce' : `sendonce ${flagText('env-file', envFile)}`;
      return [start + rest, ...flags].join(' ');
    });
}

/** A secret becomes a placeholder, as in `--sasl-password SASL_PASSWORD`. */
function advisedFlag(name: string, value: unknown): string {
  return isSecret(name, String(value)) ? `--${name} ${name.toUpperCase().replaceAll('-', '_')}` : flagText(name, value);
}

/** Returns the `--postgres` of the database that `subject` names. If it names none, `target` gets all, provided that it takes several. */
function postgresFlags(
  target: Command,
  option: Option,
  urls: readonly string[],
  subject: string,
  flagsOf: (url: string) => string | string[],
): string[] {
  const names = subject.split(/[.,:]?(?:\s|$)/);
  const named = urls.filter((url) => names.includes(nameOfUrl(url)));
  const wanted = named.length > 0 ? named : urls;
  if (wanted.length === 1 || isRepeatable(option)) return wanted.flatMap((url) => flagsOf(url));
  // `dead-letters` only shows calls from a database. Any other command must not fall back on the one in DATABASE_URL.
  return target.name() === 'dead-letters' ? [] : [unknownDatabase];
}

function commandAt(parent: Command, [name, ...rest]: readonly string[]): Command {
  const command = parent.commands.find((each) => each.name() === name);
  return command ? commandAt(command, rest) : parent;
}
