import { writeFileSync } from 'node:fs';
import { rolldown } from 'rolldown';
import { entryPointsOf, readManifest } from './workspaces.ts';

// Runs in a package's folder, after tsc. Jest cannot require ES modules without an experimental flag, so each entry point gets a CommonJS
// twin. Node itself takes the `module-sync` condition, and so loads one copy whether a program imports or requires it.
const entries = entryPointsOf(readManifest(process.cwd()));
const built = await rolldown({
  input: Object.fromEntries(entries.map(({ subpath, esm }) => [subpath.slice(2) || 'index', esm])),
  platform: 'node',
  external: (id) => !/^[./#]/.test(id),
  checks: { emptyImportMeta: false },
});
await built.write({
  dir: 'dist/cjs',
  format: 'cjs',
  entryFileNames: '[name].cjs',
  chunkFileNames: 'shared-[name].cjs',
  // Jest refuses import() too.
  dynamicImportInCjs: false,
  cleanDir: true,
});
// One set of declarations serves both, so that a class is the same type in either.
const directive = '// @ts-ignore: `module: node16` forbids importing an ES module here, though only types are taken.';
for (const { esm, commonjs } of entries) {
  const declarations = `${directive}\nexport * from '${esm.replace('./dist/', '../')}';\n`;
  writeFileSync(commonjs.replace(/\.cjs$/, '.d.cts'), declarations);
}
