/**
 * Before the first release, the pages tell readers to install a clone's tarballs. A page on npm cannot be edited, so they are rewritten
 * before they are packed. After the first release, this file is run once, and its result is committed.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { markdownFiles } from '../docs/extracted.ts';
import { repositoryRoot } from '../workspaces.ts';
import { withoutBraces } from './version-texts.ts';

const replacements: readonly (readonly [RegExp, string])[] = [
  [/not on npm yet, and with no/, 'no'],
  [/It is not on npm yet\. Run `npm run tarballs` in \[a clone\](\S+), and then in/, '[Install it]$1 in'],
  [/run `npm run tarballs` in the clone, and then this/, 'run this'],
  [/Run `npm run tarballs` in a clone of this repository\. Then run/, 'Run'],
  [/, with the clone's path in place of `CLONE`/, ''],
  [/sendonce is not on npm yet\..* Install the tarball/, 'Install sendonce'],
  [/Until `@sendonce\/kafkajs` is on npm,.*\sinstead of `"npm:…"`\. /, ''],
  [/@file:(?=CLONE)/, '@npm:'],
];

/** Returns the page with instructions to install from npm. Throws if it has a sentence about tarballs that no replacement fits. */
export function withRegistryInstall(markdown: string, file: string): string {
  const text = replacements
    .reduce((page, [before, after]) => page.replace(before, after), markdown)
    .replaceAll(/CLONE\/tarballs\/(\S+)-[\d.]+\.tgz/g, (_, tarballs: string) =>
      withoutBraces(tarballs).join(' ').replaceAll('sendonce-', '@sendonce/'),
    );
  const [left] = /^.*(not on npm|Until .* is on npm|\bCLONE\b|npm run tarballs).*$/m.exec(text) ?? [];
  if (left !== undefined)
    throw new Error(
      `${file} would say this on npm: "${left}". Add a replacement to scripts/release/registry-pages.ts.`,
    );
  return text;
}

/** The pages for users. Those for contributors go on using tarballs. */
export function userPages(): string[] {
  return markdownFiles().filter((file) =>
    /^((packages|examples)\/[^/]+\/)?README\.md$|^docs\/(guide|reference)\//.test(file),
  );
}

/** Writes nothing unless every page can be rewritten. */
export function rewriteUserPages(): void {
  const pages = userPages().map((file) => {
    const path = join(repositoryRoot, file);
    return { path, text: withRegistryInstall(readFileSync(path, 'utf8'), file) };
  });
  for (const { path, text } of pages) writeFileSync(path, text);
}

if (import.meta.main) rewriteUserPages();
