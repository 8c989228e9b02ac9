import type { DefaultTheme } from 'vitepress';

const linkedPage = /(?<=\]\()(?:guide|reference|internals)\/[\w-]+\.md(?=\))/g;

/** Makes a group of each section of the manual's index, with the pages that it links, under their own titles. */
export function sidebarOf(read: (page: string) => string): DefaultTheme.SidebarItem[] {
  const [, ...sections] = read('README.md').split(/^## /m);
  const listed = new Set<string>();
  const groups = sections.map((section, index) => {
    const pages = [...new Set(section.match(linkedPage))].filter((page) => !listed.has(page));
    for (const page of pages) listed.add(page);
    const items = pages.map((page) => ({ text: titleOf(read(page)), link: `/${page.replace(/\.md$/, '')}` }));
    return { text: section.slice(0, section.indexOf('\n')), collapsed: index > 0, items };
  });
  return groups.filter(({ items }) => items.length > 0);
}

const titleOf = (page: string): string => (/^# (.+)$/m.exec(page)?.[1] ?? '').replaceAll('`', '');
