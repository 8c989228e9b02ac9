import { tableHead, tableRow } from './turns.ts';

/** Each client's rate in one case. A client that failed has `null`, and one that does not support the case is absent. */
export type Rates = ReadonlyMap<string, { readonly recordsPerSecond: number } | null>;

/** These show what the machine can do, but a Node service cannot choose them. */
const references = new Set(['probe', 'franz-go', 'java']);
const isOurs = (name: string): boolean => /^(sendonce|before)/.test(name);

export const shown = (figure: number = Number.NaN): string =>
  Number.isNaN(figure) ? '' : figure.toLocaleString('en', { maximumFractionDigits: figure < 100 ? 1 : 0 });

function fastestPeerOf(rates: Rates): { readonly name: string; readonly recordsPerSecond: number } | null {
  const peers = [...rates].flatMap(([name, rate]) =>
    rate === null || isOurs(name) || references.has(name) ? [] : { name, ...rate },
  );
  return peers.toSorted((a, b) => b.recordsPerSecond - a.recordsPerSecond)[0] ?? null;
}

function rateCell(rates: Rates, name: string): string {
  const rate = rates.get(name);
  return rate === null ? 'failed' : shown(rate?.recordsPerSecond);
}

function ratioCell(rates: Rates, name: string): string {
  const [ours, peer] = [rates.get(name), fastestPeerOf(rates)];
  return ours && peer ? (ours.recordsPerSecond / peer.recordsPerSecond).toFixed(2) : '';
}

/** Returns a Markdown table with a column for each case: every client's rate, and then our ratios to the fastest other Node client. */
export function comparisonTable(ratesByCase: ReadonlyMap<string, Rates>): string {
  const columns = [...ratesByCase.values()];
  const names = [...new Set(columns.flatMap((rates) => [...rates.keys()]))];
  const row = (head: string, cellOf: (rates: Rates) => string): string => tableRow([head, ...columns.map(cellOf)]);
  return [
    tableHead(['Records/s', ...ratesByCase.keys()]),
    ...names.map((name) => row(name, (rates) => rateCell(rates, name))),
    row('fastest peer', (rates) => fastestPeerOf(rates)?.name ?? ''),
    ...names.filter(isOurs).map((name) => row(`${name} / fastest peer`, (rates) => ratioCell(rates, name))),
  ].join('\n');
}
