import { type CrashPoint, crashPoints, type Durability, hostVanishes } from './crash-points.ts';

const columns: readonly (readonly [Durability, string])[] = [
  ['transaction', 'Postgres, PGlite'],
  ['lease', 'Redis'],
  ['memory', 'Memory'],
];

/**
 * Renders the crash table of docs/reference/deduplication.md. Each cell has the final number of effects, and the outcome in the process
 * that takes over.
 */
export function crashTable(): string {
  const rows = crashPoints.map((point) => row([point.name, ...columns.map(([durability]) => cell(point, durability))]));
  const names = ['The process dies', ...columns.map(([, name]) => name)];
  const vanished = row(['at any point, with its host', ...columns.map(([durability]) => hostVanishes[durability])]);
  return [row(names), row(names.map(() => '---')), ...rows, vanished].join('\n');
}

function cell({ holds }: CrashPoint, durability: Durability): string {
  const { effects, outcome, why } = holds[durability];
  return `${effects === 1 ? '1' : `**${effects}**`}, ${outcome}: ${why}`;
}

function row(cells: readonly string[]): string {
  return `| ${cells.join(' | ')} |`;
}
