import { type CrashPoint, crashPoints, type Durability, hostVanishes } from './crash-points.ts';

const columns: readonly (readonly [Durability, string])[] = [
  ['transaction', 'Postgres, PGlite'],
  ['lease', 'Redis'],
  ['memory', 'Memory'],
];

/** Three crash points share this description. They become one row of the table for as long as their results are equal. */
const beforeEffect = 'before the handler has had its effect';

/** Each crash point in words that need no knowledge of the store's steps, since a reader may look at one row alone. */
const moments: Readonly<Record<CrashPoint['id'], string>> = {
  'before-claim': beforeEffect,
  'after-claim': beforeEffect,
  'during-handler': beforeEffect,
  'after-effect': 'after the handler’s effect, but before the idempotency key is stored as done',
  'after-mark': 'after the idempotency key is stored as done, but before the offset is committed to Kafka',
};
const withHost = 'at any moment, together with its host, as in a power cut';

/** Renders the crash table of docs/reference/deduplication.md. Each cell has the final number of effects, and what the next consumer does. */
export function crashTable(): string {
  const rows = crashPoints.map((point) =>
    row([moments[point.id], ...columns.map(([durability]) => cell(point, durability))]),
  );
  const names = ['The process dies', ...columns.map(([, name]) => name)];
  const vanished = row([withHost, ...columns.map(([durability]) => hostVanishes[durability])]);
  return [row(names), row(names.map(() => '---')), ...new Set(rows), vanished].join('\n');
}

function cell({ holds }: CrashPoint, durability: Durability): string {
  const { effects, outcome } = holds[durability];
  const next = outcome === 'duplicate' ? 'skips the event' : 'runs the handler';
  return `${effects === 1 ? '1 effect' : `**${effects} effects**`}: the next consumer ${next}`;
}

function row(cells: readonly string[]): string {
  return `| ${cells.join(' | ')} |`;
}
