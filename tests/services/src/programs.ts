import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { delimiter, dirname, join } from 'node:path';
import { cacheFolder } from './repository.ts';

/** Something that is started and that npm does not install. */
export interface Program {
  /** The executable, under each name that it goes by. */
  readonly names: readonly string[];
  /** What can't run without it. */
  readonly usedFor: string;
  /** Debian's package; where releases differ, the first that the system offers. */
  readonly debian: readonly string[];
  /** Installs it where the system offers no package that will do. */
  readonly otherwise?: () => void;
  readonly homebrew: string;
  /** Where it may be beside the folders of PATH. */
  readonly folders?: () => readonly string[];
  /** Whether the one found at a path will do: it may be too old. */
  readonly suits?: (file: string) => boolean;
  /** What else will do, as an advice. */
  readonly instead?: string;
  /** The variable that names a running server, for the tests that do not configure or stop theirs. */
  readonly variable?: string;
  /** A Docker engine can take its place. */
  readonly docker?: true;
  /** Whoever needs it unpacks Debian's package and installs nothing: an installed one would start as a service. */
  readonly unpacked?: true;
  /** Only the long tests and the benchmarks start it, so `npm test` does without. */
  readonly long?: true;
  /** Tests run it on Windows too. They control the others through `sh` and signals, so those count as missing there, even if installed. */
  readonly windows?: true;
}

/** How Chromium is started: without a window, and without talking to anyone but the page. */
export const chromiumArguments = [
  '--headless',
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

const oldestJava = 25;
const onWindows = (): boolean => process.platform === 'win32';

/** What the tests, the demo and the benchmarks start. */
export const programs = {
  java: {
    names: ['java'],
    usedFor: `Kafka and Zipkin (Java ${oldestJava} or newer)`,
    debian: [`openjdk-${oldestJava}-jre-headless`],
    homebrew: 'openjdk',
    suits: (file) => javaVersion(file) >= oldestJava,
    instead: `install Temurin ${oldestJava} from adoptium.net in place of the openjdk package, which Debian 12 lacks`,
    variable: 'KAFKA_BROKERS',
    docker: true,
  },
  maven: {
    names: ['mvn'],
    usedFor: 'fetching Kafka and Zipkin',
    debian: ['maven'],
    homebrew: 'maven',
    docker: true,
  },
  postgres: {
    names: ['postgres'],
    usedFor: 'the deduplicator’s Postgres store, and the demo on real services',
    debian: ['postgresql'],
    homebrew: 'postgresql',
    folders: postgresFolders,
    variable: 'POSTGRES_URL',
    docker: true,
  },
  pgbouncer: {
    names: ['pgbouncer'],
    usedFor: 'the Postgres store behind a pool of connections',
    debian: ['pgbouncer'],
    homebrew: 'pgbouncer',
    variable: 'PGBOUNCER_URL',
  },
  pgpool: {
    names: ['pgpool'],
    usedFor: 'transactions behind Pgpool-II',
    debian: ['pgpool2'],
    homebrew: 'pgpool-ii',
    long: true,
  },
  mariadb: {
    names: ['mariadbd'],
    usedFor: 'the manual’s store for another database',
    debian: ['mariadb-server-core'],
    homebrew: 'mariadb',
    long: true,
  },
  redis: {
    names: ['redis-server'],
    usedFor: 'the deduplicator’s Redis store, and the demo on real services',
    debian: ['redis-server'],
    homebrew: 'redis',
    variable: 'REDIS_URL',
  },
  twemproxy: {
    names: ['nutcracker'],
    usedFor: 'the Redis store behind twemproxy',
    debian: ['nutcracker'],
    homebrew: 'nutcracker',
    long: true,
  },
  prometheus: {
    names: ['promtool'],
    usedFor: 'alert rules and metrics',
    debian: ['prometheus'],
    homebrew: 'prometheus',
    folders: () => [join(cacheFolder, 'prometheus', 'usr', 'bin')],
    unpacked: true,
    long: true,
  },
  chromium: {
    names: [
      'chromium',
      'google-chrome',
      'google-chrome-stable',
      'chromium-browser',
      'chrome',
      'Google Chrome',
      'Chromium',
    ],
    usedFor: 'the demo’s page',
    debian: ['chromium'],
    otherwise: installPlaywrightsChromium,
    homebrew: '--cask google-chrome',
    folders: () => [
      '/Applications/Google Chrome.app/Contents/MacOS',
      '/Applications/Chromium.app/Contents/MacOS',
      ...playwrightsFolders(),
    ],
    // Ubuntu's `chromium-browser` only says that a snap is missing.
    suits: (file) => spawnSync(file, ['--version'], { stdio: 'ignore' }).status === 0,
    instead: 'install Google Chrome (Ubuntu has Chromium as a snap only, which containers can’t install)',
    long: true,
  },
  go: {
    names: ['go'],
    usedFor: 'franz-go, the client in Go that others are compared with',
    debian: ['golang-go'],
    homebrew: 'go',
    folders: () => ['/usr/local/go/bin'],
    long: true,
  },
  python: {
    names: ['python3'],
    usedFor: 'librdkafka’s client for Python (with pip)',
    debian: ['python3-pip'],
    homebrew: 'python',
    suits: (file) => spawnSync(file, ['-m', 'pip', '--version'], { stdio: 'ignore' }).status === 0,
    long: true,
  },
  openssl: {
    names: ['openssl'],
    usedFor: 'certificates of brokers with TLS',
    debian: ['openssl'],
    homebrew: 'openssl',
    windows: true,
  },
} as const satisfies Readonly<Record<string, Program>>;

/** The path of a program that is there and will do. */
export function findProgram({ names, folders, windows, suits = () => true }: Program): string | null {
  if (onWindows() && !windows) return null;
  const extension = onWindows() ? '.exe' : '';
  const places = [...(folders?.() ?? []), ...(process.env.PATH ?? '').split(delimiter), '/usr/sbin', '/usr/local/sbin'];
  const files = names.flatMap((name) => places.map((folder) => join(folder, name + extension)));
  return files.find((file) => isExecutable(file) && suits(file)) ?? null;
}

/** The path of a program, installed first where that may be done without asking. Throws, saying how to get it, when it is not to be had. */
export function provideProgram(program: Program): string {
  providePrograms([program]);
  return findProgram(program)!;
}

/** As `provideProgram`, for several that only help together. */
export function providePrograms(wanted: readonly Program[]): void {
  const missing = () => wanted.filter((program) => findProgram(program) === null);
  if (missing().length > 0 && mayInstall()) installPrograms(missing());
  const still = missing();
  if (still.length > 0) throw new Error([...still.map(whatIsMissing), howToGet(still)].join('\n'));
}

/** Those that neither this machine nor its Docker engine has, nor whoever needs them fetches. */
export function missingPrograms(withLong = false): readonly Program[] {
  const all: readonly Program[] = Object.values(programs);
  const missing = all
    .filter(({ long }) => withLong || !long)
    .filter((program) => findProgram(program) === null && !(program.unpacked && hasApt()));
  return missing.some(({ docker }) => docker) && dockerIsAvailable()
    ? missing.filter(({ docker }) => !docker)
    : missing;
}

/** As root on Debian or Ubuntu: a container, or a machine that is there for this. */
export function mayInstall(): boolean {
  return process.getuid?.() === 0 && hasApt();
}

/** Installs Debian's packages, or what takes their place. What can't be installed is still missing afterwards. */
export function installPrograms(missing: readonly Program[]): void {
  apt('update');
  const packages = missing.flatMap(({ debian }) => debian.find((name) => apt('install', '--simulate', name)) ?? []);
  if (packages.length > 0 && !apt('install', '--no-install-recommends', ...packages))
    for (const name of packages) apt('install', '--no-install-recommends', name);
  for (const program of missing) if (findProgram(program) === null) program.otherwise?.();
}

export function whatIsMissing({ names, usedFor, windows }: Program): string {
  return `${names[0]} is ${onWindows() && !windows ? 'not started on Windows' : 'missing'}: needed for ${usedFor}`;
}

/** One line for each way to get them. */
export function howToGet(missing: readonly Program[]): string {
  const debian = missing.map((program) => program.debian[0]);
  const homebrew = missing.map((program) => program.homebrew);
  const instead = missing.flatMap((program) => program.instead ?? []);
  const unset = missing.flatMap(({ variable }) => (variable === undefined || process.env[variable] ? [] : variable));
  const aptGet = `sudo apt-get install ${debian.join(' ')}`;
  const ways = [
    `Debian, Ubuntu: ${aptGet}`,
    `macOS: ${homebrew.map((name) => `brew install ${name}`).join(' && ')}`,
    ...(missing.every(({ docker }) => docker) ? ['or start Docker'] : []),
    ...instead.map((advice) => `or ${advice}`),
  ];
  return [
    ...(onWindows() ? [`Windows: work in WSL, after ${aptGet}`] : ways),
    ...(unset.length > 0 ? [`Some tests can use a running server instead: set ${unset.join(', ')}`] : []),
  ].join('\n');
}

export function dockerIsAvailable(): boolean {
  return !onWindows() && spawnSync('docker', ['info'], { stdio: 'ignore', timeout: 10_000 }).status === 0;
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

function hasApt(): boolean {
  return findProgram({ names: ['apt-get'], usedFor: '', debian: [], homebrew: '' }) !== null;
}

/** Waits for others that install at the same time. Returns whether it succeeded. */
function apt(...args: string[]): boolean {
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  return spawnSync('apt-get', ['-y', '-o', 'DPkg::Lock::Timeout=300', ...args], { env, stdio: 'ignore' }).status === 0;
}

const playwrightsFolder = join(cacheFolder, 'playwright');

/** From Playwright's servers, with the libraries that it needs. */
function installPlaywrightsChromium(): void {
  const cli = join(dirname(createRequire(import.meta.url).resolve('playwright-core/package.json')), 'cli.js');
  const env = { ...process.env, PLAYWRIGHT_BROWSERS_PATH: playwrightsFolder };
  spawnSync(process.execPath, [cli, 'install', '--with-deps', '--no-shell', 'chromium'], { env, stdio: 'ignore' });
}

function playwrightsFolders(): string[] {
  const versions = existsSync(playwrightsFolder) ? readdirSync(playwrightsFolder) : [];
  return versions.flatMap((version) =>
    ['chrome-linux64', 'chrome-linux'].map((platform) => join(playwrightsFolder, version, platform)),
  );
}

/** Debian keeps the server's programs out of PATH, one folder for each version; the newest comes first. */
function postgresFolders(): string[] {
  const root = '/usr/lib/postgresql';
  const versions = existsSync(root) ? readdirSync(root).map(Number).filter(Number.isFinite) : [];
  return versions.sort((a, b) => b - a).map((version) => join(root, String(version), 'bin'));
}

/** 0 where it does not run: macOS has a `java` that only says where to get one. */
function javaVersion(file: string): number {
  const { status, stderr } = spawnSync(file, ['-version'], { encoding: 'utf8' });
  return status === 0 ? Number(/version "(\d+)/.exec(stderr)?.[1] ?? 0) : 0;
}
