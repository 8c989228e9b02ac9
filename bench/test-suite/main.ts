/**
 * How long one test of an application takes with the set-up of the guide's Testing page:
 *
 *   npm run bench:test-suite [-- --tests 50 --before COMMIT]
 *
 * With `--before`, the packages of that commit run the same test. The two take turns, so whatever slows the machine slows both alike.
 */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { checkOutRelease } from '@sendonce/test-services/releases';
import { countsOf, quantile } from '../outbox/measuring.ts';
import { TurnTaker, tableHead, tableRow, withPackagesOf } from '../side-by-side/turns.ts';
import type { TestTimes } from './one-test.ts';

const { values } = parseArgs({ options: { tests: { type: 'string', default: '50' }, before: { type: 'string' } } });
const { tests } = countsOf(values, ['tests']);

using running = new DisposableStack();

async function start(name: string, nodeOptions: readonly string[]) {
  const program = join(import.meta.dirname, 'one-test.ts');
  const command = [process.execPath, '--conditions=@sendonce/source', ...nodeOptions, program];
  return { name, taker: running.use(await TurnTaker.start<TestTimes>(command)), times: [] as TestTimes[] };
}

const subjects = [await start('now', [])];
if (values.before !== undefined) {
  const { tree } = running.adopt(checkOutRelease(values.before), (release) => release.remove());
  subjects.push(await start(values.before, withPackagesOf(tree)));
}
for (let turn = 0; turn < tests; turn++) {
  for (const { taker, times } of turn % 2 === 0 ? subjects : subjects.toReversed())
    times.push(await taker.measure(turn));
}

const median = (all: readonly number[]): string => quantile(all, 0.5).toFixed(0);
console.log(tableHead([`Median of ${tests} tests`, 'ms per test', 'in createClient', 'CPU', 'waiting for timers']));
for (const { name, times } of subjects) {
  const fields = ['totalMs', 'startMs', 'cpuMs', 'waitingMs'] as const;
  console.log(tableRow([name, ...fields.map((field) => median(times.map((each) => each[field])))]));
}
