/** Runs the development Postgres, in the keeper. */
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { createData, findPrograms, type Instance, serve } from '@sendonce/testing/internal';
import { onPort } from './ports.ts';
import { postgresHome, type SavedAddresses, type SavedData, type SavedFile } from './state.ts';

export interface DevPostgres extends AsyncDisposable {
  /** The URL of the database `postgres`. */
  readonly url: string;
  /** Resolves with the end of the log once the server has ended. */
  readonly ended: Promise<string>;
}

/** `outbox run-now` knows the development Postgres by the last of these. */
const settings = ['timezone=UTC', 'max_connections=300', 'sendonce.dev=on'];
/** The server of a killed keeper may still be shutting down. */
const stillRunning = /lock file "postmaster.pid" already exists|pre-existing shared memory block/;
const waitForOldServerMs = 15_000;

const lastLinesOf = (log: string): string => log.trim().split('\n').slice(-4).join(' ').replace(/\.$/, '');

/**
 * If the keeper is killed, this shell sees its input end, and stops Postgres by a signal to the keeper's process group. The shell is a member
 * of that group, so its number cannot have passed to other processes.
 */
function stopGroupWithKeeper(): void {
  const shell = spawn('/bin/sh', ['-c', 'read _; kill -INT 0'], { stdio: ['pipe', 'ignore', 'ignore'] });
  shell.on('error', () => {});
}

/** The files get their name once they are whole, so that an interrupted first start is simply repeated. */
async function create(instance: Instance, password: string): Promise<void> {
  const home = `${instance.home}.new`;
  rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  mkdirSync(home, { mode: 0o700 });
  const { hasSucceeded, log } = await createData({ ...instance, home }, password);
  if (!hasSucceeded)
    throw new Error(
      `Postgres could not create its files: ${lastLinesOf(log)}. To go on without it, add --no-postgres.`,
    );
  renameSync(home, instance.home);
}

/** Resolves once the server is ready. */
function start(instance: Instance, port: number): Promise<Pick<DevPostgres, 'ended'>> {
  return new Promise((ready, fail) => {
    const ended = serve(instance, { port, settings, onReady: () => ready({ ended }) }).then(({ log }) =>
      lastLinesOf(log),
    );
    void ended.then((log) =>
      fail(new Error(`Postgres did not start: ${log}. To start again without data, add --reset.`)),
    );
  });
}

/** Starts the server, which runs until it is disposed of. Only the start is ended by `cancel`. */
export async function startPostgres(
  offeredPrograms: string,
  data: SavedFile<SavedData>,
  addresses: SavedFile<SavedAddresses>,
  cancel: AbortSignal,
): Promise<DevPostgres> {
  cancel.throwIfAborted();
  stopGroupWithKeeper();
  const programs = findPrograms([data.value.programs ?? '']) ?? offeredPrograms;
  const stop = new AbortController();
  const abort = (): void => stop.abort();
  const instance: Instance = { programs, home: resolve(postgresHome), stop: stop.signal, isLasting: true };
  cancel.addEventListener('abort', abort);
  try {
    if (!existsSync(instance.home)) await create(instance, data.value.password);
    for (const untilMs = performance.now() + waitForOldServerMs; ; await delay(200)) {
      try {
        const [{ ended }, port] = await onPort(addresses.value.postgres, (each) => start(instance, each));
        addresses.update({ postgres: port });
        data.update({ programs });
        const url = `postgres://postgres:${data.value.password}@127.0.0.1:${port}/postgres`;
        return { url, ended, [Symbol.asyncDispose]: async () => void (await Promise.all([abort(), ended])) };
      } catch (error) {
        if (!stillRunning.test(String(error)) || performance.now() > untilMs) throw error;
      }
    }
  } finally {
    cancel.removeEventListener('abort', abort);
  }
}
