/**
 * How long the first test of a file takes, and each further one, with the test bed and with a hand-written set-up:
 *
 *   npm run test-suite -w bench [-- --files 3 --tests 20 --before COMMIT]
 *
 * Each file is a new process, as in a test runner, and has `--tests` further tests. With `--before`, the packages of that commit run the
 * hand-written set-up too. The set-ups take turns, so whatever slows the machine slows all alike.
 */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { checkOutRelease } from '@sendonce/test-services/releases';
import { countsOf, quantile } from '../outbox/measuring.ts';
import { TurnTaker, tableHead, tableRow, withPackagesOf } from '../side-by-side/turns.ts';
import type { TestTimes } from './one-test.ts';
import { type SetUpName, setUps } from './set-ups.ts';

const { values } = parseArgs({
  options: {
    files: { type: 'string', default: '3' },
    tests: { type: 'string', default: '20' },
    before: { type: 'string' },
  },
});
const { files, tests } = countsOf(values, ['files', 'tests']);

function subjectOf(name: string, setUp: SetUpName, nodeOptions: readonly string[] = []) {
  const program = join(import.meta.dirname, 'one-test.ts');
  const command = [process.execPath, '--conditions=@sendonce/source', ...nodeOptions, program, setUp];
  return { name, command, first: [] as TestTimes[], further: [] as TestTimes[] };
}

using releases = new DisposableStack();
const subjects = (Object.keys(setUps) as SetUpName[]).map((name) => subjectOf(name, name));
if (values.before !== undefined) {
  const { tree } = releases.adopt(checkOutRelease(values.before), (release) => release.remove());
  subjects.push(subjectOf(`Hand-written, at ${values.before}`, 'Hand-written on PGlite', withPackagesOf(tree)));
}

for (let file = 0; file < files; file++) {
  using running = new DisposableStack();
  const started = [];
  for (const subject of subjects)
    started.push({ ...subject, taker: running.use(await TurnTaker.start<TestTimes>(subject.command)) });
  for (let turn = 0; turn <= tests; turn++) {
    for (const { taker, first, further } of (file + turn) % 2 === 0 ? started : started.toReversed())
      (turn === 0 ? first : further).push(await taker.measure(turn));
  }
}

function median(times: readonly TestTimes[], field: keyof TestTimes): string {
  const all = times.map((each) => each[field]);
  return quantile(all, 0.5).toFixed(0);
}

const title = `Median ms, of ${files} files with ${tests + 1} tests`;
console.log(tableHead([title, 'First test', 'Each further test', 'of which set-up', 'CPU', 'waiting']));
for (const { name, first, further } of subjects) {
  const fields = ['totalMs', 'startMs', 'cpuMs', 'waitingMs'] as const;
  console.log(tableRow([name, median(first, 'totalMs'), ...fields.map((field) => median(further, field))]));
}
