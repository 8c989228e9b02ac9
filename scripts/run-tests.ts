import { spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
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
const { status } = spawnSync(
  process.execPath,
  [
    join(repositoryRoot, 'node_modules/vitest/vitest.mjs'),
    'run',
    // Long tests report each file as it ends; the others only failures and progress.
    projects.includes('long') || projects.includes('guarantee') ? '--reporter=default' : '--reporter=minimal',
    '--silent=passed-only',
    ...countInto(countsFile),
    ...(projects.length === 0 ? ['--project=unit', '--project=services'] : []),
    ...args,
  ],
  { cwd: repositoryRoot, stdio: 'inherit' },
);
const counts = readTestCounts(countsFile, status);
const line = closingLine(counts);
// For .ci/run: npm itself prints more after this when a test failed.
writeFileSync(join(reports, 'closing-line.txt'), `${line}\n`);
if (missing.length > 0 && counts.failed > 0)
  console.log(`Missing on this machine: ${missing.join(', ')}. See the list at the start.`);
console.log(line);
if (status !== 0 || counts.failed > 0) process.exitCode = 1;
