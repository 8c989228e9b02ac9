import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { brotliCompressSync, constants } from 'node:zlib';
import { transform } from 'lightningcss';
import { type Plugin, rolldown } from 'rolldown';

// `npm run page -w apps/explainer`: everything in one file, so that it works from any web server, from a disk, and in an iframe.

const pageFolder = join(import.meta.dirname, 'src/page');
const font = createRequire(import.meta.url).resolve(
  '@fontsource-variable/figtree/files/figtree-latin-wght-normal.woff2',
);

/** A browser has no sockets for the broker to serve. A bundler cannot drop that code by itself, because a method of the cluster names it. */
const withoutSockets: Plugin = {
  name: 'without-sockets',
  load: {
    filter: { id: /transport-memory.src.wire.wire-connection\.ts$/ },
    handler: () => `export class WireConnection { constructor() { throw new Error('A browser has no sockets.'); } }`,
  },
};

/** No client on the page sends admin requests, but the broker's table of requests names their codecs, and the broker their handler. */
const withoutAdminRequests: Plugin = {
  name: 'without-admin-requests',
  load: {
    filter: { id: /transport-memory.src.(wire.served.admin|broker.admin-requests)\.ts$/ },
    handler: () => `export const servedAdminApis = [];
      export function handleAdminRequest() { throw new Error('The page serves no admin requests.'); }`,
  },
};

/** The page's one consumer joins its group in process, but the broker's table of requests names the codecs of all group requests. */
const withoutGroupRequests: Plugin = {
  name: 'without-group-requests',
  transform: {
    filter: { id: /transport-memory.src.wire.served-apis\.ts$/ },
    handler: (code) => code.replaceAll(/^ {4}served\w*(Group|Heartbeat)\w*,$/gm, ''),
  },
};

/** Neither `sendonce dev` nor a test bed runs in the page, but the producer's one question would bring in all their checks. */
const withoutSurroundings: Plugin = {
  name: 'without-surroundings',
  load: {
    filter: { id: /foundation.src.surroundings.surroundings\.ts$/ },
    handler: () => 'export const surroundings = { adopt: () => null, masksValues: () => false };',
  },
};

/** The page's errors quote no database, schema or credential, so it needs none of the rules that mask those. */
const withoutMasking: Plugin = {
  name: 'without-masking',
  load: {
    filter: { id: /foundation.src.log.masked\.ts$/ },
    handler: () => 'export const masked = (text) => text;',
  },
};

/** Only a running system has a path around its producer, but the stage that the stories share with it names the code. */
const withoutPath: Plugin = {
  name: 'without-path',
  load: {
    filter: { id: /explainer.src.stage.path(-layout)?\.ts$/ },
    handler: () => `const refuse = () => { throw new Error('A story has no path.'); };
      export { refuse as paintPath, refuse as pathLayoutIn };
      export const pathWidthMin = 0;`,
  },
};

/** A script for browsers, with producer and broker in it. What `input` exports is called `explainer` there. */
export async function bundle(input: string, plugins: readonly Plugin[] = []): Promise<string> {
  const built = await rolldown({
    input,
    platform: 'browser',
    resolve: { conditionNames: ['@sendonce/source', 'browser', 'import', 'default'] },
    transform: { inject: { Buffer: [join(pageFolder, 'buffer.ts'), 'Buffer'] } },
    // Only the conformance suite needs it, and nothing here needs that.
    external: ['node:assert/strict'],
    plugins: [
      withoutSockets,
      withoutAdminRequests,
      withoutGroupRequests,
      withoutSurroundings,
      withoutMasking,
      ...plugins,
    ],
    treeshake: { moduleSideEffects: false },
    onLog: (_level, { code, message }) => {
      if (code !== 'UNRESOLVED_IMPORT') throw new Error(message);
    },
  });
  const { output } = await built.generate({ format: 'iife', minify: true, name: 'explainer' });
  const { code, imports } = output[0];
  if (imports.length > 0) throw new Error(`A browser has no ${imports.join(', ')}.`);
  return code;
}

export interface PageParts {
  /** With placeholders for the other two: `<!-- style -->` and `<!-- script -->`. */
  readonly html: string;
  readonly style: string;
  readonly script: string;
}

/** `story`: the page. `live`: the same stage for a running system, which sends it what happens. */
export async function buildParts(which: 'story' | 'live' = 'story'): Promise<PageParts> {
  const source = (name: string): string => readFileSync(join(pageFolder, name), 'utf8');
  const fontUrl = `data:font/woff2;base64,${readFileSync(font).toString('base64')}`;
  const face = `@font-face{font-family:Figtree;font-weight:300 900;src:url(${fontUrl}) format('woff2')}`;
  const sheets = [face, source('page.css'), source('stage.css'), which === 'live' ? source('live.css') : ''].join('\n');
  const style = String(transform({ filename: 'page.css', code: Buffer.from(sheets), minify: true }).code);
  const [html, script] = which === 'story' ? ['index.html', 'main.ts'] : ['live.html', 'live-main.ts'];
  return {
    html: source(html),
    style,
    script: await bundle(join(pageFolder, script), which === 'story' ? [withoutPath] : []),
  };
}

export async function buildPage(): Promise<string> {
  const { html, style, script } = await buildParts();
  return html
    .replace('<!-- style -->', () => `<style>${style}</style>`)
    .replace('<!-- script -->', () => `<script>${script.replaceAll('</script', '<\\/script')}</script>`);
}

/** What a web server sends of it, in bytes: it compresses quickly, not as small as can be. */
export const sentBytes = (page: string): number =>
  brotliCompressSync(page, { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } }).length;

if (import.meta.main) {
  const folder = join(import.meta.dirname, 'dist');
  mkdirSync(folder, { recursive: true });
  const page = await buildPage();
  writeFileSync(join(folder, 'index.html'), page);
  console.log(`${join(folder, 'index.html')}: ${Math.round(sentBytes(page) / 1_000)} kB compressed`);
}
