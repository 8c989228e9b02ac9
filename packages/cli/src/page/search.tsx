import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { counted } from '../model/text.ts';
import type { Timeline } from '../reports/find.ts';
import type { TopicStatus } from '../reports/parts.ts';
import { Gaps, Pending } from './notices.tsx';
import { isCurrent, live, type Pace, useReport } from './requests.ts';
import { Summary } from './summary.tsx';
import { figure, Time, visible } from './text.tsx';
import { Events } from './timeline.tsx';

const periods = { '': 'Any time', '1h': 'Last hour', '1d': 'Last day', '7d': 'Last 7 days' };
const mostEvents = '1000';

/** A search may read whole topics, so the pause after a long one has no upper limit. */
const sparingly: Pace = (tookMs) => Math.max(live(tookMs), 2 * tookMs);

/** Goes to the search with this parameter set, or without it if `value` is empty. */
function go(search: URLSearchParams, name: string, value: string): void {
  const next = new URLSearchParams(search);
  if (value === '') next.delete(name);
  else next.set(name, value);
  location.hash = String(next);
}

export function SearchBox({ search, onRepeat }: { readonly search: URLSearchParams; onRepeat(): void }): VNode {
  const input = useRef<HTMLInputElement>(null);
  const key = search.get('key') ?? '';
  useEffect(() => {
    input.current!.value = key;
  }, [key]);
  const submit = (event: Event): void => {
    event.preventDefault();
    // The filters of one key's search would hide another's events.
    const kept = new URLSearchParams(search.has('values') ? { values: 'yes' } : {});
    if (input.current!.value === key) onRepeat();
    else go(kept, 'key', input.current!.value);
  };
  return (
    <search>
      <form onSubmit={submit}>
        <input
          ref={input}
          type="search"
          aria-label="Record key, idempotency key or position"
          placeholder="order-42, or orders:0:17"
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
        />
        <button type="submit" class="primary" data-repeatable>
          Find
        </button>
      </form>
    </search>
  );
}

function filtersOf(search: URLSearchParams): string[] {
  const [topic, since] = [search.get('topic'), search.get('since')];
  const period = new Map(Object.entries(periods)).get(since ?? '')?.toLowerCase() ?? `time since ${since}`;
  return [...(topic ? [`the topic ${topic}`] : []), ...(since ? [`the ${period}`] : [])];
}

function NothingFound({ search, isWhole }: { readonly search: URLSearchParams; readonly isWhole: boolean }): VNode {
  const filters = filtersOf(search);
  const widen = (): void => {
    const wider = new URLSearchParams(search);
    wider.delete('topic');
    go(wider, 'since', '');
  };
  return (
    <div class="empty">
      <p>
        {isWhole
          ? 'No event with this record key or idempotency key was found. The whole key must match, in the same letter case. A cancelled event leaves no trace.'
          : 'Nothing was found in the parts that could be read.'}
      </p>
      {filters.length > 0 && (
        <p>
          <strong>
            Only {visible(filters.join(' and '), 500)} {filters.length === 1 ? 'was' : 'were'} searched.
          </strong>{' '}
          <button type="button" class="link" onClick={widen}>
            Search everything
          </button>
        </p>
      )}
    </div>
  );
}

interface SearchProps {
  readonly search: URLSearchParams;
  readonly topics: readonly TopicStatus[];
  readonly revision: number;
  onRepeat(): void;
}

export function Search({ search, topics, revision, onRepeat }: SearchProps): VNode {
  const report = useReport<Timeline>(`find?${search}`, sparingly, revision);
  const choice = (label: string, name: string, options: readonly (readonly [string, string])[]): VNode => (
    <select
      aria-label={label}
      value={search.get(name) ?? ''}
      onChange={(event) => go(search, name, event.currentTarget.value)}
    >
      {options.map(([value, text]) => (
        <option key={value} value={value}>
          {text}
        </option>
      ))}
    </select>
  );
  const toggle = (label: string, name: string): VNode => (
    <label>
      <input
        type="checkbox"
        checked={search.has(name)}
        onChange={() => go(search, name, search.has(name) ? '' : 'yes')}
      />{' '}
      {label}
    </label>
  );
  const names = topics.filter(({ role }) => role === 'events').map(({ topic }) => [topic, topic] as const);
  const { value: timeline, readAt, progress } = report;
  const filters = filtersOf(search);
  return (
    <section class="search" aria-labelledby="timeline">
      <a href="#overview">← The path</a>
      <h2 id="timeline">
        What happened to <code>{visible(search.get('key'))}</code>
      </h2>
      <div class="options">
        {choice('Topic', 'topic', [['', 'All topics'], ...names])}
        {choice('Period', 'since', Object.entries(periods))}
        {toggle('Show values', 'values')}
        {(timeline?.matchedBy === 'position' || search.has('all-partitions')) &&
          toggle('Search as a key too', 'all-partitions')}
        <button type="button" data-repeatable onClick={onRepeat}>
          Search again
        </button>
      </div>
      <Pending report={report} />
      {timeline && (
        <>
          <Gaps unknown={timeline.unknown} />
          {timeline.matchedBy === 'value' && (
            <p>No record has this key or header. These have it in a field of their value.</p>
          )}
          {timeline.events.length > 0 ? (
            <>
              <Summary timeline={timeline} isPartial={filters.length > 0 || !isCurrent(report)} nowMs={readAt!} />
              <Events events={timeline.events} searched={timeline.key} nowMs={readAt!} />
            </>
          ) : (
            <NothingFound search={search} isWhole={timeline.unknown.length === 0} />
          )}
          <p class="muted">
            Found {counted(timeline.events.length, 'event')}
            {timeline.hasMore && ', and there are more'}. Records searched: {figure(timeline.searched.records)}, in{' '}
            {figure(timeline.searched.partitions)} of {counted(timeline.searched.ofPartitions, 'partition')}, as of{' '}
            <Time iso={new Date(readAt!).toISOString()} />. Databases:{' '}
            {visible(timeline.databases.join(', ') || 'none', 2_000)}. A handler’s commit deletes the records of its
            finished calls, so those are not listed. {progress !== null && `${visible(progress)}…`}
          </p>
          {timeline.hasMore && !search.has('limit') && (
            <button type="button" class="link" onClick={() => go(search, 'limit', mostEvents)}>
              Show more
            </button>
          )}
        </>
      )}
    </section>
  );
}
