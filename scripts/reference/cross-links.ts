/** Docstrings are read in editors too, so they name pages by their paths. This step turns such paths, and error codes, into links. */
import { posix } from 'node:path';
import { anchorOf, headingTextsOf } from '../docs/links.ts';

export interface LinkTargets {
  /** Returns a page of the manual by its path from the repository's root, or `undefined` if there is none. */
  readonly pageAt: (path: string) => string | undefined;
  /** The codes that have a heading in errors.md. */
  readonly codes: ReadonlySet<string>;
}

export interface LinkedPage {
  readonly text: string;
  /** The references that lead nowhere, as they are written. */
  readonly dead: readonly string[];
}

const listingOrComment = /^```[\s\S]*?^```|<!--[\s\S]*?-->/;
const headingOrLink = /^#+ .*|\[[^\]\n]*\]\([^)\s]+\)/;
const codeSpan = /`(?<span>[^`]+)`/;
const reference = /(?:"(?<heading>[^"]+)"\s+in\s+)?(?<path>docs\/[\w/-]+\.md)(?:#(?<anchor>[\w-]+))?/;
/** The manual's site would take these for HTML and for a template. */
const markup = /(?<markup><(?!br>)|\{(?=\{))/;
const token = new RegExp(
  [listingOrComment, headingOrLink, codeSpan, reference, markup].map(({ source }) => source).join('|'),
  'gm',
);

/** `ownPath` is the page's path from the repository's root. */
export function withLinks(page: string, ownPath: string, { pageAt, codes }: LinkTargets): LinkedPage {
  const dead: string[] = [];
  const link = (text: string, path: string, anchor: string | undefined): string => {
    const file = path === ownPath && anchor ? '' : posix.relative(posix.dirname(ownPath), path);
    return `[${text}](${file}${anchor ? `#${anchor}` : ''})`;
  };
  const text = page.replaceAll(token, (whole: string, ...rest: unknown[]) => {
    const { span, heading, path, anchor, markup } = rest.at(-1) as Readonly<Record<string, string | undefined>>;
    if (markup !== undefined) return markup === '<' ? '&lt;' : '&#123;';
    // A code without an underscore, such as `COMMIT`, may mean something else.
    if (span?.includes('_') && codes.has(span)) return link(whole, 'docs/reference/errors.md', anchorOf(span));
    if (path === undefined) return whole;
    const wanted = heading === undefined ? anchor : anchorOf(heading.replaceAll(/\s+/g, ' '));
    const title = headingTextsOf(pageAt(path) ?? '').find((each) => wanted === undefined || anchorOf(each) === wanted);
    if (title === undefined) dead.push(whole);
    return title === undefined ? whole : link(title, path, wanted);
  });
  return { text, dead };
}
