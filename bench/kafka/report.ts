import { shown } from '../side-by-side/comparison.ts';
import { tableHead, tableRow } from '../side-by-side/turns.ts';
import { type Figures, quantile } from './load.ts';

export interface Row extends Partial<Figures> {
  readonly recordsPerSecond: number;
  readonly recordsPerBatch?: number;
  readonly logBytesPerRecord?: number;
  readonly brokerCpuNsPerRecord?: number;
}

const columns: readonly (readonly [head: string, field: keyof Row])[] = [
  ['records/s', 'recordsPerSecond'],
  ['p50 µs', 'latencyUs'],
  ['p99 µs', 'p99LatencyUs'],
  ['records/batch', 'recordsPerBatch'],
  ['log bytes/record', 'logBytesPerRecord'],
  ['broker CPU ns/record', 'brokerCpuNsPerRecord'],
  ['client CPU ns/record', 'cpuNsPerRecord'],
  ['client RSS MiB', 'rssMiB'],
  ['refused', 'refused'],
];

/** The median of each figure; of refused records, the sum. */
export function summaryOf(turns: readonly Row[]): Row {
  const figuresOf = (field: keyof Row): number[] => turns.flatMap((turn) => turn[field] ?? []);
  const medians = Object.fromEntries(columns.map(([, field]) => [field, quantile(figuresOf(field), 0.5)]));
  return { ...(medians as unknown as Row), refused: figuresOf('refused').reduce((sum, count) => sum + count, 0) };
}

export const head: string = tableHead(['case', 'client', 'sendonce / client', ...columns.map(([name]) => name)]);

export function linesOf(label: string, rows: ReadonlyMap<string, Row | null>): string[] {
  const ours = rows.get('sendonce')?.recordsPerSecond;
  return Array.from(rows, ([name, row]) => {
    if (row === null) return tableRow([label, name, 'failed']);
    const ratio = ours === undefined ? '' : (ours / row.recordsPerSecond).toFixed(2);
    return tableRow([label, name, ratio, ...columns.map(([, field]) => shown(row[field]))]);
  });
}
