import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../../..');

export interface Release {
  /** The folder that has the release's `packages`. A file in it imports those by their names. */
  readonly tree: string;
  remove(): void;
}

/** Takes a release's packages from git. Their other dependencies are this checkout's. */
export function checkOutRelease(commit: string): Release {
  // vitest.config.ts recognises a release's files by this prefix, so no other folder may have it.
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-earlier-release-'));
  const tree = join(folder, commit);
  mkdirSync(join(tree, 'node_modules/@sendonce'), { recursive: true });
  execFileSync('git', ['archive', '--output', join(folder, 'packages.tar'), commit, 'packages', 'tsconfig.base.json'], {
    cwd: root,
  });
  execFileSync('tar', ['-xf', '../packages.tar'], { cwd: tree });
  // Copies of one version share code in a process, and this checkout has the last release's version number until the next release.
  const versionFile = join(tree, 'packages/postgres/src/version.ts');
  if (existsSync(versionFile)) writeFileSync(versionFile, `export const packageVersion = '${commit}';\n`);
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'));
  for (const name of readdirSync(join(tree, 'packages')))
    symlinkSync(join(tree, 'packages', name), join(tree, 'node_modules/@sendonce', name));
  return { tree, remove: () => rmSync(folder, { recursive: true }) };
}
