import { posix } from 'node:path';
import { examplesOf } from './examples.ts';
import { localLinksOf } from './links.ts';

/**
 * Returns the page with the current text in each block below a `<!-- file: PATH -->` comment. Such a block is the whole file, after a
 * line with the file's name.
 */
export function withListedFiles(markdown: string, read: (path: string) => string): string {
  return markdown.replaceAll(
    /^(<!-- file: (\S+) -->\n[\s\S]*?^```ts\n)[\s\S]*?^(?=```$)/gm,
    (_, start: string, path: string) => `${start}// ${posix.basename(path)}\n${read(path)}`,
  );
}

/** Returns the files that a page's blocks import, even in hidden code, and that the page neither shows nor links. */
export function unexplainedImportsOf(markdown: string): string[] {
  const shown = markdown.match(/(?<=^```ts\n\/\/ )\S+$/gm) ?? [];
  const linked = localLinksOf(markdown).map(({ target }) => posix.basename(target));
  // A link may name a listing of another page, which a Nest project imports by its compiled name.
  const named = markdown.match(/(?<=\[`)[\w-]+(?=\.ts`\]\([^)]+\.md)/g) ?? [];
  const explained = new Set([...shown, ...linked, ...named.map((name) => `${name}.js`)]);
  const imported = examplesOf(markdown).flatMap(({ code }) => code.match(/(?<=(?:from|import) '\.\/)[^']+/g) ?? []);
  return [...new Set(imported)].filter((name) => !explained.has(name));
}
