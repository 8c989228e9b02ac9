import { posix } from 'node:path';
import type { MarkdownRenderer } from 'vitepress';

type ParsedPage = InstanceType<MarkdownRenderer['core']['State']>;

/** Returns a heading's anchor as GitHub makes it, so that one link works in both places. */
export const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');

/** Points each link that leaves docs/ to the repository. Without a repository, such a link becomes text with the path as its title. */
export function leadToRepository({ tokens, env }: ParsedPage, repository: string | null): void {
  const inline = tokens.flatMap(({ children }) => children ?? []);
  for (const [index, link] of inline.entries()) {
    const href = link.type === 'link_open' ? (link.attrGet('href') ?? '') : '';
    const path = posix.join('docs', posix.dirname(env.relativePath ?? ''), href);
    if (!href.startsWith('..') || path.startsWith('docs/')) continue;
    if (repository !== null) link.attrSet('href', `${repository}/blob/main/${path}`);
    else {
      Object.assign(link, { type: 'path_open', tag: 'span', attrs: [['title', path]] });
      const close = inline.slice(index).find(({ type }) => type === 'link_close');
      Object.assign(close ?? {}, { type: 'path_close', tag: 'span' });
    }
  }
}
