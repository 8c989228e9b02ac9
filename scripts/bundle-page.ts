import { rmSync, writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';

// Runs in the folder of `@sendonce/cli`, after tsc: replaces the module that bundles the page with its result, so that an installed
// package needs neither the bundler nor the UI library.
const { pageFiles } = await import(pathToFileURL('src/ui/page-files.ts').href);
writeFileSync('dist/ui/page-files.js', `export const pageFiles = ${JSON.stringify(pageFiles)};\n`);
rmSync('dist/ui/page-files.js.map', { force: true });
