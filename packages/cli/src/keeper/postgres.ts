/** Runs the development Postgres, in the keeper. */
import { spawn } from 'node:child_process';
import { resolve } from 'node:path';
import { findPrograms, supervisePostgres } from '@sendonce/testing/internal';
import { postgresHome, type SavedAddresses, type SavedData, type SavedFile } from './state.ts';

export interface DevPostgres extends AsyncDisposable {
  /** The URL of the database `postgres`. */
  readonly url: string;
  /** Resolves with the end of the log once the server has ended. */
  readonly ended: Promise<string>;
}

/** `outbox run-now` knows the development Postgres by the last of these. */
const settings = ['timezone=UTC', 'max_connections=300', 'sendonce.dev=on'];

const lastLinesOf = (log: string): string => log.trim().split('\n').slice(-4).join(' ').replace(/\.$/, '');

/**
 * If the keeper is killed, this shell sees its input end, and stops Postgres by a signal to the keeper's process group. The shell is a member
 * of that group, so its number cannot have passed to other processes.
 */
function stopGroupWithKeeper(): void {
  const shell = spawn('/bin/sh', ['-c', 'read _; kill -INT 0'], { stdio: ['pipe', 'ignore', 'ignore'] });
  shell.on('error', () => {});
}

function errorOf(program: 'initdb' | 'postgres', wholeLog: string): Error {
  const log = lastLinesOf(wholeLog);
  return new Error(
    program === 'initdb'
      ? `Postgres could not create its files: ${log}. To go on without it, add --no-postgres.`
      : `Postgres did not start: ${log}. To start again without data, add --reset.`,
  );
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
  const instance = { programs, home: resolve(postgresHome), stop: stop.signal, isLasting: true };
  cancel.addEventListener('abort', abort);
  try {
    const options = { password: data.value.password, settings, port: addresses.value.postgres, errorOf };
    const { url, port, ended } = await supervisePostgres(instance, options);
    addresses.update({ postgres: port });
    data.update({ programs });
    return {
      url,
      ended: ended.then(lastLinesOf),
      [Symbol.asyncDispose]: async () => void (await Promise.all([abort(), ended])),
    };
  } finally {
    cancel.removeEventListener('abort', abort);
  }
}
