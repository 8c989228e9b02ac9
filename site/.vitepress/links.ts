import { posix } from 'node:path';
import type { MarkdownRenderer } from 'vitepress';

type ParsedPage = InstanceType<MarkdownRenderer['core']['State']>;

/** Returns a heading's anchor as GitHub makes it, so that one link works in both places. */
export const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');

/** Points each link that leaves docs/ to the repository. Without a repository, such a link becomes text, followed by the path. */
export function leadToRepository({ tokens, env, md }: ParsedPage, repository: string | null): void {
  const inline = tokens.flatMap(({ children }) => children ?? []);
  for (const [index, link] of inline.entries()) {
    const href = link.type === 'link_open' ? (link.attrGet('href') ?? '') : '';
    const path = posix.join('docs', posix.dirname(env.relativePath ?? ''), href);
    if (!href.startsWith('..') || path.startsWith('docs/')) continue;
    if (repository !== null) link.attrSet('href', `${repository}/blob/main/${path}`);
    else {
      const close = inline.findIndex(({ type }, at) => at > index && type === 'link_close');
      const text = inline.slice(index + 1, close).map(({ content }) => content);
      // A link's text may be its path already.
      const shown = text.join('') === path ? '' : ` <small class="path">(${md.utils.escapeHtml(path)})</small>`;
      Object.assign(link, { type: 'html_inline', content: '' });
      Object.assign(inline[close] ?? {}, { type: 'html_inline', content: shown });
    }
  }
}
