// A command that is printed as advice must reach the servers and tables that the running command has read. Otherwise `sendonce migrate`
// would create another schema, and `sendonce outbox discard 7` would delete a row of another database. Advice is written in many places,
// including other packages' errors, none of which know the command line. So they name the bare command, and this file completes it with
// those flags of the running command that select something, and that the advised command takes too.

import { kafkaFlagsOf } from '@sendonce/consumer/program';
import type { Command, Option } from 'commander';
import { nameOfUrl } from '../databases/inspected-database.ts';
import type { Advise } from '../model/session.ts';
import { flagText, givenValueOf, lineageOf } from './command-line.ts';
import { isRepeatable } from './repeated-flags.ts';

const selectingFlags = [
  'config',
  'postgres',
  'schema',
  'outbox-table',
  'keys-table',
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
export function adviserOf(command: Command): Advise {
  const program = lineageOf(command).at(-1)!;
  const names = [...selectingFlags, ...Object.keys(kafkaFlagsOf(command))];
  const given = (name: string): unknown =>
    lineageOf(command)
      .map((each) => givenValueOf(each, name))
      .find((value) => value !== undefined);
  return (text, database) =>
    text.replace(advisedCommand, (whole, quoted?: string, bare?: string) => {
      const rest = (quoted ?? bare)!;
      const words = rest.trim().split(' ');
      const target = commandAt(program, words);
      if (target === program) return whole;
      const flags = target.options.flatMap((option) => {
        const name = option.name();
        const value = names.includes(name) && !words.includes(`--${name}`) ? given(name) : undefined;
        if (value === undefined) return [];
        if (name !== 'postgres') return flagText(name, value);
        if (database === null) return unknownDatabase;
        return postgresFlags(target, option, [...new Set([value].flat().map(String))], database ?? text);
      });
      const envFile = given('env-file');
      const start = envFile === undefined ? 'sendonce' : `sendonce ${flagText('env-file', envFile)}`;
      return [start + rest, ...flags].join(' ');
    });
}

/** Returns the `--postgres` of the database that `subject` names. If it names none, `target` gets all, provided that it takes several. */
function postgresFlags(target: Command, option: Option, urls: readonly string[], subject: string): string[] {
  const names = subject.split(/[.,:]?(?:\s|$)/);
  const named = urls.filter((url) => names.includes(nameOfUrl(url)));
  const wanted = named.length > 0 ? named : urls;
  if (wanted.length === 1 || isRepeatable(option)) return wanted.map((url) => flagText('postgres', url));
  // `dead-letters` only shows calls from a database. Any other command must not fall back on the one in DATABASE_URL.
  return target.name() === 'dead-letters' ? [] : [unknownDatabase];
}

function commandAt(parent: Command, [name, ...rest]: readonly string[]): Command {
  const command = parent.commands.find((each) => each.name() === name);
  return command ? commandAt(command, rest) : parent;
}
