import { execFile } from 'node:child_process';
import { relative } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { examplesOf, lineInMarkdown, withWorkspaceImports } from './examples.ts';
import { extractExamples } from './extracted.ts';
import { headingsOf, localLinksOf, symbolLinksOf } from './links.ts';

const page = [
  '# Title',
  '<!-- setup',
  "import { a } from 'a';",
  'declare const b: string;',
  '-->',
  '```ts',
  'a(b);',
  '```',
  '<!-- run -->',
  '',
  '```typescript',
  'console.log(1);',
  '```',
  '<!-- run -->',
  'Words between.',
  '```ts',
  'c();',
  '```',
  '```sh',
  'npm test',
  '```',
  '<!-- run: services -->',
  '<!-- check e(); -->',
  '```ts',
  'd();',
  '```',
].join('\n');

describe('examples in Markdown', () => {
  it('a block is found with its line, its hidden setup, and whether it runs', () => {
    expect(examplesOf(page)).toEqual([
      { code: "import { a } from 'a';\ndeclare const b: string;\na(b);\n", line: 7, setupLines: 2, runs: 'never' },
      { code: 'console.log(1);\n', line: 12, setupLines: 0, runs: 'alone' },
      { code: 'c();\n', line: 17, setupLines: 0, runs: 'never' },
      { code: 'd();\ne();\n', line: 25, setupLines: 0, runs: 'with services' },
    ]);
  });

  it('an error is reported at the line of the Markdown file', () => {
    const [example] = examplesOf(page);
    expect(lineInMarkdown(example!, 3)).toBe(7);
  });

  it('imports from the sendonce package lead to the workspaces, and other text is kept', () => {
    const code = (client: string, other: string): string =>
      `import a from '${client}'; await import("${other}"); import '@sendonce/otel'; const schema = 'sendonce';`;
    expect(withWorkspaceImports(code('sendonce', 'sendonce/a/b'))).toBe(code('@sendonce/client', '@sendonce/a/b'));
  });

  const runnable = extractExamples('docs-run').filter(({ example }) => example.runs === 'alone');
  it.for(runnable.map(({ markdown, example, file }) => [`${markdown}:${example.line}`, file] as const))(
    '%s runs to its end',
    async ([, file]) => {
      const { stderr } = await promisify(execFile)(
        process.execPath,
        ['--conditions=@sendonce/source', relative(repositoryRoot, file)],
        { cwd: repositoryRoot, timeout: 20_000 },
      );
      expect(stderr).toBe('');
    },
  );
});

it('links to files and headings are found, those to other sites and in code are not', () => {
  const markdown = [
    '[a](docs/a.md) and [b](../b.ts#top) and [c](#here) and [d](https://example.org/x) ![e](e.png "title")',
    '`[f](f.md)`',
    '```md',
    '[g](g.md)',
    '```',
  ].join('\n');
  expect(localLinksOf(markdown)).toEqual([
    { target: 'docs/a.md', heading: '' },
    { target: '../b.ts', heading: 'top' },
    { target: '', heading: 'here' },
    { target: 'e.png', heading: '' },
  ]);
});

it('a heading is linked to by the name that GitHub gives it', () => {
  expect(headingsOf('# What holds, and what isn’t\n```sh\n# not one\n```\n## `send()` A-b')).toEqual(
    new Set(['what-holds-and-what-isnt', 'send-a-b']),
  );
});

it('a link from the name of a function to its file names both', () => {
  const markdown =
    '[`Sender.#drain()`](../a/sender.ts), [`sender.ts`](../a/sender.ts), [words](b.ts), [`send`](page.md)';
  expect(symbolLinksOf(markdown)).toEqual([{ name: '#drain', target: '../a/sender.ts' }]);
});
