import { cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, posix } from 'node:path';
import { assertLoads } from '../bundle-checks.ts';
import { commonjsDeclarations } from '../bundle-commonjs.ts';
import { entryPointsOf, readManifest, repositoryRoot, sdkWorkspaces, type Workspace } from '../workspaces.ts';
import { bundleSdk } from './bundle-sdk.ts';

// The package `sendonce` is the repository's root, so that it also installs from git. This makes its `dist` from the built packages:
// `@sendonce/x` is imported as `sendonce/x`, and the client also as `sendonce`.
const sdk = join(process.argv[2] ?? repositoryRoot, 'dist');
const ownSpecifier = /(?<=\b(?:from |import |import\()['"])@sendonce\//g;
const relativeSpecifier = /(?<=\b(?:from |import |import\()['"])\.[^'"]+/g;

function write(file: string, text: string): void {
  mkdirSync(dirname(join(sdk, file)), { recursive: true });
  writeFileSync(join(sdk, file), text);
}

/** SQL migrations, the dashboard, alert rules and changelogs. */
function copyAssets({ folder, manifest: { files = [] } }: Workspace): void {
  const patterns = files.filter((pattern) => !/^(!|dist$|src$)/.test(pattern));
  for (const file of globSync(patterns, { cwd: join(repositoryRoot, folder) }))
    cpSync(join(repositoryRoot, folder, file), join(sdk, folder, file), { recursive: true });
}

/** Those of a module and of all that they import. They stay separate files, so that a class is one type in every entry point. */
function copyDeclarations(module: string): void {
  const file = module.replace(/\.[jt]s$/, '.d.ts');
  if (existsSync(join(sdk, file))) return;
  const text = readFileSync(join(repositoryRoot, file), 'utf8');
  write(file, text.replace(ownSpecifier, 'sendonce/').replace(/^\/\/# sourceMappingURL.*/m, ''));
  const code = text.replace(/\/\*\*[\s\S]*?\*\//g, '');
  for (const specifier of code.match(relativeSpecifier) ?? []) copyDeclarations(posix.join(file, '..', specifier));
}

const workspaces = sdkWorkspaces();
const entryPoints: Record<string, string> = {};
/** The commands, and each platform's variant of a `#name`. */
const esmOnly: Record<string, string> = {};
const imports: Record<string, Record<string, string>> = {};
for (const { folder, manifest } of workspaces) {
  for (const { subpath, esm } of entryPointsOf(manifest)) {
    for (const prefix of manifest.name === '@sendonce/client' ? ['client', 'index'] : [basename(folder)])
      entryPoints[posix.join(prefix, subpath)] = posix.join(folder, esm);
  }
  for (const file of Object.values(manifest.bin ?? {}))
    esmOnly[posix.join(folder, file.replace(/\.js$/, ''))] = posix.join(folder, file);
  for (const [name, variants] of Object.entries(manifest.imports ?? {})) {
    for (const [condition, target] of Object.entries(variants)) {
      const file = posix.join(folder, target.default!);
      imports[name] = { ...imports[name], [condition]: `./${file}` };
      esmOnly[file.replace(/\.js$/, '')] = file;
    }
  }
}

rmSync(sdk, { recursive: true, force: true });
await bundleSdk(sdk, entryPoints, esmOnly);
for (const workspace of workspaces) copyAssets(workspace);
for (const module of Object.values({ ...entryPoints, ...esmOnly })) copyDeclarations(module);
for (const [name, module] of Object.entries(entryPoints)) {
  const path = `./${posix.relative(posix.dirname(name), module)}`;
  write(`${name}.d.ts`, `export * from '${path}';\n`);
  write(`${name}.d.cts`, commonjsDeclarations(path));
}
// Declarations find each other by self-reference, whatever name the root was installed under.
const targets = JSON.stringify(readManifest(repositoryRoot).exports?.['./*']).replaceAll('./dist/', './');
const exports = { './*': JSON.parse(targets) as object };
write('package.json', JSON.stringify({ name: 'sendonce', type: 'module', exports, imports }));

// A folder outside the repository has no dependencies yet.
if (process.argv[2] === undefined)
  assertLoads(Object.keys(entryPoints).flatMap((name) => [join(sdk, `${name}.js`), join(sdk, `${name}.cjs`)]));
