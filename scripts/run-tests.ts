import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { howToGet } from '@sendonce/test-services/programs';
import { programsNeededBy } from './needed-programs.ts';
import { setUpMachine } from './set-up.ts';
import { closingLine, countInto, readTestCounts } from './test-counts.ts';
import { repositoryRoot } from './workspaces.ts';

/**
 * `npm test`: sets up the machine, runs every suite but the long ones (`npm run test:long`), and ends with one line that counts the tests.
 * Arguments go to vitest: `npm test -- packages/transport-memory -t M2`.
 */
const reports = join(repositoryRoot, 'reports');
const countsFile = join(reports, 'test-counts.json');
mkdirSync(reports, { recursive: true });
rmSync(countsFile, { force: true });

// Tests start hundreds of processes from the sources. With a cache each begins in a third of the processor time.
process.env.NODE_COMPILE_CACHE = join(repositoryRoot, 'node_modules/.cache/compiled');

const args = process.argv.slice(2);
const projects: string[] = args.join(' ').match(/(?<=--project[= ])\S+/g) ?? [];
const missing = projects.join() === 'unit' ? [] : setUpMachine(projects.includes('long'));
const vitest = join(repositoryRoot, 'node_modules/vitest/vitest.mjs');
const selection = [...(projects.length === 0 ? ['--project=unit', '--project=services'] : []), ...args];

/** Returns the selected test files that need a missing program. */
function filesThatCannotRun(): string[] {
  const list = [vitest, 'list', ...selection, '--filesOnly', '--json'];
  const files: { file: string }[] = JSON.parse(
    execFileSync(process.execPath, list, { cwd: repositoryRoot, encoding: 'utf8' }),
  );
  return files
    .filter(({ file }) => programsNeededBy(file, process.env).some((program) => missing.includes(program)))
    .map(({ file }) => relative(repositoryRoot, file));
}

// In CI nothing is left out, so a missing program fails its tests.
const leftOut = missing.length === 0 || process.env.CI ? [] : filesThatCannotRun();

function reportMissing(): void {
  if (missing.length === 0) return;
  const effect =
    leftOut.length > 0
      ? `${leftOut.length} test files are left out, and do not count as passed`
      : 'tests that need it fail';
  console.log(`This machine lacks ${missing.map(({ names }) => names[0]).join(', ')}: ${effect}. To install:`);
  console.log(howToGet(missing).replaceAll(/^/gm, '  '));
}

reportMissing();
const { status } = spawnSync(
  process.execPath,
  [
    vitest,
    'run',
    // Long tests report each file as it ends; the others only failures and progress.
    projects.includes('long') || projects.includes('guarantee') ? '--reporter=default' : '--reporter=minimal',
    '--silent=passed-only',
    ...countInto(countsFile),
    ...selection,
  ],
  { cwd: repositoryRoot, stdio: 'inherit', env: { ...process.env, TESTS_LEFT_OUT: JSON.stringify(leftOut) } },
);
const counts = readTestCounts(countsFile, status);
const line = closingLine(counts);
// For .ci/run: npm itself prints more after this when a test failed.
writeFileSync(join(reports, 'closing-line.txt'), `${line}\n`);
reportMissing();
console.log(line);
if (status !== 0 || counts.failed > 0) process.exitCode = 1;
