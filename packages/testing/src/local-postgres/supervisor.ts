/** Takes a local Postgres from its programs to a server that accepts connections, for the test bed and for `sendonce dev`. */
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { createData, type Instance, serve } from './instance.ts';
import { onPort } from './ports.ts';

export interface SupervisorOptions {
  /** That of the superuser `postgres`. */
  readonly password: string;
  /** Each has the form `name=value`, and outranks `postgresql.conf`. */
  readonly settings: readonly string[];
  /** The port to use if it is free. */
  readonly port?: number;
  /** Words the error for a program that has ended before the server was ready. Its message must include the last lines of `log`. */
  readonly errorOf: (program: 'initdb' | 'postgres', log: string) => Error;
}

export interface RunningPostgres {
  readonly port: number;
  /** The URL of the database `postgres`. */
  readonly url: string;
  /** Resolves with the end of the log once the server has ended. */
  readonly ended: Promise<string>;
}

/** The server of a killed supervisor may still be shutting down. */
const stillRunning = /lock file "postmaster.pid" already exists|pre-existing shared memory block/;
const waitForOldServerMs = 15_000;

/** Creates the server's files unless lasting ones exist, and starts it. It runs until `instance.stop` aborts. */
export async function supervisePostgres(instance: Instance, options: SupervisorOptions): Promise<RunningPostgres> {
  if (!instance.isLasting || !existsSync(instance.home)) await create(instance, options);
  for (const untilMs = performance.now() + waitForOldServerMs; ; await delay(200)) {
    try {
      const [running] = await onPort(options.port ?? 0, (port) => start(instance, port, options));
      return running;
    } catch (error) {
      if (!stillRunning.test(String(error)) || performance.now() > untilMs) throw error;
    }
  }
}

/** Lasting files get their name once they are whole, so that an interrupted first start is simply repeated. */
async function create(instance: Instance, { password, errorOf }: SupervisorOptions): Promise<void> {
  const home = instance.isLasting ? `${instance.home}.new` : instance.home;
  if (instance.isLasting) {
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
    mkdirSync(home, { mode: 0o700 });
  }
  const { hasSucceeded, log } = await createData({ ...instance, home }, password);
  if (!hasSucceeded) throw errorOf('initdb', log);
  if (instance.isLasting) renameSync(home, instance.home);
}

function start(
  instance: Instance,
  port: number,
  { password, settings, errorOf }: SupervisorOptions,
): Promise<RunningPostgres> {
  const url = `postgres://postgres:${password}@127.0.0.1:${port}/postgres`;
  return new Promise((ready, fail) => {
    const ended = serve(instance, { port, settings, onReady: () => ready({ port, url, ended }) });
    void ended.then((log) => fail(errorOf('postgres', log)));
  });
}
