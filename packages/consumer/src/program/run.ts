import { once } from 'node:events';
import type { Writable } from 'node:stream';
import { ConfigError, inOneLine, platformRuntime, within } from '@sendonce/kafka-protocol/common';
import { fieldOf, messageOf } from '../model/thrown.ts';
import { type Arguments, readArguments, usageOf } from './arguments.ts';
import { list, replay, type Session } from './commands.ts';
import { connectionOf, type Environment } from './connection.ts';

/** The program's surroundings. */
export interface Surroundings {
  readonly environment: Environment;
  readonly stdout: Writable;
  readonly stderr: Writable;
  readonly interrupt: AbortSignal;
}

const exitCodes = { done: 0, failed: 1, invalid: 2, withoutOrigin: 3, interrupted: 130 };
/** How long a stopped command may take to abort its transaction and leave its group. */
const cleanUpMs = 3_000;
const lineMax = 2_000;

/** Runs `sendonce-dead-letters` and resolves with its exit code. After a timeout or an interrupt, connections may still be open. */
export async function run(
  argv: readonly string[],
  surroundings: Surroundings,
  name = 'sendonce-dead-letters',
): Promise<number> {
  const { stdout, stderr, interrupt } = surroundings;
  // Errors are handled where they are written. Progress that nobody reads does not stop a replay.
  for (const stream of [stdout, stderr]) stream.on('error', () => {});
  const report = (line: string): void => void stderr.write(`${inOneLine(line, lineMax)}\n`);
  try {
    const args = readArguments(argv);
    if (args !== null) return await execute(args, surroundings, report);
    await print(stdout, [usageOf(name)]);
    return exitCodes.done;
  } catch (error) {
    report(interrupt.aborted ? 'Interrupted.' : `Error: ${messageOf(error)}`);
    if (interrupt.aborted) return exitCodes.interrupted;
    if (!(error instanceof ConfigError)) return exitCodes.failed;
    report(`See ${name} --help.`);
    return exitCodes.invalid;
  }
}

async function execute(
  args: Arguments,
  { environment, stdout, interrupt }: Surroundings,
  report: Session['report'],
): Promise<number> {
  const { createTransport } = await connectionOf(args.connection, environment, 'sendonce-dead-letters');
  const stalled = new AbortController();
  const signal = AbortSignal.any([interrupt, stalled.signal]);
  signal.throwIfAborted();
  let isPrinting = false;
  const timer = setTimeout(() => {
    // A pager that is not reading is no fault of the cluster.
    if (isPrinting) return;
    const advice =
      'Check the cluster and the connection settings, or raise --timeout. It is safe to run the command again.';
    stalled.abort(new Error(`No progress for ${args.timeoutMs / 1_000} s. ${advice}`));
  }, args.timeoutMs);
  const session: Session = {
    createTransport,
    print: async (lines) => {
      isPrinting = true;
      const isRead = await print(stdout, lines);
      isPrinting = false;
      timer.refresh();
      return isRead;
    },
    report,
    onProgress: () => void timer.refresh(),
    signal,
  };
  const working = (args.command === 'replay' ? replay : list)(args, session);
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
    return withoutOrigin === 0 ? exitCodes.done : exitCodes.withoutOrigin;
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    clearTimeout(timer);
  }
}

/** False if the reader has closed the pipe, as `head` does. */
export function print(stdout: Writable, lines: readonly string[]): Promise<boolean> {
  return new Promise((resolve, reject) => {
    stdout.write(`${lines.join('\n')}\n`, (error) => {
      const code = fieldOf(error, 'code');
      if (!error || code === 'EPIPE' || code === 'ECONNRESET') resolve(!error);
      else reject(error);
    });
  });
}
