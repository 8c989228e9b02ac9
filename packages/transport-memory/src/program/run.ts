import { Console } from 'node:console';
import { ConfigError } from '@sendonce/foundation';
import { warnOfRepeatedFlag } from '@sendonce/foundation/option-reader';
import { Command, CommanderError } from 'commander';
import { readArguments, redefinedTopics, withOptions } from './arguments.ts';
import type { BrokerSurroundings } from './serve.ts';

/** Makes `command` the broker program. `name` is the command in `--help`. */
export function defineBroker(command: Command, name: string, surroundings: BrokerSurroundings): Command {
  const warn = (text: string): void => void surroundings.stderr.write(text);
  for (const option of withOptions(command).options)
    if (option.required && option.name() !== 'topic') warnOfRepeatedFlag(command, option.name(), warn);
  return command
    .description('run an in-memory Kafka for development and tests')
    .addHelpText('after', `\nAny Kafka client can use it:\n  ${name} --topic payments:3 --port 9092 --control 9095`)
    .action(async (flags) => {
      const args = readArguments(flags);
      for (const topic of redefinedTopics(flags))
        warn(
          `warning: The topic ${JSON.stringify(topic)} is given with different partitions, and the last --topic is used.\n`,
        );
      // The other commands of `sendonce` do not wait for the cluster's modules.
      const { serve } = await import('./serve.ts');
      await serve(args, surroundings);
    });
}

/**
 * Runs a cluster until it is interrupted, and tunes this process's garbage collector for that. `name` is the command in `--help`.
 * @throws {ConfigError} for invalid arguments.
 */
export async function runBroker(
  argv: readonly string[],
  surroundings: BrokerSurroundings,
  name = 'npx @sendonce/transport-memory',
): Promise<void> {
  // A console ignores a closed pipe.
  const output = new Console(surroundings.stdout);
  const command = new Command(name)
    .addHelpText('before', 'Deprecated: use `sendonce broker`, which takes the same arguments.')
    .exitOverride()
    .showSuggestionAfterError(false)
    .configureOutput({ writeOut: (text) => output.log(text.trimEnd()), outputError: () => {} });
  try {
    await defineBroker(command, name, surroundings).parseAsync(argv, { from: 'user' });
  } catch (cause) {
    if (!(cause instanceof CommanderError)) throw cause;
    if (cause.exitCode === 0) return;
    const problem = cause.message.replace(/^error: (.)/, (_, first: string) => first.toUpperCase()).replace(/\.$/, '');
    throw new ConfigError(`${problem}. Run with --help to list the options.`, [], { cause });
  }
}
