import type { VNode } from 'preact';
import { callRemedy, callText } from '../model/call-text.ts';
import { positionText, type RecordedCall } from '../model/sightings.ts';
import type { Status } from '../reports/status.ts';
import { CallButtons } from './changes.tsx';
import { useKeptState } from './place.ts';
import { Table } from './table.tsx';
import { age, figure, Key, Time, timelineLink, Value, visible } from './text.tsx';

const firstLimit = 10;
const limitStep = 50;
const outcomes = { succeeded: 'succeeded', failed: 'failed', unknown: 'outcome unknown' };

interface CallsProps {
  readonly calls: readonly RecordedCall[] | undefined;
  /** Whether their event was skipped or discarded. */
  readonly isGivenUp?: boolean;
}

/** The calls of one event. */
export function Calls({ calls = [], isGivenUp }: CallsProps): VNode {
  return (
    <>
      {calls.map((call, index) => (
        <div key={index} class="call" title={`For ${visible(call.storedKey)}`}>
          Call <code>{visible(call.name)}</code> was recorded at <Time iso={call.time} />. It {callText(call)}.
          <p class="muted">
            Call key <code>{call.providerKey}</code>
          </p>
          {call.result && <Value bytes={call.result} />}
          {call.failedResponse && (
            <Value bytes={`Last failed response: ${call.failedResponse.status} ${call.failedResponse.excerpt}`} />
          )}
          {call.outcome !== 'failed' && <CallButtons call={call} isGivenUp={isGivenUp} />}
        </div>
      ))}
    </>
  );
}

/** The calls of all events that may have had an effect, apart from those in flight. */
export function UnsettledCalls({ status }: { readonly status: Status }): VNode | null {
  const [limit, setLimit] = useKeptState('calls', firstLimit);
  const all = [...status.unsettledCalls, ...status.openCalls];
  if (all.length === 0) return null;
  const rows = all.slice(0, limit).map((call) => ({
    id: `${call.providerKey} ${call.time}`,
    cells: [
      <>
        <code>{visible(call.name, 60)}</code> of {visible(call.group)}
        <p class="muted">
          <code>{call.providerKey}</code>
        </p>
      </>,
      <>
        {call.recordKey != null && <Key bytes={call.recordKey} />}
        <p class={call.recordKey == null ? undefined : 'muted'}>
          <code>{visible(call.storedKey, 120)}</code>
        </p>
        {call.position && (
          <p>
            <a href={timelineLink(positionText(call.position))}>{visible(positionText(call.position))}</a>
          </p>
        )}
      </>,
      <>
        {outcomes[call.outcome]}
        <p class="muted">{age(Math.max(0, Date.now() - Date.parse(call.time)))} ago</p>
      </>,
      callRemedy(call, 'press Settle', 'press Forget'),
      <CallButtons call={call} isGivenUp={call.isGivenUp} />,
    ],
  }));
  return (
    <section aria-labelledby="calls">
      <h2 id="calls" tabIndex={-1}>
        Unsettled calls
      </h2>
      <Table heads={['Call', 'Event', 'Outcome', 'What to do', 'Actions']} rows={rows} />
      {all.length > limit && (
        <button type="button" class="link" onClick={() => setLimit(limit + limitStep)}>
          Show more ({figure(all.length - limit)} hidden)
        </button>
      )}
      {status.hasMoreCalls && <p class="muted">There are more. "sendonce calls list" reads them all.</p>}
    </section>
  );
}
