import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { positionText } from '../model/sightings.ts';
import { coverageNote } from '../model/text.ts';
import type { Problem } from '../reports/problems.ts';
import type { Status } from '../reports/status.ts';
import { Advice } from './advice.tsx';
import { figure, timelineLink, visible } from './text.tsx';

const firstLimit = 5;
const limitStep = 50;
const labels = { outbox: 'Outbox', group: 'Group', calls: 'Calls of', 'dead-letters': 'Topic' };

interface ProblemsProps {
  readonly status: Status;
  onShowTopic(topic: string): void;
}

export function Problems({ status: { problems, unknown }, onShowTopic }: ProblemsProps): VNode | null {
  const [limit, setLimit] = useState(firstLimit);
  if (problems.length === 0) return unknown.length > 0 ? null : <p class="notice good">No problems. {coverageNote}</p>;
  const linkOf = ({ name, position, repair }: Problem): VNode | null => {
    if (position) return <a href={timelineLink(positionText(position))}>Show the event</a>;
    const isOutbox = repair === 'failed-rows';
    if (!isOutbox && repair !== 'dead-letters') return null;
    const show = (): void => {
      if (!isOutbox) onShowTopic(name);
      document.getElementById(isOutbox ? 'failed-rows' : 'dead-letters')?.focus();
    };
    return (
      <button type="button" class="link" onClick={show}>
        {isOutbox ? 'Show failed rows' : 'Show dead letters'}
      </button>
    );
  };
  return (
    <section aria-labelledby="problems">
      <h2 id="problems">Problems</h2>
      <ul class="panel problems">
        {problems.slice(0, limit).map(({ part, name, reason, remedy, repair, lastError }, index) => (
          <li key={index}>
            <strong>
              {labels[part]} {visible(name)}
            </strong>
            <div>
              <p>{reason}</p>
              {lastError && <p class="error">{visible(lastError, 600)}</p>}
              <p class="muted">{repair ? <Advice about={repair} /> : remedy}</p>
            </div>
            {linkOf(problems[index]!)}
          </li>
        ))}
      </ul>
      {problems.length > limit && (
        <button type="button" class="link" onClick={() => setLimit(limit + limitStep)}>
          Show more ({figure(problems.length - limit)} hidden)
        </button>
      )}
    </section>
  );
}
