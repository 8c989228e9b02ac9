import { once } from 'node:events';
import { ConfigError, defaultRequestTimeoutMs, messageOf, platformRuntime, within } from '@sendonce/foundation';
import type { RequestEvent } from '@sendonce/transport-kafka';
import { Command } from 'commander';
import { connectionOf } from '../command-line/connection.ts';
import { printable, runProgram } from '../command-line/parser.ts';
import { print } from '../command-line/print.ts';
import type { Surroundings } from '../command-line/surroundings.ts';
import { exitCodes } from '../model/session.ts';
import { type Arguments, declareArguments } from './arguments.ts';
import { type CommandContext, list, resolve } from './commands.ts';

/**
 * Progress may take this many round trips, one after the other. With slow brokers, `--timeout` is extended by their time. The longest step
 * is a first replay's first transaction, which takes about 60, and more with TLS, SASL or a retry.
 */
const roundTripsPerStep = 150;
/** A broker holds these requests on purpose, so they do not show how slow it is. */
const heldRequests: readonly string[] = ['Fetch', 'JoinGroup', 'SyncGroup'];
/** How long a stopped command may take to abort its transaction and leave its group. */
const cleanUpMs = 3_000;

/** Runs only the dead-letter command, as the page does, and resolves with its exit code. After a timeout or an interrupt, connections may still be open. */
export function runDeadLetters(argv: readonly string[], surroundings: Surroundings): Promise<number> {
  const command = new Command('dead-letters');
  return runProgram(command, argv, surroundings, (setExitCode) =>
    defineDeadLetters(command, surroundings, setExitCode),
  );
}

/** Adds the dead-letter command's arguments and action to `command`. */
export function defineDeadLetters(
  command: Command,
  surroundings: Surroundings,
  setExitCode: (code: number) => void,
): void {
  const { stderr, interrupt } = surroundings;
  const report = (line: string): void => void stderr.write(`${printable(line)}\n`);
  const exitCodeOf = (error: unknown): number => {
    report(interrupt.aborted ? 'Interrupted.' : `Error: ${messageOf(error)}`);
    if (interrupt.aborted) return exitCodes.interrupted;
    if (!(error instanceof ConfigError)) return exitCodes.failed;
    report('See sendonce dead-letters --help.');
    return exitCodes.invalid;
  };
  const readArguments = declareArguments(command);
  command.action(async () => {
    try {
      setExitCode(await execute(readArguments(), surroundings, report));
    } catch (error) {
      setExitCode(exitCodeOf(error));
    }
  });
}

async function execute(
  args: Arguments,
  { environment, stdout, interrupt, callsOf = async () => [], configuredKafka, typePlaces }: Surroundings,
  report: CommandContext['report'],
): Promise<number> {
  const settings = { kafkaFlags: args.connection, config: { kafka: configuredKafka?.() }, environment };
  const { createTransport } = await connectionOf(settings, 'sendonce-dead-letters');
  let slowestMs = 0;
  const onRequest = (event: RequestEvent): void => {
    if (event.kind === 'completed' && !heldRequests.includes(event.apiName))
      slowestMs = Math.max(slowestMs, event.durationMs);
  };
  const stalled = new AbortController();
  const signal = AbortSignal.any([interrupt, stalled.signal]);
  signal.throwIfAborted();
  let suspensions = 0;
  let isIncomplete = false;
  let expiries = 0;
  const timer = setTimeout(() => {
    if (suspensions > 0) return;
    if (++expiries * args.timeoutMs <= roundTripsPerStep * slowestMs) return void timer.refresh();
    const advice =
      'Check the cluster and the connection settings, or raise --timeout. It is safe to run the command again.';
    stalled.abort(new Error(`No progress for ${(expiries * args.timeoutMs) / 1_000} s. ${advice}`));
  }, args.timeoutMs);
  const onProgress = (): void => {
    expiries = 0;
    timer.refresh();
  };
  /** Suspends `--timeout` during work that has a timeout of its own, or needs none. */
  const untimed = async <T>(work: Promise<T>): Promise<T> => {
    suspensions++;
    try {
      return await work;
    } finally {
      suspensions--;
      onProgress();
    }
  };
  const context: CommandContext = {
    createTransport: () => {
      const transport = createTransport({ onRequest });
      transport.setups?.noteCallerTimeout(args.timeoutMs);
      return transport;
    },
    // Connecting takes several round trips before one shows how slow the brokers are, and the transport limits each. Only a shorter
    // `--timeout` applies to all of them together.
    connect: (transport) =>
      args.timeoutMs < defaultRequestTimeoutMs ? transport.connect(signal) : untimed(transport.connect(signal)),
    // A pager that is not reading may block the output, and the cluster is not at fault then.
    print: (lines) => untimed(print(stdout, lines)),
    report,
    // After the lookup's own timeout, the command goes on without the recorded calls.
    callsOf: (letters) => untimed(callsOf(letters, report)),
    typePlaces: typePlaces?.(),
    onProgress,
    onIncomplete: () => {
      isIncomplete = true;
    },
    signal,
  };
  const working = (args.action === 'list' || args.isDryRun ? list : resolve)(args, context);
  const stopped = once(signal, 'abort').then(async () => {
    await within(
      cleanUpMs,
      working.catch(() => {}),
      platformRuntime,
    );
    throw signal.reason;
  });
  try {
    const { withoutOrigin } = await Promise.race([working, stopped]);
    return isIncomplete || withoutOrigin > 0 ? exitCodes.unknown : exitCodes.done;
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    clearTimeout(timer);
  }
}
