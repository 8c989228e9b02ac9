import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { counted } from '../model/text.ts';
import type { CountedDeadLetterPage, Cursor, ListedDeadLetter } from '../reports/dead-letters.ts';
import type { DeadLetterStatus } from '../reports/parts.ts';
import { Calls } from './calls.tsx';
import { DeadLetterButtons } from './changes.tsx';
import { Badge, Pending } from './notices.tsx';
import { useKeptState } from './place.ts';
import { live, useReport } from './requests.ts';
import { type Row, Table } from './table.tsx';
import { errorText, figure, Key, Time, Type, Value, visible } from './text.tsx';

interface DeadLettersProps {
  readonly topics: readonly DeadLetterStatus[];
  readonly chosen: string | null;
  readonly revision: number;
  onChoose(topic: string | null): void;
}

export function DeadLetters({ topics, chosen, revision, onChoose }: DeadLettersProps): VNode | null {
  const [showsValues, setShowsValues] = useState(false);
  const [typed, setTyped] = useKeptState('dead-letter filters', { code: '', group: '' });
  const filters = Object.fromEntries(Object.entries(typed).filter(([, value]) => value !== ''));
  const filled = topics.filter(({ count }) => count !== 0);
  const topic = (filled.find((each) => each.topic === chosen) ?? filled[0])?.topic;
  // Otherwise the list would switch when an earlier topic gets a dead letter.
  useEffect(() => onChoose(topic ?? null), [topic]);
  if (topic === undefined) return null;
  const samples = filled.find((each) => each.topic === topic)!.messages;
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
        {(['code', 'group'] as const).map((name) => (
          <span key={name}>
            <input
              type="text"
              size={14}
              aria-label={`Filter by ${name}`}
              placeholder={`Any ${name}`}
              list={`known-${name}`}
              value={typed[name]}
              onInput={(event) => setTyped({ ...typed, [name]: event.currentTarget.value })}
            />
            <datalist id={`known-${name}`}>
              {[...new Set(samples.flatMap((each) => each[name] ?? []))].map((value) => (
                <option key={value} value={value} />
              ))}
            </datalist>
          </span>
        ))}
        <label>
          <input type="checkbox" checked={showsValues} onChange={() => setShowsValues(!showsValues)} /> Show values
        </label>
        <DeadLetterButtons topic={topic} filters={filters} />
      </div>
      <Pages
        key={JSON.stringify([topic, filters])}
        topic={topic}
        filters={filters}
        showsValues={showsValues}
        revision={revision}
      />
    </section>
  );
}

function Pages({
  topic,
  filters,
  showsValues,
  revision,
}: {
  readonly topic: string;
  readonly filters: Readonly<Record<string, string>>;
  readonly showsValues: boolean;
  readonly revision: number;
}): VNode {
  const [cursors, setCursors] = useKeptState<readonly Cursor[]>(`pages of ${JSON.stringify([topic, filters])}`, []);
  const { partition = 0, offset = 0 } = cursors.at(-1) ?? {};
  const query = new URLSearchParams({
    topic,
    ...filters,
    partition: `${partition}`,
    offset: `${offset}`,
    ...(showsValues && { values: '' }),
  });
  const report = useReport<CountedDeadLetterPage>(`dead-letters?${query}`, live, revision);
  const { next, total } = report.value ?? {};
  const isEmpty = report.value?.messages.length === 0;
  const isPastEnd = isEmpty && !next && cursors.length > 0;
  useEffect(() => {
    if (isPastEnd) setCursors(cursors.slice(0, -1));
  }, [isPastEnd, cursors]);
  // The buttons are not `disabled`, which would drop the focus.
  return (
    <>
      <Pending report={report} />
      {total && total.events < total.letters && (
        <p>
          The topic’s {figure(total.letters)} dead letters are {counted(total.events, 'event')}. The others are copies.
        </p>
      )}
      {report.value && (
        <Table heads={['Key', 'Event', 'Reason', 'Failed', 'Actions']} rows={report.value.messages.map(rowOf)} />
      )}
      {isEmpty && !isPastEnd && <p class="muted">No dead letter matches.</p>}
      {(next || cursors.length > 0) && (
        <nav class="buttons pages" aria-label="Pages of dead letters">
          <button
            type="button"
            data-repeatable
            aria-disabled={cursors.length === 0}
            onClick={() => setCursors(cursors.slice(0, -1))}
          >
            Previous
          </button>
          <span>Page {cursors.length + 1}</span>
          <button
            type="button"
            data-repeatable
            aria-disabled={!next}
            onClick={() => next && setCursors([...cursors, next])}
          >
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
  calls,
  state,
  type,
  copyOf,
}: ListedDeadLetter): Row {
  const from =
    origin?.partition == null || origin.offset === null ? null : `${origin.topic}:${origin.partition}:${origin.offset}`;
  return {
    id: `${partition}:${offset}`,
    cells: [
      <Key bytes={key} />,
      <>
        {type !== null && <Type type={type} />} {copyOf && <Badge tone="plain">A copy</Badge>}
        <p>{visible(from ?? 'unknown origin')}</p>
        {group !== null && (
          <p class="muted">
            {visible(group)}
            {attempts !== null && `, ${counted(attempts, 'attempt')}`}
          </p>
        )}
      </>,
      <>
        {errorText(code, error)}
        {copyOf && (
          <p class="muted">
            {copyOf.origin === from
              ? 'This record has another dead letter here. Replay and Discard take both.'
              : `It is the same event as ${visible(copyOf.origin, 300)}.`}
          </p>
        )}
        {state === 'unknown' && (
          <p class="muted">
            <Badge tone="warn">Unknown state</Badge> It may have been replayed or discarded in another cluster.
          </p>
        )}
        <Calls calls={calls} />
        {value !== undefined && <Value bytes={value} />}
      </>,
      <Time iso={time} />,
      from !== null && (
        <DeadLetterButtons
          topic={topic}
          one={{ origin: from, group, recordKey: key }}
          isUnknown={state === 'unknown'}
        />
      ),
    ],
  };
}
