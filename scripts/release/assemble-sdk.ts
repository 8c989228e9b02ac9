import { cpSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, posix } from 'node:path';
import { entryPointsOf, publishedWorkspaces, readManifest, repositoryRoot, type Workspace } from '../workspaces.ts';

// The package `sendonce` is the repository's root, so that it also installs from git. This puts the built packages into its `dist`:
// `@sendonce/x` is imported as `sendonce/x`, and the client also as `sendonce`.
const sdk = join(repositoryRoot, 'dist');
const ownSpecifier = /(?<=\b(?:from |import\(|require\()['"])@sendonce\//g;

function write(file: string, text: string): void {
  mkdirSync(dirname(join(sdk, file)), { recursive: true });
  writeFileSync(join(sdk, file), text);
}

function copyFiles({ folder, manifest: { files = [] } }: Workspace): void {
  const cwd = join(repositoryRoot, folder);
  const exclude = files.filter((pattern) => pattern.startsWith('!')).map((pattern) => pattern.slice(1));
  const patterns = files.filter((pattern) => !pattern.startsWith('!')).flatMap((each) => [each, `${each}/**`]);
  for (const entry of globSync(patterns, { cwd, exclude, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const from = join(entry.parentPath, entry.name);
    const to = join(sdk, folder, from.slice(cwd.length));
    cpSync(from, to);
    if (/\.c?[jt]s$/.test(to)) writeFileSync(to, readFileSync(to, 'utf8').replace(ownSpecifier, 'sendonce/'));
  }
}

/** The files that the root's `exports` pattern leads to. */
function writeEntryPoints({ folder, manifest }: Workspace, prefix: string): void {
  for (const { subpath, esm, commonjs } of entryPointsOf(manifest)) {
    const name = posix.join(prefix, subpath);
    const path = (file: string): string => `./${posix.relative(posix.dirname(name), posix.join(folder, file))}`;
    for (const extension of ['js', 'd.ts']) write(`${name}.${extension}`, `export * from '${path(esm)}';\n`);
    write(`${name}.d.cts`, `export * from '${path(commonjs)}';\n`);
    write(`${name}.cjs`, `module.exports = require('${path(commonjs)}');\n`);
  }
}

const moved = (value: object | undefined, from: string, to: string): object =>
  JSON.parse(JSON.stringify(value ?? {}).replaceAll(`:"${from}`, `:"${to}`)) as object;

rmSync(sdk, { recursive: true, force: true });
// The kafkajs replacement works only under the name `kafkajs`.
const workspaces = publishedWorkspaces().filter(({ manifest }) => manifest.name !== '@sendonce/kafkajs');
for (const workspace of workspaces) {
  copyFiles(workspace);
  writeEntryPoints(workspace, basename(workspace.folder));
  if (workspace.manifest.name === '@sendonce/client') writeEntryPoints(workspace, 'index');
}
// The packages find each other by self-reference, whatever name the root was installed under.
const exports = moved({ './*': readManifest(repositoryRoot).exports?.['./*'] }, './dist/', './');
const imports = workspaces.map(({ folder, manifest }) => moved(manifest.imports, './', `./${folder}/`));
write(
  'package.json',
  JSON.stringify({ name: 'sendonce', type: 'module', exports, imports: Object.assign({}, ...imports) }),
);
