import { expect, it } from 'vitest';
import { internalTag, withInternalTags } from '../bundle-internal-subpaths.ts';
import { type ImportedName, listedSubpaths, subpathProblems } from './subpaths.ts';

const exported = (specifier: string, name: string, struckAs: ImportedName['struckAs'] = null): ImportedName => ({
  specifier,
  name,
  declaration: name,
  struckAs,
});

it('the first column of a table lists subpaths, and `sendonce` is the client', () => {
  const page = ['| `sendonce` | Or `sendonce/a`. |', '| `sendonce/b/c-d` | Words. |', '`sendonce/e`'].join('\n');
  expect(listedSubpaths(page)).toEqual(['@sendonce/client', '@sendonce/b/c-d']);
});

it('an internal subpath may leave unmarked what a supported one exports too', () => {
  const names = [exported('open', 'shared'), exported('inner', 'shared'), exported('inner', 'own', 'internal')];
  expect(subpathProblems(['open'], ['inner'], names)).toEqual([]);
});

it('a supported subpath may have deprecated names', () => {
  expect(subpathProblems(['open'], [], [exported('open', 'old', 'deprecated')])).toEqual([]);
});

it.each([
  ['neither listed nor internal', [], [], exported('a', 'x'), 'a must be in exactly one'],
  ['a mark in a supported subpath', ['a'], [], exported('a', 'x', 'internal'), 'a x is supported, but marked'],
  ['an unmarked internal name', [], ['a'], exported('a', 'x'), 'a x is in no supported subpath'],
  ['a listed subpath that is gone', ['a', 'b'], [], exported('a', 'x'), 'no package exports it'],
])('%s is a problem', (_, listed, internal, name, problem) => {
  expect(subpathProblems(listed, internal, [name])).toEqual([expect.stringContaining(problem)]);
});

it('each export gets one tag, also in a repeated build, and keeps its line and its docstring', () => {
  const tag = `/** ${internalTag} */`;
  const built = [
    "export { a, type B, c as d, kept } from './a.ts';",
    '/** Words. */',
    'export declare function e(): void;',
    'export type F = string;',
  ].join('\n');
  const marked = withInternalTags(built, ['kept']);
  expect(marked.split('\n')).toEqual([
    `export { ${tag} a, ${tag} type B, ${tag} c as d, kept } from './a.ts';`,
    `/** Words. ${internalTag} */`,
    'export declare function e(): void;',
    `${tag} export type F = string;`,
  ]);
  expect(withInternalTags(marked, ['kept'])).toBe(marked);
  expect(withInternalTags(marked, ['a', 'B', 'd', 'kept', 'e', 'F'])).toBe(built);
});
