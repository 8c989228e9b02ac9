/** Finds text in the manual. Each function throws if the text is missing, and names the place. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../repository.ts';

/** A page's path from the repository's root, and perhaps a heading. A section ends at the next heading of any level. */
export type Place = readonly [page: string, heading?: string];

type Wanted = string | RegExp;

const has = (text: string, wanted: Wanted): boolean =>
  typeof wanted === 'string' ? text.includes(wanted) : wanted.test(text);

export function missing([page, heading]: Place, what: string): never {
  throw new Error(
    `${page}${heading === undefined ? '' : `, under "${heading}",`} lacks ${what}, which a nightly test needs. ` +
      'Restore it, or update tests/services/src/manual/passages.ts.',
  );
}

export function textOf([page, heading]: Place): string {
  const text = readFileSync(join(repositoryRoot, page), 'utf8');
  if (heading === undefined) return text;
  const section = text.split(/^##+ /m).find((each) => each.startsWith(`${heading}\n`));
  return section ?? missing([page], `the section "${heading}"`);
}

/** Returns a whole page, which must have all the parts. */
export function pageWith(page: string, ...parts: readonly Wanted[]): string {
  for (const part of parts) quote([page], part);
  return textOf([page]);
}

/** Returns the string itself, or what the pattern's first group matches, or else its whole match. */
export function quote(place: Place, wanted: Wanted): string {
  const text = textOf(place);
  if (!has(text, wanted)) missing(place, `the text ${wanted}`);
  if (typeof wanted === 'string') return wanted;
  const [whole, group] = wanted.exec(text)!;
  return group ?? whole;
}

/** Returns the code of each block in one of these languages, which `|` separates. */
export function blocksOf(place: Place, languages: string): string[] {
  return Array.from(
    textOf(place).matchAll(new RegExp(`\`\`\`(?:${languages})\n(.*?)\`\`\``, 'gs')),
    ([, code]) => code!,
  );
}

/** Returns the first block that has all the parts. */
export function blockWith(place: Place, languages: string, ...parts: readonly Wanted[]): string {
  const block = blocksOf(place, languages).find((code) => parts.every((part) => has(code, part)));
  return block ?? missing(place, `a block of ${languages} with ${parts.join(' and ')}`);
}

/** Returns the block at this position, which must have all the parts. */
export function blockAt(place: Place, languages: string, index: number, ...parts: readonly Wanted[]): string {
  const block = blocksOf(place, languages)[index] ?? missing(place, `block ${index + 1} of ${languages}`);
  for (const part of parts) if (!has(block, part)) missing(place, `${part} in block ${index + 1} of ${languages}`);
  return block;
}

/** Returns the arguments of each line that calls `program`. There must be at least `least` of them. */
export function callsOf(place: Place, program: string, least = 1): string[][] {
  const lines = textOf(place).replaceAll('\\\n', '');
  const calls = Array.from(lines.matchAll(new RegExp(`^ *${program} (.+)$`, 'gm')), ([, args]) => args!.split(/ +/));
  return calls.length >= least ? calls : missing(place, `call ${least} of ${program}`);
}
