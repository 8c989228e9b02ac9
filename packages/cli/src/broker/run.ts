import type { Command } from 'commander';
import { checkRepeats } from '../command-line/repeated-flags.ts';
import type { Surroundings } from '../command-line/surroundings.ts';
import { readArguments, redefinedTopics, withOptions } from './arguments.ts';

/** Adds the broker's flags and action to `command`. */
export function defineBroker(command: Command, surroundings: Surroundings): Command {
  const warn = (text: string): void => void surroundings.stderr.write(text);
  checkRepeats(withOptions(command));
  return command
    .description('run an in-memory Kafka for development and tests')
    .addHelpText(
      'after',
      '\nAny Kafka client can use it:\n  sendonce broker --topic payments:3 --port 9092 --control 9095',
    )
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
