import type { VNode } from 'preact';
import { Badge, type Tone } from './notices.tsx';
import { type Report, useShownReports } from './requests.ts';
import { clockTime } from './text.tsx';

const hasGaps = ({ value }: Report<object>): boolean => (Object(value).unknown?.length ?? 0) > 0;

/** The worst comes first. */
const faults: readonly (readonly [applies: (report: Report<object>) => boolean, label: string, tone: Tone])[] = [
  [({ error }) => error !== null, 'Last read at', 'bad'],
  [hasGaps, 'Incomplete at', 'bad'],
  [({ speed }) => speed === 'waiting', 'Waiting; shown as of', 'warn'],
  [({ speed }) => speed === 'slow', 'Slow; shown as of', 'warn'],
];

/** Says "Live" only if all that the page shows is. */
export function Freshness(): VNode | null {
  const reports = useShownReports();
  const oldest = (some: readonly Report<object>[]): number => Math.min(...some.map(({ readAt }) => readAt ?? Infinity));
  const [applies, label, tone] = faults.find(([test]) => reports.some(test)) ?? [() => true, 'Live at', 'good'];
  if (tone === 'good' && reports.some(({ readAt }) => readAt === null)) return null;
  const readAt = oldest(reports.filter(applies));
  if (Number.isFinite(readAt))
    return (
      <Badge tone={tone}>
        {label} {clockTime(readAt)}
      </Badge>
    );
  return tone === 'good' ? null : <Badge tone={tone}>{tone === 'bad' ? 'Not read' : 'Waiting'}</Badge>;
}
