import { runDeadLetters, type Surroundings } from '@sendonce/consumer/program';
import { Command, CommanderError } from 'commander';
import { exitCodes, isInvalidInput } from '../model/session.ts';
import { reasonOf } from '../model/text.ts';
import { packageVersion } from '../version.ts';
import { addCommands } from './commands.ts';
import { loadEnvFile } from './env-file.ts';
import { execute, printable } from './execute.ts';

/** The value of a misspelt option, or a misplaced argument, may be a password. */
const withoutValues = (message: string): string => message.replace(/(?<=but got \d+):.*\./s, '.').replace(/=.*'/s, "'");

/** Runs `sendonce` and resolves with its exit code. After an interrupt, connections may still be open. */
export async function run(argv: readonly string[], surroundings: Surroundings): Promise<number> {
  const { stdout, stderr, interrupt } = surroundings;
  // A closed pipe is handled where the report is written.
  for (const stream of [stdout, stderr]) stream.on('error', () => {});
  let exitCode: number = exitCodes.done;
  const program = new Command('sendonce')
    .description('Operates services that use sendonce.')
    .version(packageVersion)
    .option('--env-file <file>', 'read variables that are not set from this file; goes before the command')
    .hook('preSubcommand', (self) => loadEnvFile(self.opts().envFile, surroundings.environment))
    .enablePositionalOptions()
    .exitOverride()
    .showHelpAfterError('Add --help to list the options.')
    .configureOutput({
      writeOut: (text) => stdout.write(text),
      writeErr: (text) => stderr.write(text),
      outputError: (text, write) => write(withoutValues(text).split('\n').map(printable).join('\n')),
    })
    .addHelpText('after', '\nExit codes: 0 done, 1 failed, 2 invalid arguments, 3 partly unknown, 130 interrupted.');
  addCommands(program, async (command, work) => {
    exitCode = await execute(work, command.opts(), surroundings);
  });
  // These two are also programs of their own, and read their arguments themselves.
  const delegate = (name: string): Command =>
    program.command(name).argument('[arguments...]').helpOption(false).allowUnknownOption().passThroughOptions();
  delegate('dead-letters')
    .description('list the messages in a dead-letter topic, or replay them')
    .action(async (args) => {
      exitCode = await runDeadLetters(args, surroundings, 'sendonce dead-letters');
    });
  delegate('broker')
    .description('run an in-memory Kafka for development and tests')
    .action(async (args) => {
      const { runBroker } = await import('@sendonce/transport-memory/program');
      await runBroker(args, surroundings, 'sendonce broker');
    });
  try {
    const isHelpOfDelegate = argv[0] === 'help' && (argv[1] === 'dead-letters' || argv[1] === 'broker');
    await program.parseAsync(isHelpOfDelegate ? [...argv.slice(1, 2), '--help'] : argv, { from: 'user' });
    return exitCode;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.done : exitCodes.invalid;
    stderr.write(interrupt.aborted ? 'Interrupted.\n' : `Error: ${printable(reasonOf(error))}.\n`);
    if (interrupt.aborted) return exitCodes.interrupted;
    return isInvalidInput(error) ? exitCodes.invalid : exitCodes.failed;
  }
}
