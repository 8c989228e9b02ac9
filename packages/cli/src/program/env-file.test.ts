import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { loadEnvFile } from './env-file.ts';

function variablesIn(content: string | Buffer): Record<string, string> {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-env-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, '.env'), content);
  const environment = {};
  loadEnvFile(join(folder, '.env'), environment);
  return environment;
}

describe.each([
  ['LF', (text: string) => text],
  ['CRLF and a byte order mark', (text: string) => `\uFEFF${text.replaceAll('\n', '\r\n')}`],
  ['CR alone', (text: string) => text.replaceAll('\n', '\r')],
  ['CRLF that was converted twice', (text: string) => text.replaceAll('\n', '\r\r\n')],
  ['UTF-16, as PowerShell saves it', (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le')],
  ['big-endian UTF-16', (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()],
])('--env-file, in a file with %s,', (_, saved) => {
  it.each([
    ['a line of spaces', '  '],
    ['an indented comment', '  # The stores'],
    ['an indented comment with an assignment', '# Old:\n\t# B=3'],
    ['an indented comment with an open quote', '# Old:\n  # C="3'],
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
    ['A="a', '"a'],
    ['A="{"a":"b"}"', '{"a":"b"}'],
    ['A="ab\\"#cd" # note', 'ab\\"#cd'],
    ['A="C:\\certs\\"', 'C:\\certs\\'],
    ['A="a\nb c"\nA=3', '3'],
  ])('reads %j, and the variable after it', (line, value) => {
    expect(variablesIn(saved(`${line}\nB=2\n`))).toEqual({ A: value, B: '2' });
  });

  it.each(['hunter2', '=hunter2', 'set A=hunter2', '$env:A="hunter2"', '"A=hunter2"', 'A hunter2'])(
    'refuses the line %j by its number, without quoting it',
    (line) => {
      expect(() => variablesIn(saved(`A="1\n2"\n\n${line}\nB=2\n`))).toThrow(
        /^Line 4 of \S+\.env is not of the form name=value\. Correct it, or put # before it\.$/,
      );
    },
  );
});

const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

it.for<[string, Buffer[], number]>([
  ['UTF-16 after UTF-8', [Buffer.from('A=1\r\n'), utf16('A=hunter2\r\n')], 2],
  ['UTF-16 after an unfinished line', [Buffer.from('B=2\nA=1'), utf16('A=hunter2\r\n')], 2],
  ['UTF-16 after an unfinished comment', [Buffer.from('A=1\n# end'), utf16('A=hunter2')], 2],
  ['UTF-8 after UTF-16', [utf16('\uFEFFA=1\r\n'), Buffer.from('A=hunter2\n')], 2],
  ['UTF-16 without a byte order mark', [utf16('A=hunter2\r\n')], 1],
  ['Windows-1252', [latin1('A=1\nB=hunter2\x80\n')], 2],
  ['Windows-1252 in a later line of a value', [latin1('A="1\n\n# hunter2é"\n')], 3],
])('--env-file refuses %s', ([, parts, line]) => {
  const message = expect.stringMatching(
    new RegExp(`^Line ${line} of \\S+\\.env is in an unreadable encoding.* as UTF-8\\.$`),
  );
  expect(() => variablesIn(Buffer.concat(parts))).toThrow(
    expect.objectContaining({ code: 'CONFIG', fields: ['--env-file'], message }),
  );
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
  ['skips comments in Windows-1252', latin1('# für\nA=1 # für\n'), { A: '1' }],
  ['reads concatenated files', '\uFEFFA=1\n\uFEFF# b\n\uFEFFB=2', { A: '1', B: '2' }],
  ['drops a stray CR in its only line', 'A=postgres://app:pw\r@host/db', { A: 'postgres://app:pw@host/db' }],
])('--env-file %s', (_, text, variables) => {
  expect(variablesIn(text)).toEqual(variables);
});
