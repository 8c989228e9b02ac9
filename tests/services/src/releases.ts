import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../../..');

/** The commits of the releases whose stored data must open, oldest first. To record a release, append its commit. */
export const releases: readonly string[] = [
  'b19a2fe1', // 0.2.2
  '8577f06d', // 0.3.0
  '4fa77225', // 0.4.0
  'b5440984', // 0.5.0
  'aa18da1b', // 0.6.0
  '4261953c', // 0.7.0
  '6ba33bef', // 0.8.0
  '2bdfef96', // 0.9.0
  'b9e14478', // 0.10.0
  'c5c4741e', // 0.11.0
  '3a2cdc08', // 0.12.0
  '4f503f5e', // 0.13.0
];
/** The only release whose processes may run beside today's. */
export const lastRelease: string = releases.at(-1)!;

export interface Release {
  /** The folder that has the release's `packages`. A file in it imports those by their names. */
  readonly tree: string;
  remove(): void;
}

/** The clone lacks a release's commit. */
export class MissingReleaseError extends Error {
  readonly code = 'MISSING_RELEASE';

  constructor(commit: string) {
    super(
      `The checks and tests take release ${commit} from git, and this clone lacks that commit. ` +
        'In a shallow clone, run "git fetch --unshallow". In GitHub Actions, check out with "fetch-depth: 0".',
    );
  }
}

/** Writes a commit's `paths`, or all its files if there are none, into an emptied folder. */
export function checkOut(commit: string, folder: string, paths: readonly string[] = [], repository = root): void {
  const found = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: repository });
  if (found.error !== undefined) throw found.error;
  if (found.status !== 0) throw new MissingReleaseError(commit);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const archive = execFileSync('git', ['archive', commit, ...paths], { cwd: repository, maxBuffer: 2 ** 28 });
  execFileSync('tar', ['-xf', '-'], { cwd: folder, input: archive });
}

/** Takes a release's packages from git. Their other dependencies are this checkout's. */
export function checkOutRelease(commit: string): Release {
  // vitest.config.ts recognises a release's files by this prefix, so no other folder may have it.
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-earlier-release-'));
  const tree = join(folder, commit);
  checkOut(commit, tree, ['packages', 'tsconfig.base.json']);
  mkdirSync(join(tree, 'node_modules/@sendonce'), { recursive: true });
  // Copies of one version share code in a process, and this checkout has the last release's version number until the next release.
  const versionFile = join(tree, 'packages/postgres/src/version.ts');
  if (existsSync(versionFile)) writeFileSync(versionFile, `export const packageVersion = '${commit}';\n`);
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'));
  for (const name of readdirSync(join(tree, 'packages')))
    symlinkSync(join(tree, 'packages', name), join(tree, 'node_modules/@sendonce', name));
  return { tree, remove: () => rmSync(folder, { recursive: true }) };
}
