import { once } from 'node:events';
import { devTuning, surroundings as ofProcess } from '@sendonce/foundation';
import type { Command } from 'commander';
import { kafkaFlagsOf, printable } from '../command-line/parser.ts';
import { print } from '../command-line/print.ts';
import type { Surroundings } from '../command-line/surroundings.ts';
import { jsonLine } from '../dead-letters/format.ts';
import type { Report, Session } from '../model/session.ts';
import { adviserOf } from './advice.ts';
import { configOf } from './config-flag.ts';
import { devOf } from './use-dev.ts';

/** Returns the session of a command whose arguments are parsed. It shows no progress. */
export function sessionOf(command: Command, { environment }: Surroundings): Session {
  const config = configOf(command);
  const dev = devOf(command);
  const defined = config === undefined ? dev?.defined : undefined;
  const places = defined && Object.entries(defined).map(([topic, { place }]) => [topic, place] as const);
  return {
    environment,
    kafkaFlags: kafkaFlagsOf(command),
    config: places ? { typePlaces: new Map(places) } : config,
    defined,
    devConfigs: defined && dev?.configs,
    devKeyPrefix: (dev ? devTuning(dev) : ofProcess.tuning()).keyPrefix,
    timeoutMs: command.opts().timeout * 1_000,
    onProgress: () => {},
    advise: adviserOf(command, environment),
  };
}

const progressEveryMs = 2_000;

/** Prints the report of `work` and resolves with its exit code. Progress goes to stderr. An interrupt rejects at once. */
export async function execute(
  work: (session: Session) => Promise<Report>,
  command: Command,
  surroundings: Surroundings,
): Promise<number> {
  const { stdout, stderr, interrupt } = surroundings;
  interrupt.throwIfAborted();
  let step = 'Starting';
  const onProgress = (next: string): void => {
    step = next;
  };
  const timer = setInterval(() => stderr.write(`${printable(step)}...\n`), progressEveryMs);
  const working = (async () => work({ ...sessionOf(command, surroundings), interrupt, onProgress }))();
  const interrupted = once(interrupt, 'abort').then(() => Promise.reject(interrupt.reason));
  const { json, lines, verbatim, exitCode } = await Promise.race([working, interrupted]).finally(() =>
    clearInterval(timer),
  );
  await print(stdout, command.opts().json ? [jsonLine(json)] : verbatim ? [verbatim] : lines.map(printable));
  return exitCode;
}
