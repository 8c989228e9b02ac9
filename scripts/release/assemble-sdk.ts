import { cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { assertLoads } from '../bundle-checks.ts';
import { commonjsDeclarations } from '../bundle-commonjs.ts';
import { repositoryRoot, sdkWorkspaces, type Workspace } from '../workspaces.ts';
import { bundleSdk } from './bundle-sdk.ts';
import { builtModules, sdkEntryPoints } from './sdk-entry-points.ts';

// The package `sendonce` is the repository's root, so that it also installs from git. This makes its `dist` from the built packages:
// `@sendonce/x` is imported as `sendonce/x` if the root manifest exports it, and the client as `sendonce`.
const sdk = join(process.argv[2] ?? repositoryRoot, 'dist');
/** Matches docstrings too, so that the imports of their examples are passed over. */
const docstringOrSpecifier = /\/\*\*[\s\S]*?\*\/|(?<=\b(?:from |import |import\()['"])(\.|@sendonce\/)[^'"]+/g;
const modules = builtModules();
const nameByOriginal = new Map(sdkEntryPoints().map(({ name, original }) => [original, name]));
const pathBetween = (file: string, target: string): string =>
  `./${posix.relative(posix.dirname(file), target)}`.replace('./../', '../');

function write(file: string, text: string): void {
  mkdirSync(dirname(join(sdk, file)), { recursive: true });
  writeFileSync(join(sdk, file), text);
}

/** SQL migrations, the dashboard and alert rules. */
function copyAssets({ folder, manifest: { files = [] } }: Workspace): void {
  const patterns = files.filter((pattern) => !/^(!|dist$|src$)/.test(pattern));
  for (const file of globSync(patterns, { cwd: join(repositoryRoot, folder) }))
    cpSync(join(repositoryRoot, folder, file), join(sdk, folder, file), { recursive: true });
}

/** Those of a module and of all that they import. They stay separate files, so that a class is one type in every entry point. */
function copyDeclarations(module: string): void {
  const file = module.replace(/\.[jt]s$/, '.d.ts');
  if (existsSync(join(sdk, file))) return;
  const imported: string[] = [];
  const text = readFileSync(join(repositoryRoot, file), 'utf8').replace(docstringOrSpecifier, (found, start) => {
    if (start === undefined) return found;
    imported.push(start === '.' ? posix.join(file, '..', found) : modules.get(found)!);
    if (start === '.') return found;
    // Internal subpaths are not exported, so the import becomes a path. It leads through the entry point if there is one, since the
    // compiler can name a type in a user's own declarations only by an entry point that it has loaded.
    const name = nameByOriginal.get(found);
    return pathBetween(file, name === undefined ? modules.get(found)! : `${name}.js`);
  });
  write(file, text.replace(/^\/\/# sourceMappingURL.*/m, ''));
  imported.forEach(copyDeclarations);
}

/**
 * The entry points that export the types of this one's results. Its declarations load them, or a program that exports such a result, such
 * as `createKafkaTransport(…)`, would not compile with `declaration`.
 */
function companionsOf(name: string): string[] {
  if (name.includes('/')) return [posix.dirname(name).replace('client', 'index')];
  return name.startsWith('transport-') ? ['producer-core/transport'] : [];
}

const workspaces = sdkWorkspaces();
const entryPoints = Object.fromEntries(
  Array.from(nameByOriginal, ([original, name]) => [name, modules.get(original)!]),
);
/** The command, and each platform's variant of a `#name`. */
const esmOnly: Record<string, string> = {};
const imports: Record<string, Record<string, string>> = {};
for (const { folder, manifest } of workspaces) {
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
for (const module of Object.values(entryPoints)) copyDeclarations(module);
for (const [name, module] of Object.entries(entryPoints)) {
  const path = pathBetween(name, module);
  const companions = (extension: string): string =>
    companionsOf(name)
      .map((each) => `import type {} from '${pathBetween(name, `${each}.${extension}`)}';\n`)
      .join('');
  write(`${name}.d.ts`, `${companions('js')}export * from '${path}';\n`);
  write(`${name}.d.cts`, `${companions('cjs')}${commonjsDeclarations(path)}`);
}
write('package.json', JSON.stringify({ type: 'module', imports }));

// A folder outside the repository has no dependencies yet.
if (process.argv[2] === undefined)
  assertLoads(Object.keys(entryPoints).flatMap((name) => [join(sdk, `${name}.js`), join(sdk, `${name}.cjs`)]));
