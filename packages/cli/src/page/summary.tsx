import type { VNode } from 'preact';
import type { Timeline } from '../reports/find.ts';
import { remarksOf, titleOf } from '../timeline/story.ts';
import { figure, visible } from './text.tsx';

const titlesShown = 12;
const remarksShown = 5;

interface SummaryProps {
  readonly timeline: Timeline;
  /** Whether the search was limited to a topic or a period, or is out of date. */
  readonly isPartial: boolean;
  readonly nowMs: number;
}

/** The story in a few lines, above its steps. */
export function Summary({ timeline, isPartial, nowMs }: SummaryProps): VNode {
  const { events, matchedBy, hasMore, unknown } = timeline;
  const past = events.filter(({ state }) => state !== 'scheduled');
  const remarks = remarksOf(events, nowMs);
  const isFine = remarks.every(({ tone }) => tone === 'plain');
  const isWhole = !isPartial && matchedBy !== 'position' && !hasMore && unknown.length === 0;
  const tone = isFine ? (isWhole ? 'good' : 'plain') : remarks[0]!.tone;
  return (
    <section class={`notice summary ${tone}`} aria-label="Summary">
      {past.some(({ type }) => type !== null) && (
        <p class="chain">
          {past.length > titlesShown && '… → '}
          {past.slice(-titlesShown).map((event, index) => (
            <span key={index}>
              {index > 0 && ' → '}
              <bdi>{visible(titleOf(event))}</bdi>
            </span>
          ))}
        </p>
      )}
      {isFine && (
        <p>
          {isWhole
            ? 'None of these events is stuck or failing, so there is nothing to do.'
            : 'None of these events is stuck or failing, but there may be others.'}
        </p>
      )}
      {remarks.slice(0, remarksShown).map(({ event, text }, index) => (
        <p key={index}>
          <strong>{visible(titleOf(event))}</strong> {visible(text, 600)}
        </p>
      ))}
      {remarks.length > remarksShown && <p class="muted">{figure(remarks.length - remarksShown)} more follow below.</p>}
    </section>
  );
}
