import { expect, it } from 'vitest';
import { type Manifests, scriptProblems } from './npm-scripts.ts';

const manifests: Manifests = new Map([
  ['.', { scripts: { check: '', 'test:ci': '' } }],
  ['bench', { name: '@sendonce/bench', scripts: { core: '' } }],
  ['site', { scripts: { start: '', build: '' } }],
  ['examples/shop', { scripts: { dev: '' } }],
]);
const problemsOf = (text: string, path = 'docs/page.md') => scriptProblems({ path, text }, manifests);

it.each([
  'npm run check && npm run test:ci   # npm is slow',
  '`npm run core -w bench -- -w other`',
  '| `npm run -s -w @sendonce/bench core` | text |',
  'npm run build --prefix site/',
  'npm run core --workspace=bench',
  '<!-- made by npm run core -w bench -->',
  '`npm start --prefix site`, or your own `npm start`',
  'Start it without `npm run` or a shell.',
  "```ts\nexecSync('npm run migrate');\n```",
])('%j is accepted', (text) => {
  expect(problemsOf(text)).toEqual([]);
});

it.each([
  ['`npm run bench:core -- --rounds 1`', 'npm run bench:core'],
  ['`npm run core`', 'npm run core'],
  ['`npm run check -w bench`', 'npm run check -w bench'],
  ['`npm run core -w gone`', 'npm run core -w gone'],
  ['`npm start --prefix bench`', 'npm start --prefix bench'],
  ['```sh\nnpm run check && npm run gone\n```', 'npm run gone'],
])('%j is reported', (text, command) => {
  expect(problemsOf(text)).toEqual([`docs/page.md: names ${command}, and there is no such script`]);
});

it('a README may name the scripts of its own folder, and those of the root', () => {
  expect(problemsOf('npm run check\nnpm run dev', 'examples/shop/README.md')).toEqual([]);
  expect(problemsOf('npm start', 'examples/shop/README.md')).toHaveLength(1);
  expect(problemsOf('npm run dev')).toHaveLength(1);
});

it('a table may not leave npm run to its heading', () => {
  expect(problemsOf('| `npm run` | Result |')).toEqual([expect.stringContaining('write whole commands')]);
});
