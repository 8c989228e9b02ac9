/**
 * Each case in a process of its own, on one core where the system can hold it there:
 *
 *   npm run core -w bench -- [WORD …] [--before FOLDER] [--rounds 1]
 *
 * `--before` names another clone of this repository, after its `npm ci`. Its packages and ours take short turns under the same
 * load, in new processes each round, and all turns count. Without it the best round counts.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpus } from 'node:os';
import { resolve } from 'node:path';
import { argumentsOr } from '../../tests/arguments.ts';
import {
  nowAndBefore,
  nowAndBeforeHeads,
  type Speed,
  tableHead,
  tableRow,
  takeTurns,
  withPackagesOf,
} from '../side-by-side/turns.ts';
import { bars, benchCases, type Figures } from './cases.ts';

const oneCore = spawnSync('taskset', ['--version']).status === 0 ? ['taskset', '--cpu-list', '0'] : [];
const { values, positionals: wanted } = argumentsOr(
  'usage: npm run core -w bench -- [WORD …] [--before FOLDER] [--rounds 1]',
  {
    allowPositionals: true,
    options: { before: { type: 'string' }, rounds: { type: 'string', default: '1' } },
  },
);
const rounds = Number(values.rounds);
const secondsOfTurns = 3;
const chosen = benchCases.filter(({ name }) => wanted.length === 0 || wanted.some((word) => name.includes(word)));
if (chosen.length === 0) {
  console.error(
    `No case has one of ${wanted.join(', ')} in its name. Cases: ${benchCases.map(({ name }) => name).join(', ')}`,
  );
  process.exit(2);
}

function commandOf(name: string, flags: readonly string[] = []): string[] {
  const program = resolve(import.meta.dirname, 'run-case.ts');
  return [...oneCore, process.execPath, '--conditions=@sendonce/source', ...flags, program, name];
}

function bestRound(name: string): Figures {
  const [program, ...args] = commandOf(name);
  const run = () => JSON.parse(execFileSync(program!, args, { encoding: 'utf8' })) as Figures;
  return Array.from({ length: rounds }, run).reduce((best, next) =>
    next.recordsPerSecond > best.recordsPerSecond ? next : best,
  );
}

async function compareWith(clone: string): Promise<void> {
  console.log(tableHead(['case', ...nowAndBeforeHeads]));
  const clones = [resolve(import.meta.dirname, '../..'), clone];
  for (const { name } of chosen) {
    const commands = clones.map((each) => commandOf(name, withPackagesOf(each)));
    const speeds: Speed[][] = [];
    while (speeds.length < rounds) speeds.push(await takeTurns(commands, secondsOfTurns));
    console.log(tableRow([name, ...nowAndBefore(speeds)]));
  }
}

const count = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const ms = (value: number | null): string => (value === null ? '' : value.toFixed(2));

console.log(
  `Node ${process.version}, ${cpus()[0]!.model.trim()}, ${oneCore.length > 0 ? 'held on one core' : `${cpus().length} cores`}\n`,
);

function print(name: string, figures: Figures): void {
  const { recordsPerSecond, cpuNsPerRecord, p50Ms, p99Ms, heapMiB, buffersMiB } = figures;
  console.log(
    `| ${name} | ${count.format(recordsPerSecond)} | ${count.format(cpuNsPerRecord)} | ${ms(p50Ms)} | ${ms(p99Ms)} | ${heapMiB.toFixed(0)} | ${buffersMiB.toFixed(0)} |`,
  );
}

function measureAlone(): void {
  console.log(tableHead(['case', 'records/s', 'CPU ns/record', 'p50 ms', 'p99 ms', 'heap MiB', 'buffers MiB']));
  const all = new Map<string, Figures>();
  for (const { name } of chosen) {
    const figures = bestRound(name);
    all.set(name, figures);
    print(name, figures);
  }
  if (chosen.length < benchCases.length) return;
  console.log();
  for (const { what, holds } of bars) console.log(`${holds(all) ? 'holds ' : 'MISSED'}  ${what}`);
}

if (values.before === undefined) measureAlone();
else await compareWith(values.before);
