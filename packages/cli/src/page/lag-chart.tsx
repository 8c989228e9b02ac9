import type { VNode } from 'preact';
import { useMemo, useRef } from 'preact/hooks';
import type { Status } from '../reports/status.ts';
import type { Report } from './requests.ts';
import { age } from './text.tsx';

interface Sample {
  readonly at: number;
  readonly ageMs: number | null;
}

/** By group, oldest first. */
export type LagHistory = ReadonlyMap<string, readonly Sample[]>;

const keptMs = 300_000;
/** So that a lag of milliseconds does not fill the chart. */
const leastScaleMs = 5_000;
const [width, height] = [100, 30];

/** Remembers how far behind each group was, while the page is open. */
export function useLagHistory({ value, readAt }: Report<Status>): LagHistory {
  const history = useRef<LagHistory>(new Map());
  return useMemo(() => {
    if (value === null || readAt === null) return history.current;
    const earlier = (group: string) => history.current.get(group)?.filter(({ at }) => at > readAt - keptMs) ?? [];
    history.current = new Map(
      value.groups.map(({ group, ageMs }) => [group, [...earlier(group), { at: readAt, ageMs }]]),
    );
    return history.current;
  }, [value, readAt]);
}

export function LagChart({ samples }: { readonly samples: readonly Sample[] }): VNode | null {
  const known = samples.filter((sample): sample is Sample & { ageMs: number } => sample.ageMs !== null);
  const [first, last] = [known[0], known.at(-1)];
  if (first === undefined || last === undefined) return null;
  const spanMs = last.at - first.at;
  const peakMs = Math.max(...known.map(({ ageMs }) => ageMs));
  const y = (ageMs: number): number => height - 1 - ((height - 2) * ageMs) / Math.max(leastScaleMs, peakMs);
  const points = known.map(
    ({ at, ageMs }) => `${spanMs === 0 ? width : (width * (at - first.at)) / spanMs},${y(ageMs)}`,
  );
  const line = `0,${y(first.ageMs)} ${points.join(' ')}`;
  return (
    <svg class="chart" role="img" viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none">
      <title>{`Time behind in the last ${age(spanMs)}: at most ${age(peakMs)}`}</title>
      <polygon points={`0,${height} ${line} ${width},${height}`} />
      <polyline points={line} />
    </svg>
  );
}
