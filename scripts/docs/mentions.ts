/** Messages, `--help`, docstrings, alerts and dashboards send users to pages and headings of the manual. This checks that those exist. */
import type { SourceText } from './citations.ts';
import { anchorOf, headingsOf } from './links.ts';

/** The manual's pages, by their paths from the repository's root. */
export type Manual = ReadonlyMap<string, string>;

export interface Mention {
  /** A page's path, or `null` for a heading "in the manual", which may be on any page. */
  readonly page: string | null;
  /** A heading or its anchor, or `null` for the whole page. */
  readonly heading: string | null;
}

const headings = '"[^"\\n]+"(?:(?:,| and| or) "[^"\\n]+")*';
const path = '(?<![\\w/-])docs/[\\w/-]+\\.md';
/** `"A" in docs/a.md`, `"A" in the manual`, `docs/a.md#a` and `docs/a.md, "A" and "B"`. */
const mention = new RegExp(
  `(?<before>${headings}) (?:in|of) (?<place>${path}|the manual|the runbook)|(?<page>${path})(?:#(?<anchor>[\\w-]+)|, (?<after>${headings}))?`,
  'g',
);
const namedPlaces: Readonly<Record<string, string | null>> = {
  'the manual': null,
  'the runbook': 'docs/reference/runbook.md',
};

/** Finds mentions, also where a comment or a joined string breaks its line, and where JSON has escaped the quotes. */
export function mentionsOf(text: string): Mention[] {
  const flowing = text
    .replaceAll(/['`] \+\n *['`]/g, '')
    .replaceAll(/\n *(?:\* |\/\/ )?/g, ' ')
    .replaceAll('\\"', '"');
  return [...flowing.matchAll(mention)].flatMap(({ groups }) => {
    const { before, place, page = place!, anchor = null, after } = groups!;
    const named = (before ?? after)?.match(/"[^"]+"/g)?.map((quoted) => quoted.slice(1, -1)) ?? [anchor];
    return named.map((heading) => ({ page: page in namedPlaces ? namedPlaces[page]! : page, heading }));
  });
}

/** Says what is missing, or returns `null` if the manual has the page and the heading. */
function problemOf({ page, heading }: Mention, manual: Manual): string | null {
  if (page !== null && !manual.has(page)) return `${page}, which is not there`;
  const candidates = page === null ? [...manual.values()] : [manual.get(page)!];
  if (heading === null || candidates.some((text) => headingsOf(text).has(anchorOf(heading)))) return null;
  return `"${heading}" in ${page ?? 'the manual'}, and there is no such heading`;
}

export function mentionProblems(sources: readonly SourceText[], manual: Manual): string[] {
  const problems = sources.flatMap(({ path, text }) =>
    mentionsOf(text).flatMap((each) => {
      const problem = problemOf(each, manual);
      return problem === null ? [] : `${path}: mentions ${problem}`;
    }),
  );
  return [...new Set(problems)];
}
