import { quantile } from '../kafka/load.ts';
import { tableHead, tableRow } from '../side-by-side/turns.ts';
import type { TurnFigures } from './load.ts';
import type { Costs } from './meter.ts';
import { sum, whole } from './report.ts';

export interface LightResult {
  readonly label: string;
  readonly instances: number;
  readonly turns: readonly TurnFigures[];
}

const shown = (figure: number): string => (figure < 100 ? figure.toFixed(1) : whole(figure));

/** Returns a Markdown table of costs for one event, or without events for one minute. The ratio is of Postgres's CPU time, to the first row's. */
export function lightTable(results: readonly LightResult[]): string {
  const isIdle = results.every(({ turns }) => sum(turns, 'events') === 0);
  const costOf = ({ turns }: LightResult, field: keyof Costs): number =>
    sum(turns, field) / (isIdle ? sum(turns, 'seconds') / 60 : sum(turns, 'events'));
  const rows = results.map((result) => {
    const latencies = result.turns.flatMap(({ latenciesMs }) => latenciesMs);
    const cpu = (field: keyof Costs): string => whole(costOf(result, field) * (isIdle ? 1e3 : 1e6));
    return tableRow([
      result.label,
      String(result.instances),
      ...(isIdle ? [] : [whole(latencies.length), ...[0.5, 0.99].map((share) => shown(quantile(latencies, share)))]),
      shown(costOf(result, 'roundTrips')),
      shown(costOf(result, 'statements')),
      cpu('nodeCpuSeconds'),
      cpu('postgresCpuSeconds'),
      (costOf(result, 'postgresCpuSeconds') / costOf(results[0]!, 'postgresCpuSeconds')).toFixed(2),
    ]);
  });
  const [latencyHeads, unit] = isIdle ? [[], 'ms'] : [['Events', 'p50 ms', 'p99 ms'], 'µs'];
  const costHeads = ['Round trips', 'Statements', `Node ${unit}`, `Postgres ${unit}`, 'Postgres ratio'];
  return [tableHead(['Service', 'Instances', ...latencyHeads, ...costHeads]), ...rows].join('\n');
}
