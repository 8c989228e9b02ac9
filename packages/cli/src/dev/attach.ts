/** A terminal's side of the connection to the keeper. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, closeSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { ConfigError } from '@sendonce/foundation';
import { clauseOf } from '../model/error-clause.ts';
import { connectToKeeper } from './keeper-socket.ts';
import type { Line } from './line.ts';
import type { Attach, Farewell, Joined, Notice, Service, Welcome } from './messages.ts';
import { programArguments } from './programs.ts';

export interface Attachment {
  readonly joined: Joined;
  /** Aborts, with an error that says why, once the servers no longer serve this terminal. */
  readonly ended: AbortSignal;
  tell(notice: Notice): void;
  /**
   * Resolves with the number of other terminals. If there is none, it waits until the servers have stopped. It rejects if they have ended by
   * themselves, which explains whatever else has failed.
   */
  leave(): Promise<number>;
}

const retryEveryMs = 25;
const logOf = (folder: string): string => join(folder, 'keeper.log');

function createFolder(folder: string): void {
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 | (process.getuid?.() === 0 ? 0o011 : 0) });
    // Postgres runs as nobody then, who must pass through whatever the umask is.
    if (process.getuid?.() === 0) for (const each of [dirname(folder), folder]) chmodSync(each, 0o711);
  } catch (cause) {
    const advice = 'Set XDG_STATE_HOME to a folder that you can write to.';
    throw new ConfigError(`Cannot keep the development data: ${clauseOf(cause)}. ${advice}`, ['XDG_STATE_HOME'], {
      cause,
    });
  }
}

function startKeeper(folder: string): ChildProcess {
  const log = openSync(logOf(folder), 'w', 0o600);
  // It starts in this directory, from which the modules in NODE_OPTIONS are found.
  const keeper = spawn(process.execPath, [...programArguments('keeper'), folder], {
    detached: true,
    stdio: ['ignore', log, log],
  });
  closeSync(log);
  keeper.on('error', () => {}).unref();
  return keeper;
}

/** Ends this side of the connection, and waits for the keeper's. */
async function close(line: Line): Promise<void> {
  line.socket.end();
  while ((await line.next()) !== null);
}

function attachmentOf(line: Line, joined: Joined, folder: string): Attachment {
  const ended = new AbortController();
  const farewell = line.next<Farewell>().then(async (last) => {
    await close(line);
    const reason = last?.error ?? `Their process was killed, or has failed; see ${logOf(folder)}`;
    ended.abort(new Error(`The development servers have stopped. ${reason}.`));
    return last;
  });
  return {
    joined,
    ended: ended.signal,
    tell: (notice) => line.send(notice),
    async leave() {
      line.socket.end();
      const last = await farewell;
      if (last === null || last.error !== undefined) throw ended.signal.reason;
      return last.others;
    },
  };
}

/** Joins the keeper of `folder`, and starts one if none runs. */
export async function attach(folder: string, service: Service, interrupt: AbortSignal): Promise<Attachment> {
  createFolder(folder);
  const interrupted = once(interrupt, 'abort').then(() => null);
  for (let keeper: ChildProcess | null = null; ; await delay(retryEveryMs, null, { signal: interrupt })) {
    const line = await connectToKeeper(folder);
    if (line !== null) {
      line.send({ service } satisfies Attach);
      const welcome = await Promise.race([line.next<Welcome>(), interrupted]);
      if (welcome !== null && !('error' in welcome)) return attachmentOf(line, welcome, folder);
      await close(line);
      if (welcome !== null) throw welcome.isInvalid ? new ConfigError(welcome.error, []) : new Error(welcome.error);
    } else if (keeper?.exitCode || keeper?.signalCode) {
      const output =
        readFileSync(logOf(folder), 'utf8').trim() ||
        `their process has ended with ${keeper.signalCode ?? keeper.exitCode}`;
      throw new Error(`The development servers did not start: ${output}`);
    } else if (keeper === null || keeper.exitCode === 0) {
      // A keeper ends at once if the folder has another, which may have been about to stop.
      keeper = startKeeper(folder);
    }
  }
}
