/**
 * A release's own programs must type-check against today's build. They are the manual's listings, the example projects and the demo.
 *
 * The release is checked out without links to its published packages, so their names lead to this checkout. Its settings lose the condition
 * that selects sources, so those names lead to the built declarations, as they do for a user.
 */
import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { checkOut } from '@sendonce/test-services/releases';
import { withWorkspaceImports } from '../docs/examples.ts';
import { listWorkspaces, repositoryRoot } from '../workspaces.ts';

/** For each release, the changes that the next one's `Upgrade` steps ask of its programs. */
const upgradeSteps: Readonly<Record<string, readonly (readonly [file: string, from: string, to: string])[]>> = {};

/** Returns the compiler's errors, with paths in the release. */
export function errorsInProgramsOf(commit: string): string[] {
  const root = join(repositoryRoot, '.cache/api', `${commit}-programs`);
  checkOut(commit, root);
  linkPrivatePackages(root);
  const rewrite = (file: string, change: (text: string) => string): void =>
    writeFileSync(join(root, file), change(readFileSync(join(root, file), 'utf8')));
  const failureOf = (command: string, ...args: string[]): string[] => {
    const { status, stdout, stderr, error } = spawnSync(command, args, { cwd: root, encoding: 'utf8' });
    return status === 0 ? [] : [error?.message ?? `${stdout}${stderr}`.trim()];
  };

  for (const [file, from, to] of upgradeSteps[commit] ?? []) rewrite(file, (text) => text.replaceAll(from, to));
  rewrite('tsconfig.base.json', (text) => JSON.stringify(withoutConditions(JSON.parse(text))));
  // Only the release's own script knows the settings that each of its listings needs. It compares them with the examples, so it runs first.
  const inListings = failureOf(process.execPath, 'scripts/docs/main.ts');
  for (const file of globSync('examples/*/src/**/*.ts', { cwd: root })) rewrite(file, withWorkspaceImports);
  const projects = globSync(['examples/*/tsconfig.json', 'apps/payments-demo/tsconfig.json'], { cwd: root });
  // The demo's tests may use what users cannot.
  rewrite('apps/payments-demo/tsconfig.json', (text) =>
    JSON.stringify({ ...JSON.parse(text), include: ['src'], exclude: ['**/*.test.ts', '**/*.testkit.ts'] }),
  );
  return [...inListings, ...projects.flatMap((project) => failureOf('tsc', '-p', project, '--pretty', 'false'))];
}

/** Makes a release's files import its own private packages. Every other name leads to this checkout's package. */
function linkPrivatePackages(root: string): void {
  for (const { folder, manifest } of listWorkspaces(root)) {
    if (manifest.private !== true) continue;
    const link = join(root, 'node_modules', manifest.name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(root, folder), link, 'junction');
  }
}

function withoutConditions(settings: { compilerOptions: object }): object {
  return { ...settings, compilerOptions: { ...settings.compilerOptions, customConditions: [] } };
}
