import { expect, it } from 'vitest';
import { repositoryOf, withRepositoryLinks } from './for-publication.ts';

it('links to files lead to the repository; those to headings, to pages and in code stay', () => {
  const page = [
    '[a](../../docs/a.md#part) and ![b](../../docs/b.png) and [c](docs/c.md "title")',
    '[e](#here) [f](https://example.org) `[g](g.md)`',
  ].join('\n');
  expect(withRepositoryLinks(page, 'packages/core/README.md', 'https://example.org/o/r')).toBe(
    [
      '[a](https://example.org/o/r/blob/HEAD/docs/a.md#part) and ![b](https://example.org/o/r/raw/HEAD/docs/b.png) and [c](https://example.org/o/r/blob/HEAD/packages/core/docs/c.md "title")',
      '[e](#here) [f](https://example.org) `[g](g.md)`',
    ].join('\n'),
  );
});

it.each(['', '/', '.git'])('a repository’s address may end in "%s"', (ending) => {
  expect(repositoryOf(`https://example.org/o/r${ending}`)).toBe('https://example.org/o/r');
});

it.each([undefined, 'o/r', 'https://token@example.org/o/r', 'https://example.org/o/r/tree/main'])(
  '%s is refused as a repository’s address',
  (argument) => {
    expect(() => repositoryOf(argument)).toThrow('https://HOST/OWNER/NAME');
  },
);
