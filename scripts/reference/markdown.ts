import { anchorOf } from '../docs/links.ts';

/** A generated page, before its references become links. */
export interface Page {
  /** What the page is generated from, for its first line. */
  readonly origin: string;
  /** Headings, paragraphs, tables and listings. Empty ones are left out. */
  readonly blocks: readonly string[];
}

/** Receives a fault in the sources, such as a missing docstring. */
export type Report = (problem: string) => void;

export const code = (text: string): string => `\`${text}\``;

export const oneLine = (text: string): string => text.replaceAll(/\s+/g, ' ').trim();

export const list = (items: readonly string[]): string => items.map((item) => `- ${oneLine(item)}`).join('\n');

/** The lines of a table's cell. A phone has room for only two columns, so further facts stand below each other. */
export const lines = (...texts: readonly string[]): string => texts.filter((text) => text !== '').join('<br>');

/** A link to a heading of the same page. */
export const linkTo = (heading: string, text: string = heading): string => `[${text}](#${anchorOf(heading)})`;

/** A table without the columns that are empty in every row. */
export function table(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  const isUsed = (_: string, at: number): boolean => rows.some((row) => row[at] !== '');
  const cellOf = (text: string): string => (text === '' ? ' ' : ` ${oneLine(text).replaceAll('|', '\\|')} `);
  return [columns, columns.map(() => '---'), ...rows]
    .map((cells) => `|${cells.filter(isUsed).map(cellOf).join('|')}|`)
    .join('\n');
}

export function textOf({ origin, blocks }: Page): string {
  const notice = `<!-- generated from ${origin}; edit the source, and run: npm run reference -w scripts -- --update -->`;
  return `${[notice, ...blocks.filter((block) => block !== '')].join('\n\n')}\n`;
}
