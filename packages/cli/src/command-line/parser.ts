import { inOneLine } from '@sendonce/foundation';
import { type Command, CommanderError, Option } from 'commander';
import { type ConnectionFlags, connectionFlags, connectionUsage } from './connection.ts';
import type { Surroundings } from './surroundings.ts';

/** Makes a line safe to print. Keys, names and error texts come from other programs, and must not be able to control the terminal. */
export const printable = (line: string): string => inOneLine(line, 2_000);

/** Removes values from Commander's error messages, since the value of a misspelt option, or a misplaced argument, may be a password. */
const withoutValues = (message: string): string => message.replace(/(?<=but got \d+):.*\./s, '.').replace(/=.*'/s, "'");

/**
 * Runs the command that `define` adds to `program` and `argv` selects. Resolves with 0 after `--help`, 2 for invalid syntax, and otherwise
 * what the command passed to `setExitCode`. Rejects with the command's error.
 */
export async function runProgram(
  program: Command,
  argv: readonly string[],
  { stdout, stderr }: Surroundings,
  define: (setExitCode: (code: number) => void) => void,
): Promise<number> {
  // A stream error must not end the process: `print` handles a closed pipe when it writes the results.
  for (const stream of [stdout, stderr]) stream.on('error', () => {});
  // These settings come before `define`, since a subcommand inherits them at the moment it is added.
  program
    .exitOverride()
    .showHelpAfterError('Add --help to list the options.')
    .configureOutput({
      writeOut: (text) => stdout.write(text),
      writeErr: (text) => stderr.write(text),
      outputError: (text, write) => write(withoutValues(text).split('\n').map(printable).join('\n')),
    });
  let exitCode = 0;
  define((code) => {
    exitCode = code;
  });
  try {
    await program.parseAsync(argv, { from: 'user' });
    return exitCode;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? 0 : 2;
  }
}

const kafkaOptions = (): Option[] =>
  Object.entries(connectionFlags).map(
    ([name, { type }]) => new Option(`--${name}${type === 'string' ? ' <value>' : ''}`),
  );

/** Adds the {@link connectionFlags} and their help text to a command. */
export function withKafkaOptions(command: Command): Command {
  for (const option of kafkaOptions()) command.addOption(option.hideHelp());
  return command.addHelpText('after', `\n${connectionUsage}`);
}

/** Returns the parsed values of the options that {@link withKafkaOptions} has added. */
export function kafkaFlagsOf(command: Command): ConnectionFlags {
  return Object.fromEntries(kafkaOptions().map((each) => [each.name(), command.getOptionValue(each.attributeName())]));
}
