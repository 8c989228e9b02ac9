/**
 * Each case in a process of its own, on one core where the system can hold it there:
 *
 *   npm run bench -- [WORD …] [--before FOLDER] [--rounds 1]
 *
 * `--before` names another clone of this repository, after its `npm ci`. The two take turns, and the best round of each counts.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpus } from 'node:os';
import { resolve } from 'node:path';
import { argumentsOr } from '../../tests/arguments.ts';
import { bars, benchCases, type Figures } from './cases.ts';

const oneCore = spawnSync('taskset', ['--version']).status === 0 ? ['taskset', '--cpu-list', '0'] : [];
const { values, positionals: wanted } = argumentsOr('usage: npm run bench -- [WORD …] [--before FOLDER] [--rounds 1]', {
  allowPositionals: true,
  options: { before: { type: 'string' }, rounds: { type: 'string', default: '1' } },
});
const clones = [resolve(import.meta.dirname, '../..'), ...(values.before === undefined ? [] : [values.before])];
const chosen = benchCases.filter(({ name }) => wanted.length === 0 || wanted.some((word) => name.includes(word)));
if (chosen.length === 0) {
  console.error(
    `No case has one of ${wanted.join(', ')} in its name. Cases: ${benchCases.map(({ name }) => name).join(', ')}`,
  );
  process.exit(2);
}

function run(clone: string, name: string): Figures {
  const command = [
    ...oneCore,
    process.execPath,
    '--conditions=@sendonce/source',
    resolve(clone, 'bench/core/run-case.ts'),
    name,
  ];
  return JSON.parse(execFileSync(command[0]!, command.slice(1), { encoding: 'utf8' })) as Figures;
}

/** The best round of each clone. */
function byTurns(name: string): Figures[] {
  const best = clones.map((clone) => run(clone, name));
  for (let round = 1; round < Number(values.rounds); round++) {
    for (const [index, clone] of clones.entries()) {
      const figures = run(clone, name);
      if (figures.recordsPerSecond > best[index]!.recordsPerSecond) best[index] = figures;
    }
  }
  return best;
}

const count = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const ms = (value: number | null): string => (value === null ? '' : value.toFixed(2));

console.log(
  `Node ${process.version}, ${cpus()[0]!.model.trim()}, ${oneCore.length > 0 ? 'held on one core' : `${cpus().length} cores`}\n`,
);
console.log('| case | records/s | CPU ns/record | p50 ms | p99 ms | heap MiB | buffers MiB |');
console.log('| --- | ---: | ---: | ---: | ---: | ---: | ---: |');

function print(name: string, figures: Figures): void {
  const { recordsPerSecond, cpuNsPerRecord, p50Ms, p99Ms, heapMiB, buffersMiB } = figures;
  console.log(
    `| ${name} | ${count.format(recordsPerSecond)} | ${count.format(cpuNsPerRecord)} | ${ms(p50Ms)} | ${ms(p99Ms)} | ${heapMiB.toFixed(0)} | ${buffersMiB.toFixed(0)} |`,
  );
}

const all = new Map<string, Figures>();
for (const { name } of chosen) {
  const [now, before] = byTurns(name) as [Figures, Figures?];
  all.set(name, now);
  print(name, now);
  if (before !== undefined) print(`${name}, before`, before);
}
if (chosen.length === benchCases.length) {
  console.log();
  for (const { what, holds } of bars) console.log(`${holds(all) ? 'holds ' : 'MISSED'}  ${what}`);
}
