/** Bundles the page when the command runs from source. The build replaces this module with its result. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { rolldown } from 'rolldown';

export interface PageFile {
  readonly type: string;
  readonly text: string;
}

const folder = join(import.meta.dirname, '../page');
const read = (name: string): Promise<string> => readFile(join(folder, name), 'utf8');

async function bundle(): Promise<string> {
  const licence = await readFile(new URL('LICENSE', import.meta.resolve('preact/package.json')), 'utf8');
  await using built = await rolldown({
    input: join(folder, 'main.tsx'),
    platform: 'browser',
    tsconfig: join(folder, 'tsconfig.json'),
    // Otherwise a library that is not installed would only be missed in the browser.
    onLog: (level, log, handle) => handle(log.code === 'UNRESOLVED_IMPORT' ? 'error' : level, log),
  });
  const { output } = await built.generate({ format: 'esm', minify: true });
  return `/*! Includes Preact.\n\n${licence}*/\n${output[0].code}`;
}

/** By their paths. */
export const pageFiles: Readonly<Record<string, PageFile>> = {
  '': { type: 'text/html', text: await read('index.html') },
  'icon.svg': { type: 'image/svg+xml', text: await read('icon.svg') },
  'page.css': { type: 'text/css', text: await read('page.css') },
  'page.js': { type: 'text/javascript', text: await bundle() },
};
