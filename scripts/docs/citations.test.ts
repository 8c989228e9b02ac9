import { expect, it } from 'vitest';
import { citationProblems, shippedCitationProblems } from './citations.ts';

const rulesPage = ['# Rules', '', '**C1 Encode once.** As in C2.'].join('\n');
const listed = ' * P1: It happened (a client)\n';
const tested = { path: 'packages/a/src/a.test.ts', text: `${listed}test('C1, P1: …')` };

it('a number that the page of rules explains may be cited, and what only looks like one too', () => {
  const source = { path: 'a.ts', text: '// C1 and P1; [A-Z0-9], UTF8, 0xC7, B12x' };
  expect(citationProblems(rulesPage, [tested, source])).toEqual([]);
});

it('a number that leads nowhere is named with its location', () => {
  const source = { path: 'docs/a.md', text: 'Words.\nSee C1 to C3.' };
  expect(citationProblems(rulesPage, [tested, source])).toEqual([
    'docs/a.md:2: cites C3, which docs/internals/rules.md does not explain',
  ]);
});

it('a rule that no test cites is named', () => {
  const source = { path: 'packages/a/src/a.test.ts', text: `${listed}test('C1: …')` };
  expect(citationProblems(rulesPage, [source])).toEqual([
    'docs/internals/rules.md: no test cites P1, so nothing shows that it is kept',
  ]);
});

it('a shipped docstring may not cite a rule, but the code beside it may contain such a word', () => {
  const text = "/** Words. */\ntype Rule = 'C2';\n/**\n * Encoded once (rule C1).\n */";
  expect(shippedCitationProblems([{ path: 'a.d.ts', text }])).toEqual([
    'a.d.ts: a docstring cites C1; say the fact in words, and cite the rule in a // comment',
  ]);
});
