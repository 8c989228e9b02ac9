import { posix } from 'node:path';

const firstOmitted = '## Run, test and install';

/** Returns the README's opening and example, followed by the manual's index, whose headings go one level down. */
export function frontPageOf(readme: string, index: string): string {
  const end = readme.indexOf(`\n${firstOmitted}\n`);
  if (end < 0)
    throw new Error(`README.md has no "${firstOmitted}". Name another end in site/.vitepress/front-page.ts.`);
  const opening = readme
    .slice(0, end)
    .replaceAll(/(?<=\]\()(?![a-z]+:|#)[^)\s]+/g, (target) => posix.relative('docs', target));
  return `${opening}\n${index.replaceAll(/^#/gm, '##')}`;
}
