import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { counted } from '../model/text.ts';
import type { Cursor, DeadLetterPage, ListedDeadLetter } from '../reports/dead-letters.ts';
import type { DeadLetterStatus } from '../reports/parts.ts';
import { DeadLetterButtons } from './changes.tsx';
import { Pending } from './notices.tsx';
import { live, useReport } from './requests.ts';
import { type Row, Table } from './table.tsx';
import { errorText, figure, Key, Time, Value, visible } from './text.tsx';

interface DeadLettersProps {
  readonly topics: readonly DeadLetterStatus[];
  readonly chosen: string | null;
  readonly revision: number;
  onChoose(topic: string | null): void;
}

export function DeadLetters({ topics, chosen, revision, onChoose }: DeadLettersProps): VNode | null {
  const [showsValues, setShowsValues] = useState(false);
  const filled = topics.filter(({ count }) => count !== 0);
  const topic = (filled.find((each) => each.topic === chosen) ?? filled[0])?.topic;
  // Otherwise the list would switch when an earlier topic gets a dead letter.
  useEffect(() => onChoose(topic ?? null), [topic]);
  if (topic === undefined) return null;
  return (
    <section aria-labelledby="dead-letters">
      <div class="heading">
        <h2 id="dead-letters" tabIndex={-1}>
          Dead letters
        </h2>
        <select aria-label="Dead-letter topic" value={topic} onChange={(event) => onChoose(event.currentTarget.value)}>
          {filled.map((each) => (
            <option key={each.topic} value={each.topic}>
              {each.topic} ({figure(each.count, each.isExact)})
            </option>
          ))}
        </select>
        <label>
          <input type="checkbox" checked={showsValues} onChange={() => setShowsValues(!showsValues)} /> Show values
        </label>
        <DeadLetterButtons topic={topic} />
      </div>
      <Pages key={topic} topic={topic} showsValues={showsValues} revision={revision} />
    </section>
  );
}

function Pages({
  topic,
  showsValues,
  revision,
}: {
  readonly topic: string;
  readonly showsValues: boolean;
  readonly revision: number;
}): VNode {
  const [cursors, setCursors] = useState<readonly Cursor[]>([]);
  const { partition = 0, offset = 0 } = cursors.at(-1) ?? {};
  const query = new URLSearchParams({
    topic,
    partition: `${partition}`,
    offset: `${offset}`,
    ...(showsValues && { values: '' }),
  });
  const report = useReport<DeadLetterPage>(`dead-letters?${query}`, live, revision);
  const next = report.value?.next;
  // The buttons are not `disabled`, which would drop the focus.
  return (
    <>
      <Pending report={report} />
      {report.value && (
        <Table heads={['Key', 'Event', 'Reason', 'Failed', 'Actions']} rows={report.value.messages.map(rowOf)} />
      )}
      {(next || cursors.length > 0) && (
        <nav class="buttons pages" aria-label="Pages of dead letters">
          <button type="button" aria-disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
            Previous
          </button>
          <span>Page {cursors.length + 1}</span>
          <button type="button" aria-disabled={!next} onClick={() => next && setCursors([...cursors, next])}>
            Next
          </button>
        </nav>
      )}
    </>
  );
}

function rowOf({
  topic,
  partition,
  offset,
  time,
  origin,
  group,
  attempts,
  code,
  error,
  key,
  value,
}: ListedDeadLetter): Row {
  const from =
    origin?.partition == null || origin.offset === null ? null : `${origin.topic}:${origin.partition}:${origin.offset}`;
  return {
    id: `${partition}:${offset}`,
    cells: [
      <Key bytes={key} />,
      <>
        {visible(from ?? 'unknown origin')}
        {group !== null && (
          <p class="muted">
            {visible(group)}
            {attempts !== null && `, ${counted(attempts, 'attempt')}`}
          </p>
        )}
      </>,
      <>
        {errorText(code, error)}
        {value !== undefined && <Value bytes={value} />}
      </>,
      <Time iso={time} />,
      from !== null && <DeadLetterButtons topic={topic} one={{ origin: from, group, recordKey: key }} />,
    ],
  };
}
