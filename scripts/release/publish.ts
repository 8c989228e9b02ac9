/**
 * `npm run release -- https://HOST/OWNER/NAME [--dry-run]` publishes `sendonce` and every separate package from a terminal, to the registry
 * that npm is configured with. The first release needs it, because npm trusts a workflow only with a package that already exists.
 *
 * A published version cannot be replaced, so everything is checked and packed before the first upload. A repeated run uploads what is missing.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { setImmediate } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { readChangesets } from '@changesets/read';
import { type Manifest, publishedWorkspaces, readManifest, repositoryRoot } from '../workspaces.ts';
import { prepareForPublication, repositoryOf } from './for-publication.ts';
import { tarballOf } from './install-commands.ts';

const interruption = new AbortController();
const captured = { cwd: repositoryRoot, encoding: 'utf8' } as const;
const git = (...args: string[]): string => execFileSync('git', args, captured).trim();

/** npm gets the terminal, on which it asks for the second factor. */
function npm(...args: string[]): void {
  execFileSync('npm', args, { cwd: repositoryRoot, stdio: 'inherit' });
}

async function assertReleasable(): Promise<void> {
  const changes = git('status', '--porcelain');
  if (changes !== '') throw new Error(`A release must equal a commit. Commit or discard these changes:\n${changes}`);
  if ((await readChangesets(repositoryRoot)).length > 0)
    throw new Error('Some changesets are in no version yet. Run npm run version-packages, and commit the result.');
}

function assertLoggedIn(): void {
  const { status, stderr } = spawnSync('npm', ['whoami'], captured);
  if (status !== 0) throw new Error(`The registry did not confirm who you are. Run npm login.\n${stderr}`);
}

function isPublished({ name, version }: Manifest, repository: string): boolean {
  const { status, stdout, stderr } = spawnSync('npm', ['view', `${name}@${version}`, 'repository.url'], captured);
  if (status !== 0) {
    if (stderr.includes('E404')) return false;
    throw new Error(`Could not find out whether ${name}@${version} is published.\n${stderr}`);
  }
  if (stdout.trim() === `git+${repository}.git`) return true;
  throw new Error(
    `${name}@${version} was published from another repository (${stdout.trim() || 'unnamed'}). Check the address, and that the package is yours.`,
  );
}

/** Packs the manifests and pages as npm is to show them, and then restores them. */
function pack(repository: string): void {
  prepareForPublication(repository);
  const edited = git('diff', '--name-only').split('\n');
  try {
    npm('run', 'tarballs');
  } finally {
    git('restore', '--', ...edited);
  }
}

/** Node delivers a signal only in the event loop's poll phase, which always runs between two immediates. */
async function assertNotInterrupted(): Promise<void> {
  await setImmediate();
  await setImmediate();
  interruption.signal.throwIfAborted();
}

async function release(): Promise<void> {
  const { values, positionals } = parseArgs({ allowPositionals: true, options: { 'dry-run': { type: 'boolean' } } });
  const repository = repositoryOf(positionals[0]);
  await assertReleasable();
  if (!values['dry-run']) assertLoggedIn();

  // sendonce goes first. No organisation reserves its name, so npm is likeliest to refuse that one.
  const all = [readManifest('.'), ...publishedWorkspaces().map(({ manifest }) => manifest)];
  const missing = all.filter((manifest) => !isPublished(manifest, repository));
  console.log(`${missing.length} of ${all.length} packages are not published yet.`);
  if (missing.length > 0) pack(repository);
  for (const tarball of missing.map((manifest) => `./tarballs/${tarballOf(manifest)}`)) {
    await assertNotInterrupted();
    if (values['dry-run']) console.log(`Would publish ${tarball}`);
    else npm('publish', tarball, '--access', 'public');
  }
}

// This process outlives a signal, to restore the files. It then stops before the next upload, even if the signal has ended no npm.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => interruption.abort(new Error(`Stopped by ${signal}. Run the command again to continue.`)));
await release().catch((error: Error) => {
  console.error(error.message);
  process.exitCode = 1;
});
