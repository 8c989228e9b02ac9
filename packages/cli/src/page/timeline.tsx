import type { VNode } from 'preact';
import { isSamePosition, type Position, positionText } from '../model/sightings.ts';
import { counted } from '../model/text.ts';
import type { FoundEvent } from '../timeline/events.ts';
import type { Outcome } from '../timeline/outcome.ts';
import { DeadLetterButtons, RowButtons, SkipButton } from './changes.tsx';
import { Badge, type Tone } from './notices.tsx';
import { Calls, errorText, Key, Time, timelineLink, Value, visible } from './text.tsx';

const looks: Record<FoundEvent['state'] | Outcome['state'], readonly [label: string, tone: Tone]> = {
  scheduled: ['Scheduled', 'plain'],
  'in-outbox': ['In the outbox', 'warn'],
  failed: ['Failed in the outbox', 'bad'],
  'held-back': ['Held back', 'warn'],
  'in-kafka': ['In Kafka', 'plain'],
  waiting: ['Waiting', 'warn'],
  handled: ['Handled', 'good'],
  duplicate: ['Duplicate', 'good'],
  retrying: ['Retrying', 'warn'],
  'dead-lettered': ['Dead-lettered', 'bad'],
  replayed: ['Replayed', 'plain'],
  discarded: ['Discarded', 'plain'],
  skipped: ['Skipped', 'plain'],
  unknown: ['Unknown', 'warn'],
};

function State({ state }: { readonly state: keyof typeof looks }): VNode {
  const [label, tone] = looks[state];
  return <Badge tone={tone}>{label}</Badge>;
}

function worstToneOf({ state, groups }: FoundEvent): Tone {
  if (groups.some(({ calls }) => calls?.some(({ isUnsettled }) => isUnsettled))) return 'bad';
  const tones = [state, ...groups.map((each) => each.state)].map((each) => looks[each][1]);
  return (['bad', 'warn', 'good'] as const).find((tone) => tones.includes(tone)) ?? 'plain';
}

function whereText({ topic, row, position, replayOf, scheduledIn }: FoundEvent): string {
  if (position) return `${positionText(position)}${replayOf ? `, a replay of ${positionText(replayOf)}` : ''}`;
  return row ? `${topic}, row ${row.id} of ${row.database}` : `${topic}, in ${scheduledIn} until this time`;
}

export function Events({ events }: { readonly events: readonly FoundEvent[] }): VNode {
  return (
    <ol class="timeline" aria-label="Timeline">
      {events.map((event) => (
        <Entry key={`${whereText(event)} ${event.time} ${visible(event.businessKey)}`} event={event} />
      ))}
    </ol>
  );
}

function Entry({ event }: { readonly event: FoundEvent }): VNode {
  const { state, time, key, businessKey, value, row, position, groups } = event;
  return (
    <li class={worstToneOf(event)}>
      <Time iso={time} />
      <div class="card">
        <h3>
          <State state={state} /> <span>{visible(whereText(event), 700)}</span>
        </h3>
        <p class="muted">
          Record key <Key bytes={key} /> · idempotency key <Key bytes={businessKey} />
        </p>
        {value !== undefined && <Value bytes={value} />}
        {row && state === 'failed' && (
          <div class="failure">
            <p>{errorText(row.code, row.reason)}</p>
            <p class="muted">
              Last failed at <Time iso={row.failedAt} />
            </p>
            <RowButtons database={row.database} id={row.id} recordKey={key} />
          </div>
        )}
        {state === 'held-back' && <p>It waits until failed row {row?.heldBackBy} is retried or discarded.</p>}
        {position && groups.length === 0 && <p>No group was found that reads it.</p>}
        {groups.map((outcome) => (
          <div key={outcome.group} class="outcome">
            <strong>{visible(outcome.group ?? 'unknown group')}</strong>
            <State state={outcome.state} />
            <div>
              <Details outcome={outcome} />
              <Obstacle own={position} other={outcome.blockedAt ?? outcome.heldAt} />
              <Calls calls={outcome.calls} />
              {outcome.isSkippable && <SkipButton group={outcome.group!} position={position!} recordKey={key} />}
              {outcome.state === 'dead-lettered' && (
                <DeadLetterButtons
                  topic={outcome.position!.topic}
                  one={{ origin: positionText(position!), group: outcome.group, recordKey: key }}
                />
              )}
            </div>
          </div>
        ))}
      </div>
    </li>
  );
}

function Obstacle({
  own,
  other,
}: {
  readonly own: Position | null;
  readonly other: Position | undefined;
}): VNode | null {
  if (other === undefined || isSamePosition(own, other)) return null;
  return <a href={timelineLink(positionText(other))}>Show the event that it waits for</a>;
}

function Details({ outcome }: { readonly outcome: Outcome }): VNode {
  const { state, time, position, attempts, code, reason, remedy } = outcome;
  const at = position === null ? 'an unknown position' : visible(positionText(position), 300);
  if (state === 'handled' || state === 'duplicate' || state === 'skipped')
    return (
      <p class="muted">
        {state === 'duplicate' && `Suppressed, since ${at} was handled at `}
        <Time iso={time} />
      </p>
    );
  if (state === 'waiting' || state === 'unknown')
    return (
      <>
        <p>{visible(reason, 2_000)}</p>
        {remedy && <p class="muted">{visible(remedy, 2_000)}</p>}
        {state === 'waiting' && outcome.skippedAt && (
          <p>
            A skip was recorded at <Time iso={outcome.skippedAt} />, and no consumer has acted on it yet.
          </p>
        )}
      </>
    );
  return (
    <>
      <p>{errorText(code, reason)}</p>
      <p class="muted">
        Moved to {at} at <Time iso={time} />
        {attempts !== null && `, after ${counted(attempts, 'attempt')}`}
        {outcome.resolvedAt && (
          <>
            , and {state} at <Time iso={outcome.resolvedAt} />
          </>
        )}
      </p>
    </>
  );
}
