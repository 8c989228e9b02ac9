import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { ConfigError } from '@sendonce/foundation';
import type { Environment } from '../command-line/connection.ts';
import { clauseOf } from '../model/error-clause.ts';
import { endProcesses, familyOf, type KnownProcess, listProcesses, signal } from './processes.ts';

export interface ChildOptions {
  readonly environment: Environment;
  /** Ends the command when it aborts. */
  readonly stop: AbortSignal;
  /** Is told the command's processes whenever they change. */
  onProcesses(processes: readonly KnownProcess[]): void;
}

const followEveryMs = 1_000;
/** After Ctrl-C, a shell or npm may end while the service that it has started is still closing. */
const afterInterruptMs = 5_000;
const endingSignals = ['SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;

/** Runs a command in this terminal. Resolves with its exit code, once all of its processes have ended. */
export async function runChild([file, ...args]: readonly string[], options: ChildOptions): Promise<number> {
  const child = spawn(file!, args, { env: options.environment, stdio: 'inherit' });
  const exited = once(child, 'exit').catch((cause: unknown) => {
    const advice = 'Name a program and its arguments, as in "sendonce dev -- npm start".';
    throw new ConfigError(`Cannot run the command: ${clauseOf(cause)}. ${advice}`, ['command'], { cause });
  }) as Promise<[code: number | null, signal: NodeJS.Signals]>;

  let family: readonly KnownProcess[] = [];
  const follow = (known = family): void => {
    const now = familyOf(known).map(({ pid, start }) => ({ pid, start }));
    if (JSON.stringify(now) !== JSON.stringify(family)) options.onProcesses(now);
    family = now;
  };
  follow(listProcesses().filter(({ pid }) => pid === child.pid));
  const timer = setInterval(follow, followEveryMs);

  let wasInterrupted = false;
  const interrupt = (): void => {
    wasInterrupted = true;
    follow();
    // A terminal has sent Ctrl-C to the command already, and a second signal would cut its shutdown short.
    const self = listProcesses().find(({ pid }) => pid === process.pid);
    if (self?.group !== self?.foregroundGroup) for (const each of family) signal(each, 'SIGINT');
  };
  let ending: Promise<void> | undefined;
  const end = (): void => {
    ending ??= endProcesses(family);
  };
  process.on('SIGINT', interrupt);
  for (const name of endingSignals) process.on(name, end);
  options.stop.addEventListener('abort', end);
  try {
    const [code, name] = await exited;
    ending ??= endProcesses(family, wasInterrupted ? afterInterruptMs : 0);
    await ending;
    return code ?? 128 + constants.signals[name];
  } finally {
    clearInterval(timer);
    // The listeners stay, so that a signal which npm passes on late does not end this process before its servers.
    options.stop.removeEventListener('abort', end);
  }
}
