import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, posix, relative } from 'node:path';
import { listFiles, readManifest, repositoryRoot } from '../workspaces.ts';
import { citationProblems } from './citations.ts';
import { lineInMarkdown, nameOf } from './examples.ts';
import { type ExtractedExample, extractExamples, markdownFiles } from './extracted.ts';
import { headingsOf, localLinksOf, skippingHeadingsOf, symbolLinksOf } from './links.ts';
import { unexplainedImportsOf, withListedFiles } from './listings.ts';
import { mentionProblems } from './mentions.ts';
import { scriptProblems } from './npm-scripts.ts';

/**
 * Whether the documents are true, as far as a machine can tell: every TypeScript block type-checks, every link leads to a file
 * and every function it names is there, every `npm run` has its script, every rule that is cited is explained, and every page and heading
 * that the product mentions exists. Blocks marked `<!-- run -->` are run by `examples.ci.test.ts` beside this file, and those marked
 * `<!-- run: services -->` by `services.long.test.ts`.
 */
for (const markdown of markdownFiles()) checkListings(markdown);
const extracted = extractExamples('docs-types');
const isForNest = ({ markdown, example }: ExtractedExample): boolean =>
  markdown === 'docs/reference/nestjs.md' || nameOf(example.code) === 'app.test.ts';
const isForRunner = (each: ExtractedExample): boolean =>
  ['docs/guide/testing.md', 'docs/reference/test-set-ups.md'].includes(each.markdown) && !isForNest(each);
typeCheck(extracted.filter((each) => !isForNest(each) && !isForRunner(each)));
// These files use a test runner's globals, so that they run in both Vitest and Jest. `testing.long.test.ts` runs them.
const types = ['node', 'vitest/globals'];
typeCheck(extracted.filter(isForRunner), { types });
// A Nest project has decorators and parameter properties, which the other examples must avoid to run on Node as they are.
typeCheck(
  extracted.filter(isForNest),
  { types, experimentalDecorators: true, erasableSyntaxOnly: false, exactOptionalPropertyTypes: false },
  [join(import.meta.dirname, 'nest-libraries.d.ts')],
);

function checkListings(markdown: string): void {
  const page = read(markdown);
  const current = withListedFiles(page, read);
  if (current !== page) {
    if (process.argv.includes('--update')) writeFileSync(join(repositoryRoot, markdown), current);
    else
      report(
        `${markdown}: a listing differs from its file; edit the file, and run npm run examples -w scripts -- --update`,
      );
  }
  if (!markdown.startsWith('docs/guide/')) return;
  for (const name of unexplainedImportsOf(current))
    report(`${markdown}: a listing imports ${name}, which the page neither shows nor links`);
}

function typeCheck(examples: readonly ExtractedExample[], settings = {}, declarations: readonly string[] = []): void {
  const project = join(repositoryRoot, '.cache/docs-types.tsconfig.json');
  const options = { noEmit: true, noUnusedLocals: false, ...settings };
  const files = [...examples.map(({ file }) => file), ...declarations];
  writeFileSync(project, JSON.stringify({ extends: '../tsconfig.base.json', compilerOptions: options, files }));
  const { status, stdout, stderr } = spawnSync('tsc', ['-p', project, '--pretty', 'false'], {
    cwd: repositoryRoot,
    encoding: 'utf8',
  });
  const shown = stdout.replaceAll(/^(\S+?)\((\d+),(\d+)\)/gm, (whole, path: string, line: string) => {
    const found = extracted.find(({ file }) => relative(repositoryRoot, file) === path);
    return found === undefined ? whole : `${found.markdown}:${lineInMarkdown(found.example, Number(line))}`;
  });
  if (status !== 0) {
    console.error(`${shown}${stderr}`);
    console.error(
      'What a block takes for granted goes into a comment above it: <!-- setup declare const producer: Producer; -->',
    );
    process.exitCode = 1;
  }
  rmSync(project);
}

function report(problem: string): void {
  console.error(problem);
  process.exitCode = 1;
}

function read(path: string): string {
  return readFileSync(join(repositoryRoot, path), 'utf8');
}

/** What the package `sendonce` contains. Its README, guide and reference are read there too, where any other link is dead. */
const shipped = [...readManifest(repositoryRoot).files!, 'README.md', 'LICENSE'];
const isShipped = (path: string): boolean => shipped.some((each) => `${path}/`.startsWith(`${each}/`));

for (const markdown of markdownFiles()) {
  const page = read(markdown);
  const isReadInPackage = /^(README\.md|docs\/(guide|reference)\/)/.test(markdown);
  const beside = (target: string): string => join(dirname(markdown), target);
  for (const { target, heading } of localLinksOf(page)) {
    if (isReadInPackage && target !== '' && !isShipped(beside(target)))
      report(`${markdown}: links to ${target}, which "files" in package.json leaves out of the package`);
    if (!existsSync(join(repositoryRoot, beside(target))))
      report(`${markdown}: links to ${target}, which is not there`);
    else if (heading !== '' && (target === '' || target.endsWith('.md'))) {
      const linked = target === '' ? page : read(beside(target));
      if (!headingsOf(linked).has(heading))
        report(`${markdown}: links to ${target}#${heading}, and there is no such heading`);
    }
  }
  for (const { name, target } of symbolLinksOf(page)) {
    if (existsSync(join(repositoryRoot, beside(target))) && !read(beside(target)).includes(name)) {
      report(`${markdown}: names ${name} in ${target}, where it is not`);
    }
  }
}

// A team must be able to finish the guide.
const guidePages = listFiles('docs/guide', '*.md').length;
if (guidePages > 12) report(`docs/guide: has ${guidePages} pages; move what exceeds 12 to the reference`);

const sources = listFiles('.', '**/*.{ts,js,mjs,md}').map((path) => ({ path, text: read(path) }));
for (const problem of citationProblems(read('docs/internals/rules.md'), sources)) report(problem);

const manifests = new Map(
  listFiles('.', '{,*/,*/*/}package.json').map((path) => [posix.dirname(path), JSON.parse(read(path))]),
);
// A changelog names the scripts of its time.
for (const page of sources.filter(({ path }) => /(?<!CHANGELOG)\.md$/.test(path)))
  for (const problem of scriptProblems(page, manifests)) report(problem);

const manual = new Map(listFiles('docs', '**/*.md').map((path) => [path, read(path)]));
for (const [path, page] of manual)
  for (const heading of skippingHeadingsOf(page)) report(`${path}: "${heading}" skips a heading level`);
const printing = listFiles('packages', '*/{src/**/*.{ts,tsx},prometheus/*.yml,dashboards/*.json}')
  .filter((path) => !/\.test(kit)?\.ts$/.test(path))
  .map((path) => ({ path, text: read(path) }));
for (const problem of mentionProblems(printing, manual)) report(problem);

if (process.exitCode !== 1) {
  console.log(
    `${extracted.length} examples type-check, every link and mention leads somewhere, and every rule that is cited is explained`,
  );
}
