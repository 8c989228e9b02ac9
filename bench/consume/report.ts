import { quantile } from '../kafka/load.ts';
import { shown } from '../side-by-side/comparison.ts';
import { tableHead, tableRow } from '../side-by-side/turns.ts';
import type { Reading } from './read-backlog.ts';

/** The medians of a client's rounds, and the range of its rates. */
export interface Summary extends Reading {
  readonly slowest: number;
  readonly fastest: number;
}

export function summaryOf(readings: readonly Reading[]): Summary {
  const all = (field: Exclude<keyof Reading, 'timedFrom'>): number[] => readings.map((reading) => reading[field]);
  return {
    records: quantile(all('records'), 0.5),
    recordsPerSecond: quantile(all('recordsPerSecond'), 0.5),
    slowest: Math.min(...all('recordsPerSecond')),
    fastest: Math.max(...all('recordsPerSecond')),
    cpuNsPerRecord: quantile(all('cpuNsPerRecord'), 0.5),
    rssMiB: quantile(all('rssMiB'), 0.5),
    timedFrom: readings[0]!.timedFrom,
  };
}

export const head: string = tableHead([
  'case',
  'client',
  'records/s',
  'slowest',
  'fastest',
  'CPU ns/record',
  'RSS MiB',
  '% read',
  'timed from',
]);

export function linesOf(label: string, backlogRecords: number, rows: ReadonlyMap<string, Summary | null>): string[] {
  return Array.from(rows, ([name, row]) => {
    if (row === null) return tableRow([label, name, 'failed']);
    const percentRead = (100 * row.records) / backlogRecords;
    const figures = [row.recordsPerSecond, row.slowest, row.fastest, row.cpuNsPerRecord, row.rssMiB, percentRead];
    return tableRow([label, name, ...figures.map(shown), row.timedFrom]);
  });
}
