import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { loadEnvFile } from './env-file.ts';

function variablesIn(content: string | Buffer, warn: (text: string) => void = expect.fail): Record<string, string> {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-env-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, '.env'), content);
  const environment = {};
  loadEnvFile(join(folder, '.env'), environment, warn);
  return environment;
}

describe.each([
  ['LF', (text: string) => text],
  ['CRLF and a byte order mark', (text: string) => `\uFEFF${text.replaceAll('\n', '\r\n')}`],
  ['CR alone', (text: string) => text.replaceAll('\n', '\r')],
  ['CRLF that was converted twice', (text: string) => text.replaceAll('\n', '\r\r\n')],
  ['UTF-16, as PowerShell saves it', (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le')],
])('--env-file, in a file with %s,', (_, saved) => {
  it.each([
    ['a line of spaces', '  '],
    ['an indented comment', '  # The stores'],
    ['an indented comment with an assignment', '# Old:\n\t# B=3'],
    ['an indented comment with an open quote', '# Old:\n  # C="3'],
    ['a line without an equals sign', '[stores]'],
    ['a line without a name', '=3'],
  ])('skips %s', (_, line) => {
    expect(variablesIn(saved(`A=1\n${line}\nB="2"\n${line}`))).toEqual({ A: '1', B: '2' });
  });

  it.each([
    ['\tA\t=\t1\t', '1'],
    ['  export  A = "1"', '1'],
    ['export\tA=1', '1'],
    ['export A=', ''],
    ['A= ', ''],
    ['A= # none', ''],
    ['A=1\nA=3', '3'],
    ['A=a b=c # note', 'a b=c'],
    ['A=a#b', 'a'],
    ['A={"a":"b"}', '{"a":"b"}'],
    ['A=" a#b " # "note" C=3', ' a#b '],
    ['A="a\n  C=3\n\n  # b\n"', 'a\n  C=3\n\n  # b\n'],
    ['A="a\\nb"', 'a\nb'],
    ["A='a\\nb'", 'a\\nb'],
    ['A=`a\'"b`', 'a\'"b'],
    ['A="C:\\certs\\root.pem"', 'C:\\certs\\root.pem'],
    ['A="a"#note', 'a'],
    ["A='a'# the users'", 'a'],
    ['A="a#b', '"a#b'],
  ])('reads %j, and the variable after it', (line, value) => {
    expect(variablesIn(saved(`${line}\nB=2\n`))).toEqual({ A: value, B: '2' });
  });

  function load(text: string) {
    const warnings: string[] = [];
    return { variables: variablesIn(saved(text), (warning) => warnings.push(warning)), warnings };
  }

  it.each([
    '"a:1","b:2"',
    '"ab\\" #cd"',
    '"ab\\"#cd" # note',
    '"ab\\"cd"',
    '"ab\\"#cd"',
    "'it''s'",
    '`a` b # note',
    '""a""',
    '"a" C=3',
  ])('cuts %s as Node does, and warns without the value', (value) => {
    const text = `# Stores\n\nexport A=${value}\nB=2\n`;
    expect(load(text)).toEqual({
      variables: parseEnv(text),
      warnings: [
        '--env-file, line 3: the text after the closing quote of A is ignored. Enclose the whole value in a kind of quote that it does not contain.',
      ],
    });
  });

  it.each(['A=`x1\nB=2\n# Run `npm start`', 'A="x1\nB=2\nC="3"', 'A="x1\nB=2\nC=""', 'A="x1\nB=2\nC="#fff"'])(
    'names both lines when a quote hides later variables, as in %j',
    (text) => {
      expect(load(text)).toEqual({
        variables: parseEnv(text),
        warnings: [expect.stringMatching(/line 1: the quote that opens A closes only on line 3,/)],
      });
    },
  );

  it('warns of each variable that is cut', () => {
    expect(load('a="1"x\nB="2"x').warnings.join()).toMatch(/line 1.* a is.*line 2.* B is/);
  });

  it.each([
    '#KEY="first\nhunter2="\nB="2"',
    'A="x\nKEY="first\nhunter2="\nB="2"',
    'URL: redis://app:hunter2@host?name="a"&db=1',
  ])('does not print a part of a value that is read as a name, as in %j', (text) => {
    const { warnings } = load(text);
    expect(warnings.at(-1)).toContain('a value');
    expect(warnings.join()).not.toContain('hunter2');
  });
});

it.each([
  [
    'reads lines that end in CR before one that was appended with LF',
    '# Stores\rA=1\rB=2\rC=3\n',
    { A: '1', B: '2', C: '3' },
  ],
  [
    'drops a stray CR in a value',
    'A=postgres://app:pw\r@host/db\nB="2\r"\n',
    { A: 'postgres://app:pw@host/db', B: '2' },
  ],
  ['drops a stray CR in its only line', 'A=postgres://app:pw\r@host/db', { A: 'postgres://app:pw@host/db' }],
])('--env-file %s', (_, text, variables) => {
  expect(variablesIn(text)).toEqual(variables);
});
