/** Finds the Postgres that is installed on this machine. The files of this folder know nothing of test beds, so that other tools can use them. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';

/** The packages that stay off the PATH have a folder for each version. Each entry has their parent, their name, and the programs' subfolder. */
const homes: readonly (readonly [string, RegExp, string])[] = [
  ['usr/lib/postgresql', /^\d+$/, 'bin'], // Debian
  ['opt/homebrew/opt', /^postgresql@\d+$/, 'bin'],
  ['usr/local/opt', /^postgresql@\d+$/, 'bin'],
  ['Applications/Postgres.app/Contents/Versions', /^\d+$/, 'bin'],
  ['usr', /^pgsql-\d+$/, 'bin'], // postgresql.org's packages for Fedora and Red Hat
  ['usr/lib', /^postgresql\d+$/, 'bin'], // SUSE
  ['usr/libexec', /^postgresql\d+$/, ''], // Alpine
  ['Program Files/PostgreSQL', /^\d+$/, 'bin'],
];

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

/** The folders of installed packages, with each kind's newest version first. */
export function* packageFolders(root = '/'): Generator<string> {
  for (const [home, pattern, subfolder] of homes) {
    const versions = namesIn(join(root, home)).filter((name) => pattern.test(name));
    for (const name of versions.sort((a, b) => b.localeCompare(a, 'en', { numeric: true })))
      yield join(root, home, name, subfolder);
  }
}

function* usualFolders(): Generator<string> {
  yield* process.env.PATH?.split(delimiter) ?? [];
  yield spawnSync('pg_config', ['--bindir'], { encoding: 'utf8' }).stdout?.trim() ?? '';
  yield* packageFolders();
}

/** Returns the first folder that has a server. A package of client programs may have `pg_config` and even `initdb`, but no server. */
export function findPrograms(folders: Iterable<string> = usualFolders()): string | null {
  const names = ['initdb', 'postgres'].map((name) => (process.platform === 'win32' ? `${name}.exe` : name));
  for (const folder of folders)
    if (folder !== '' && names.every((name) => existsSync(join(folder, name)))) return resolve(folder);
  return null;
}

const dnf = 'sudo dnf install postgresql-server postgresql-contrib';

/** The keys are Node's platforms, and the IDs of `/etc/os-release`. Each command includes the usual extensions. */
const installCommands = new Map([
  ['darwin', 'brew install postgresql@18'],
  ['win32', 'winget install PostgreSQL.PostgreSQL.17'],
  ['debian', 'sudo apt install postgresql'],
  ['ubuntu', 'sudo apt install postgresql'],
  ['fedora', dnf],
  ['rhel', dnf],
  ['amzn', 'sudo dnf install postgresql15-server postgresql15-contrib'],
  ['suse', 'sudo zypper install postgresql-server postgresql-contrib'],
  ['alpine', 'apk add postgresql postgresql-contrib'],
  ['arch', 'sudo pacman -S postgresql'],
]);

function readOsRelease(): string {
  try {
    return readFileSync('/etc/os-release', 'utf8');
  } catch {
    return '';
  }
}

/** Returns the command that installs a server on this system, or `null` if the system is unknown. */
export function installCommand(platform: string = process.platform, osRelease = readOsRelease()): string | null {
  const idsOf = (key: string): string[] =>
    new RegExp(`^${key}=(.*)`, 'm').exec(osRelease)?.[1]?.match(/[\w.-]+/g) ?? [];
  return [platform, ...idsOf('ID'), ...idsOf('ID_LIKE')].flatMap((id) => installCommands.get(id) ?? [])[0] ?? null;
}
