import type { ChaosResult } from './results.ts';

const count = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });

type Column = readonly [name: string, of: (runs: readonly ChaosResult[]) => number];

function sum(of: (audit: ChaosResult['audit']) => number): Column[1] {
  return (runs) => runs.reduce((total, { audit }) => total + of(audit), 0);
}

const columns: readonly Column[] = [
  ['Seeds', (runs) => runs.length],
  ['Sent', sum(({ sent }) => sent)],
  ['Acknowledged', sum(({ acknowledged }) => acknowledged)],
  ['Failed', sum(({ failedNotStored, failedUnknown }) => failedNotStored + failedUnknown)],
  ['Pending', sum(({ pending }) => pending)],
  ['Duplicated', sum(({ duplicates }) => duplicates)],
  ['Lost', sum(({ lost }) => lost)],
  ['Reordered', sum(({ disorder }) => disorder)],
  ['Wrong status', sum(({ wrongFates }) => wrongFates)],
];

/** Has one row for each client. Latencies are left out: the clients run with different timeouts and numbers of seeds, so they compare nothing. */
export function summaryTable(results: readonly ChaosResult[]): string {
  const rows = [...new Set(results.map(({ client }) => client))].map((client) => {
    const runs = results.filter((result) => result.client === client);
    return [client, ...columns.map(([, of]) => count.format(of(runs)))];
  });
  const head = ['Client', ...columns.map(([name]) => name)];
  return [head, ['---', ...columns.map(() => '---:')], ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}
