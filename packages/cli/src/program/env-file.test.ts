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
    ['A="a#b', '"a#b'],
  ])('reads %j, and the variable after it', (line, value) => {
    expect(variablesIn(saved(`${line}\nB=2\n`))).toEqual({ A: value, B: '2' });
  });
});
