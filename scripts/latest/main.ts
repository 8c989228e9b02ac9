/**
 * Tries sendonce with what npm installs today, which the lock file hides from all other tests. For each entry of "Supported versions", a new
 * project gets the tarball and the library's latest release, and runs a handler that writes, publishes and fails once. The command fails if
 * that has not exactly one effect, or if the release is of a major version that the manual lacks. Arguments select entries by name.
 */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { cpSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startPostgres, startRedis } from '@sendonce/test-services/databases';
import pg from 'pg';
import { cleanEnvironment, run } from '../release/run-program.ts';
import { readManifest, repositoryRoot } from '../workspaces.ts';
import { type Library, libraries, nodePackage } from './libraries.ts';
import { isNewMajor, manualPage, newestTested } from './supported-versions.ts';

/** A program that hangs must not keep the other libraries from being tried. */
const programTimeoutMs = 300_000;
/** These turn off Prisma's telemetry and update checks. */
const withoutTelemetry = { DO_NOT_TRACK: '1', PRISMA_DISABLE_TELEMETRY: '1', CHECKPOINT_DISABLE: '1' };

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(libraries);
const unknown = names.filter((name) => !Object.hasOwn(libraries, name));
if (unknown.length > 0) {
  console.error(`Unknown: ${unknown.join(', ')}. Choose from: ${Object.keys(libraries).join(', ')}.`);
  process.exit(2);
}
const tested = newestTested(readFileSync(join(repositoryRoot, manualPage), 'utf8'));
const tarball = join(repositoryRoot, `tarballs/sendonce-${readManifest('.').version}.tgz`);
const [postgres, redis] = await Promise.all([startPostgres({ own: true }), startRedis({ own: true })]);
const admin = new pg.Pool({ connectionString: postgres.url });
try {
  for (const name of names) await tryLibrary(name, libraries[name]!);
} finally {
  await admin.end();
  await Promise.all([postgres.close(), redis.close()]);
}

async function tryLibrary(name: string, library: Library): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'sendonce-latest-'));
  let label = name;
  try {
    await install(library, folder.path);
    const { version } = readManifest(join(folder.path, 'node_modules', library.package));
    label = `${name} (${library.package} ${version})`;
    compareWithManual(name, library.package, version);
    if (library.watched !== undefined) {
      const latest = await run('npm', ['view', library.watched, 'version', '--loglevel=error'], folder.path);
      compareWithManual(name, library.watched, latest.trim());
    }
    await runProgram(library, folder.path);
    console.log(`ok ${label}`);
  } catch (error) {
    fail(`FAILED ${label}: ${(error as Error).message}`);
  }
}

function compareWithManual(name: string, packageName: string, version: string): void {
  const newest = tested.get(name)!;
  if (isNewMajor(version, newest))
    fail(`NEW MAJOR ${packageName} ${version}: for ${name}, ${manualPage} ends at ${newest}.`);
}

async function install(library: Library, project: string): Promise<void> {
  writeFileSync(join(project, 'package.json'), '{ "private": true, "type": "module" }');
  cpSync(join(import.meta.dirname, 'programs'), project, { recursive: true });
  const latest = [...new Set([library.package, 'pg'])].map((name) => `${name}@latest`);
  await run(
    'npm',
    ['install', '--ignore-scripts', '--no-audit', tarball, ...latest, ...(library.others ?? [])],
    project,
    withoutTelemetry,
  );
}

async function runProgram(library: Library, project: string): Promise<void> {
  const database = `latest_${randomUUID().slice(0, 8)}`;
  await admin.query(`CREATE DATABASE ${database}`);
  const DATABASE_URL = Object.assign(new URL(postgres.url), { pathname: database }).href;
  const env = { ...cleanEnvironment(), ...withoutTelemetry, DATABASE_URL, REDIS_URL: redis.url };
  const node =
    library.package === nodePackage ? join(project, 'node_modules', nodePackage, 'bin/node') : process.execPath;
  await promisify(execFile)(node, [library.program], {
    cwd: project,
    env,
    timeout: programTimeoutMs,
    killSignal: 'SIGKILL',
  });
}

function fail(line: string): void {
  console.error(line);
  process.exitCode = 1;
}
