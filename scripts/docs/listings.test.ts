import { expect, it } from 'vitest';
import { unexplainedImportsOf, withListedFiles } from './listings.ts';

const block = (...lines: string[]): string => ['```ts', ...lines, '```', ''].join('\n');

it('a listed file replaces the block below its comment, and no other block', () => {
  const page = (listing: string): string =>
    `${block('before();')}<!-- file: src/a.ts -->\n${listing}${block('after();')}`;
  const updated = withListedFiles(page(block('old();')), (path) => `query('$1', '${path}');\n`);
  expect(updated).toBe(page(block('// a.ts', "query('$1', 'src/a.ts');")));
});

it('an imported file is reported unless the page shows or links it', () => {
  const page = [
    block('// shown.ts'),
    'See [the file](../src/linked.ts).',
    "<!-- setup import { a } from './hidden.ts'; -->",
    block("import { b } from './shown.ts';", "import { c } from './linked.ts';", "import './missing.ts';"),
  ].join('\n');
  expect(unexplainedImportsOf(page)).toEqual(['hidden.ts', 'missing.ts']);
});

it('a link may name an imported listing of another page', () => {
  const page = ['See [`app.ts`](nestjs.md#app).', block("import './app.js';", "import './orders.js';")].join('\n');
  expect(unexplainedImportsOf(page)).toEqual(['orders.js']);
});
