import { expect, test } from 'vitest';
import { checks } from '../src/doctor/accept.ts';
import * as texts from '../src/program/help.ts';
import { doubtNames } from '../src/verify/comparison.ts';
import { sendonce } from './command.testkit.ts';

test.for([
  ['doctor', 'check', checks.filter((name) => name.includes('.'))],
  ['outbox verify', 'reason for holding an event back', doubtNames],
] as const)('the help of %s explains every %s', async ([command, , names]) => {
  const { out } = await sendonce(`${command} --help`);
  expect(names.filter((name) => !out.includes(`\n  ${name}  `))).toEqual([]);
});

test.for(['status', 'find', 'tail', 'send', 'doctor', 'skip', 'pause', 'rewind', 'outbox verify', 'outbox run-now'])(
  'the help of %s gives its exit codes',
  async (command) => {
    expect(await sendonce(`${command} --help`)).toEqual({
      code: 0,
      out: expect.stringMatching(/^Exit codes/m),
      err: '',
    });
  },
);

test('the explanations in the help fit a terminal of 80 columns', () => {
  const lines = Object.values(texts).flatMap((text) => text.split('\n'));
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
});
