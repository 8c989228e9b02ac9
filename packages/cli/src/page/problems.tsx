import type { VNode } from 'preact';
import { useContext } from 'preact/hooks';
import { positionText } from '../model/sightings.ts';
import { coverageNote, listed } from '../model/text.ts';
import type { Problem } from '../reports/problems.ts';
import type { Status } from '../reports/status.ts';
import { Advice } from './advice.tsx';
import { Dev } from './dev.tsx';
import { useKeptState } from './place.ts';
import { isCurrent, type Report } from './requests.ts';
import { clockTime, figure, timelineLink, visible } from './text.tsx';

const firstLimit = 5;
const limitStep = 50;
const labels = { outbox: 'Outbox', group: 'Group', calls: 'Calls of', 'dead-letters': 'Topic' };

interface ProblemsProps {
  readonly status: Status;
  readonly report: Report<Status>;
  onShowTopic(topic: string): void;
}

/** Names what is not running. A shared cluster always has some abandoned groups, so outside `dev` they count only if no group runs. */
function stoppedParts({ groups, outboxes }: Status, isDev: boolean): string[] {
  const empty = groups.filter(({ members }) => members === 0).map(({ group }) => group);
  const idle = outboxes.filter(({ relay }) => relay === null).map(({ database }) => database);
  if (!isDev && empty.length < groups.length) return [];
  return [
    empty.length > 0 &&
      `the ${empty.length === 1 ? `group ${empty[0]} has` : `groups ${listed(empty)} have`} no member`,
    idle.length > 0 && `the outbox of ${listed(idle)} has no active relay`,
  ].filter((each) => each !== false);
}

/** Says "No problems" only of a whole and current report, in which the services run. */
function AllClear({ status, report }: Pick<ProblemsProps, 'status' | 'report'>): VNode | null {
  const stopped = stoppedParts(status, useContext(Dev) !== null);
  const time = clockTime(report.readAt!);
  if (status.unknown.length > 0 || report.error !== null) return null;
  if (!isCurrent(report)) return <p class="notice warn">Waiting for the servers. What is shown is as of {time}.</p>;
  const paused = status.groups.filter((each) => each.paused).map(({ group }) => group);
  if (paused.length > 0)
    return (
      <p class="notice warn">
        Nothing has failed, but an operator has paused {visible(listed(paused), 2_000)}. Events wait until you press
        Resume.
      </p>
    );
  if (stopped.length > 0)
    return (
      <p class="notice warn">
        No event is held up yet, but {visible(stopped.join(', and '), 2_000)}. If a service should be running, see its
        log.
      </p>
    );
  if (report.speed === 'slow')
    return <p class="notice warn">No problems as of {time}, but the servers respond slowly.</p>;
  return <p class="notice good">No problems. {coverageNote}</p>;
}

export function Problems({ status, report, onShowTopic }: ProblemsProps): VNode {
  const { problems } = status;
  const [limit, setLimit] = useKeptState('problems', firstLimit);
  if (problems.length === 0) return <AllClear status={status} report={report} />;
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
              {lastError && <p class="error">{visible(lastError, 800)}</p>}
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
