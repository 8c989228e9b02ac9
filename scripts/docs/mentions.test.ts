import { expect, it } from 'vitest';
import { mentionProblems, mentionsOf } from './mentions.ts';

const runbook = 'docs/reference/runbook.md';

it.each([
  [`see ${runbook}.`, [[runbook, null]]],
  [`@see ${runbook}#dead-letters`, [[runbook, 'dead-letters']]],
  [`see "Outbox" in ${runbook}`, [[runbook, 'Outbox']]],
  ['see "Outbox" in the runbook.', [[runbook, 'Outbox']]],
  ['follow "Add partitions" in the manual', [[null, 'Add partitions']]],
  [
    `See ${runbook}, "Fenced" and "Retries".`,
    [
      [runbook, 'Fenced'],
      [runbook, 'Retries'],
    ],
  ],
  [`"See ${runbook}, \\"Fenced\\"."`, [[runbook, 'Fenced']]],
  [`/**\n * See "Dead\n * letters" in\n * ${runbook}.\n */`, [[runbook, 'Dead letters']]],
  [`'see "Outbox" ' +\n    'in the runbook.'`, [[runbook, 'Outbox']]],
  ['https://example.org/docs/page.md, and the manual assignment of "orders"', []],
])('the pages and headings in %j are found', (text, expected) => {
  expect(mentionsOf(text).map(({ page, heading }) => [page, heading])).toEqual(expected);
});

it('a mention is reported with its file unless the manual has its page and heading', () => {
  const manual = new Map([
    [runbook, '# Runbook\n## Dead letters'],
    ['docs/guide/changing.md', '# Changing\n## Add partitions'],
  ]);
  const problemsOf = (text: string): string[] => mentionProblems([{ path: 'a.ts', text }], manual);
  expect(problemsOf(`"Dead letters" in the runbook, ${runbook}#dead-letters, "Add partitions" in the manual`)).toEqual(
    [],
  );
  expect(problemsOf('docs/guide/gone.md; "Add partitions" in the runbook; "Gone" in the manual')).toEqual([
    'a.ts: mentions docs/guide/gone.md, which is not there',
    `a.ts: mentions "Add partitions" in ${runbook}, and there is no such heading`,
    'a.ts: mentions "Gone" in the manual, and there is no such heading',
  ]);
});
