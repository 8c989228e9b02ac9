/** Creates and runs a Postgres server in a folder. Its caller decides where that folder is, and how long the server and its data last. */
import { spawn } from 'node:child_process';
import { chownSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Instance {
  /** The folder that has `initdb` and `postgres`. */
  readonly programs: string;
  /** The folder whose subfolder `data` holds the server's files. Unless the data is lasting, the caller creates it. */
  readonly home: string;
  /** Ends whichever program is running. A server waits for no connection. */
  readonly stop: AbortSignal;
  /** Whether the data is used again. A server then shuts down with a checkpoint, which spares the next start a recovery. */
  readonly isLasting?: boolean;
}

interface Outcome {
  readonly hasSucceeded: boolean;
  /** The end of what the program has printed. */
  readonly log: string;
}

/** Postgres refuses to run as root. */
const nobody = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : undefined;
/** Postgres itself kills its processes five seconds after an immediate shutdown has begun. */
const killAfterMs = 10_000;
const maxLogLength = 10_000;

/** Resolves when the program has ended. */
function run(
  instance: Instance,
  name: string,
  flags: readonly string[],
  onLog = (_: string): void => {},
): Promise<Outcome> {
  const { programs, home, stop } = instance;
  if (stop.aborted) return Promise.resolve({ hasSucceeded: false, log: '' });
  const options = { cwd: home, env: { ...process.env, LC_ALL: 'C' }, windowsHide: true, ...nobody };
  const child = spawn(join(programs, name), flags, { ...options, stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  child.on('error', (error) => (log += error));
  child.stderr.on('data', (text) => {
    onLog(log + text);
    log = (log + text).slice(-maxLogLength);
  });
  const end = (): void => {
    // A process that the program has started may keep the pipe open.
    child.stderr.destroy();
    child.kill(instance.isLasting ? 'SIGINT' : 'SIGQUIT');
    setTimeout(() => child.kill('SIGKILL'), killAfterMs).unref();
  };
  stop.addEventListener('abort', end);
  return new Promise((resolve) =>
    child.on('close', (status) => {
      stop.removeEventListener('abort', end);
      resolve({ hasSucceeded: status === 0, log });
    }),
  );
}

/** ICU sorts and folds case as most production databases do, whatever locales this machine has. It needs Postgres 15. */
const icu = ['--locale-provider=icu', '--icu-locale=en-US'];
/** Text search and pg_trgm take their idea of a letter from LC_CTYPE, even with ICU. */
const letters = ['C.UTF-8', 'en_US.UTF-8'].map((locale) => [`--lc-ctype=${locale}`]);
/** The best comes first. `initdb` leaves nothing behind when it refuses an option or a locale. */
const locales = [...letters.map((each) => [...icu, ...each]), icu, ...letters, []];

/** Creates the server's files, with the superuser `postgres`. */
export async function createData(instance: Instance, password: string): Promise<Outcome> {
  const passwordFile = join(instance.home, 'password');
  writeFileSync(passwordFile, password, { mode: 0o600 });
  if (nobody) for (const path of [instance.home, passwordFile]) chownSync(path, nobody.uid, nobody.gid);
  const flags = '-D data -U postgres -A scram-sha-256 --pwfile=password -E UTF8 --locale=C --no-sync'.split(' ');
  let outcome: Outcome = { hasSucceeded: false, log: '' };
  for (const locale of locales) {
    outcome = await run(instance, 'initdb', [...flags, ...locale]);
    if (outcome.hasSucceeded || instance.stop.aborted) break;
  }
  rmSync(passwordFile);
  if (outcome.hasSucceeded || !nobody) return outcome;
  const hint = `This process runs as root, so Postgres runs as the user nobody, who must be able to reach ${instance.programs} and ${instance.home}.`;
  return { hasSucceeded: false, log: `${outcome.log}\n${hint}` };
}

/** The log says when the server is ready, and why it has failed. The packages of Fedora, Red Hat and FreeBSD send it elsewhere by default. */
const logging = ['logging_collector=off', 'log_destination=stderr', 'log_min_messages=warning', 'lc_messages=C'];

interface Serving {
  readonly port: number;
  /** Each has the form `name=value`, and outranks `postgresql.conf`. */
  readonly settings: readonly string[];
  onReady(): void;
}

/** Runs the server on loopback, and resolves with the end of its log when it has ended. */
export async function serve(instance: Instance, { port, settings, onReady }: Serving): Promise<string> {
  const flags = ['-D', 'data', '-h', '127.0.0.1', '-p', `${port}`, '-k', ''];
  for (const setting of [...logging, ...settings]) flags.push('-c', setting);
  let wasReady = false;
  const { log } = await run(instance, 'postgres', flags, (text) => {
    if (wasReady || !text.includes('ready to accept connections')) return;
    wasReady = true;
    onReady();
  });
  return log;
}
