import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitepress';
import { frontPageOf } from './front-page.ts';
import { anchorOf, leadToRepository } from './links.ts';
import { searchOptions } from './search.ts';
import { sidebarOf } from './sidebar.ts';

const docs = new URL('../../docs/', import.meta.url);
const read = (page: string): string => readFileSync(new URL(page, docs), 'utf8');
const { GITHUB_SERVER_URL, GITHUB_REPOSITORY, SITE_BASE = '' } = process.env;
/** Only the workflow knows the repository's address. */
const repository = GITHUB_REPOSITORY === undefined ? null : `${GITHUB_SERVER_URL}/${GITHUB_REPOSITORY}`;

export default defineConfig({
  title: 'sendonce',
  description: 'One effect per event for Node services on Kafka.',
  lang: 'en-GB',
  base: `${SITE_BASE}/`,
  srcDir: fileURLToPath(docs),
  rewrites: { 'README.md': 'index.md' },
  ignoreDeadLinks: 'localhostLinks',
  themeConfig: {
    search: { provider: 'local', options: searchOptions },
    sidebar: sidebarOf(read),
    socialLinks: repository === null ? [] : [{ icon: 'github', link: repository }],
  },
  markdown: {
    anchor: { slugify: anchorOf },
    config({ core }) {
      core.ruler.before('normalize', 'front-page', (state) => {
        // The search knows the index by its file's name, and the renderer by its rewritten name.
        const isIndex = !state.inlineMode && ['README.md', 'index.md'].includes(state.env.relativePath);
        if (isIndex) state.src = frontPageOf(read('../README.md'), state.src);
      });
      core.ruler.push('repository-links', (state) => leadToRepository(state, repository));
    },
  },
  vite: {
    plugins: [
      {
        // The pages are outside this folder, so their imports would not find its Vue.
        name: 'own-vue',
        enforce: 'pre',
        // Vite would look for the packages to bundle in advance from the pages' folder too, and warn of each.
        configResolved({ optimizeDeps }) {
          optimizeDeps.include = [];
        },
        resolveId(id, _importer, { ssr }) {
          if (!/^vue(\/|$)/.test(id)) return null;
          return ssr ? { id, external: true } : this.resolve(id, fileURLToPath(import.meta.url));
        },
      },
    ],
  },
});
