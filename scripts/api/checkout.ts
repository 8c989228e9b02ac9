import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { repositoryRoot, type Workspace } from '../workspaces.ts';

/** The clone lacks a release's commit. */
export class MissingReleaseError extends Error {
  readonly code = 'MISSING_RELEASE';

  constructor(commit: string) {
    super(
      `The API check takes release ${commit} from git, and this clone lacks that commit. ` +
        'In a shallow clone, run "git fetch --unshallow". In GitHub Actions, check out with "fetch-depth: 0".',
    );
  }
}

/** Writes a commit's files into an emptied folder. Inside the repository, they find this checkout's libraries. */
export function checkOut(commit: string, folder: string, repository: string = repositoryRoot): void {
  const found = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: repository });
  if (found.error !== undefined) throw found.error;
  if (found.status !== 0) throw new MissingReleaseError(commit);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const archive = execFileSync('git', ['archive', commit], { cwd: repository, maxBuffer: 2 ** 28 });
  execFileSync('tar', ['-xf', '-'], { cwd: folder, input: archive });
}

/** Makes a release's files import these packages of their own. Every other name leads to this checkout's package. */
export function linkPackages(folder: string, workspaces: readonly Workspace[]): void {
  for (const workspace of workspaces) {
    const link = join(folder, 'node_modules', workspace.manifest.name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(folder, workspace.folder), link, 'junction');
  }
}
