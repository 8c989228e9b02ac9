/** Where a Markdown file links to: a file of the repository ('' for the page itself), and a heading of it. */
export interface LocalLink {
  readonly target: string;
  readonly heading: string;
}

function withoutCode(markdown: string): string {
  return markdown
    .replaceAll(/^(`{3,})[\s\S]*?^\1/gm, '')
    .replaceAll(/`[^`\n]*`/g, (code) => code.replaceAll(/[[\]()]/g, ' '));
}

/** Links and pictures that stay within the repository. Those in code are left out. */
export function localLinksOf(markdown: string): LocalLink[] {
  return [...withoutCode(markdown).matchAll(/\]\(([^)\s]+)[^)]*\)/g)]
    .filter(([, target]) => !/^[a-z]+:/.test(target!))
    .map(([, target]) => {
      const [file = '', heading = ''] = target!.split('#');
      return { target: file, heading };
    });
}

/** The name by which GitHub, and the manual's site, link to a heading. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');
}

/** The texts of a page's headings, of which the first is its title. */
export function headingTextsOf(markdown: string): string[] {
  return markdown.replaceAll(/^(`{3,})[\s\S]*?^\1/gm, '').match(/(?<=^#+ ).+$/gm) ?? [];
}

/** The headings that are more than one level below the previous one. The site's search would file them under an earlier section. */
export function skippingHeadingsOf(markdown: string): string[] {
  const headings = markdown.replaceAll(/^(`{3,})[\s\S]*?^\1/gm, '').match(/^#+ .+$/gm) ?? [];
  const levels = headings.map((heading) => heading.indexOf(' '));
  return headings.filter((_, index) => levels[index]! > (levels[index - 1] ?? 0) + 1);
}

/** The anchors of a page's headings. */
export function headingsOf(markdown: string): Set<string> {
  return new Set(headingTextsOf(markdown).map(anchorOf));
}

/** A link such as [`Sender.#drain`](sender.ts): the file, and the name that should stand in it. */
export interface SymbolLink {
  readonly name: string;
  readonly target: string;
}

/** Links from the name of a function, class or type to its TypeScript file. Where the text is the file's own name it is none of these. */
export function symbolLinksOf(markdown: string): SymbolLink[] {
  return [...markdown.matchAll(/\[`([^`\n]+)`\]\(([^)\s#]+\.ts)\)/g)]
    .filter(([, text]) => /^[\w.#$]+(\(\))?$/.test(text!) && !text!.endsWith('.ts'))
    .map(([, text, target]) => ({ name: text!.replace('()', '').split('.').at(-1)!, target: target! }));
}
