import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { closingLine, countInto, readTestCounts } from './test-counts.ts';
import { repositoryRoot } from './workspaces.ts';

/** Runs vitest on one file with the reporter, and reads what it counted. */
function countsOf(code: string) {
  mkdirSync(join(repositoryRoot, '.cache'), { recursive: true });
  const folder = mkdtempSync(join(repositoryRoot, '.cache', 'counts-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'one.test.ts'), `import { beforeAll, describe, expect, it } from 'vitest';\n${code}`);
  const file = join(folder, 'counts.json');
  const vitest = join(repositoryRoot, 'node_modules/vitest/vitest.mjs');
  const { status } = spawnSync(process.execPath, [vitest, 'run', `--root=${folder}`, ...countInto(file)]);
  return readTestCounts(file, status);
}

describe('test counts', () => {
  it.each([
    [
      'passed, failed, skipped and left to do',
      "it('a', () => {}); it('b', () => { throw 1 }); it.skip('c'); it.todo('d');",
      [1, 1, 2],
    ],
    [
      'a service that did not start: what could not run has failed',
      "it('a', () => {}); describe('b', () => { beforeAll(() => { throw 1 }); it('c', () => {}); describe('d', () => { it('e', () => {}); }); });",
      [1, 2, 0],
    ],
    ['a file that does not load', "throw new Error('no');", [0, 1, 0]],
    ['an error beside the tests', "it('a', () => {}); void Promise.reject(new Error('no'));", [1, 1, 0]],
  ])('%s', (_, code, [passed, failed, skipped]) => {
    expect(countsOf(code)).toEqual({ passed, failed, skipped });
  });

  it.each([0, 1, null])('a run without readable counts failed, whatever it exited with (%s)', (status) => {
    const folder = mkdtempSync(join(tmpdir(), 'sendonce-counts-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    expect(readTestCounts(join(folder, 'missing.json'), status).failed).toBe(1);
    writeFileSync(join(folder, 'cut.json'), '{"passed": 3');
    expect(readTestCounts(join(folder, 'cut.json'), status).failed).toBe(1);
  });

  it('the closing line is plain', () => {
    expect(closingLine({ passed: 12, failed: 0, skipped: 1 })).toBe('12 passed, 0 failed, 1 skipped');
  });
});
