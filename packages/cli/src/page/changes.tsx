import { createContext, type VNode } from 'preact';
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type Position, positionText, type RecordedCall } from '../model/sightings.ts';
import { counted } from '../model/text.ts';
import type { JsonBytes } from '../records/entries.ts';
import type { Change, Preview } from '../ui/routes.ts';
import { request, sentenceOf } from './requests.ts';
import { visible } from './text.tsx';

/** A change that waits for its confirmation. */
export interface Proposal {
  readonly verb: 'Retry' | 'Replay' | 'Discard' | 'Skip' | 'Settle' | 'Forget' | 'Pause' | 'Resume';
  readonly subject: string;
  /** The record key of a single event. */
  readonly recordKey?: JsonBytes | undefined;
  readonly consequence: string;
  readonly target: 'outbox' | 'dead-letters' | 'events' | 'calls' | 'groups';
  readonly query: Record<string, string>;
  /** If there are several, the question offers to limit the change to one. */
  readonly topics?: readonly string[];
}

/** `null` while the page is read-only. */
export const Propose = createContext<((proposal: Proposal) => void) | null>(null);

function Buttons({
  proposals,
  suffix = '',
}: {
  readonly proposals: readonly Proposal[];
  readonly suffix?: string;
}): VNode {
  const propose = useContext(Propose);
  return (
    <span class="buttons">
      {proposals.map((each) => (
        <button
          key={each.verb}
          type="button"
          aria-label={`${each.verb} ${each.subject}`}
          disabled={propose === null}
          title={propose === null ? 'Start "sendonce ui" with --allow-changes.' : undefined}
          onClick={() => propose?.(each)}
        >
          {each.verb + suffix}
        </button>
      ))}
    </span>
  );
}

interface FailedRow {
  readonly database: string;
  readonly id: string;
  readonly recordKey: JsonBytes;
}

export function RowButtons({ database, id, recordKey }: FailedRow): VNode {
  const row = {
    subject: `row ${id} of ${visible(database)}`,
    recordKey,
    target: 'outbox',
    query: { database, id },
  } as const;
  return (
    <Buttons
      proposals={[
        {
          ...row,
          verb: 'Retry',
          consequence:
            'The relay sends it again, and then the rows that it held back. Fix the cause first, or it fails again.',
        },
        {
          ...row,
          verb: 'Discard',
          consequence:
            'The event is deleted and never published. The rows that it held back are sent. This cannot be undone.',
        },
      ]}
    />
  );
}

interface FailingEvent {
  readonly group: string;
  readonly position: Position;
  readonly recordKey: JsonBytes;
}

export function SkipButton({ group, position, recordKey }: FailingEvent): VNode {
  const proposal: Proposal = {
    verb: 'Skip',
    subject: `${positionText(position)} in ${visible(group)}`,
    recordKey,
    consequence:
      'The group gives it up, and the later events of its key run without it. It goes to the dead-letter topic if there is one. Otherwise this cannot be undone.',
    target: 'events',
    query: { group, position: positionText(position) },
  };
  return <Buttons proposals={[proposal]} />;
}

interface GroupTopics {
  readonly group: string;
  readonly running: readonly string[];
  readonly paused: readonly string[];
}

export function PauseButtons({ group, running, paused }: GroupTopics): VNode {
  const selected = { subject: `the group ${visible(group)}`, target: 'groups', query: { group } } as const;
  const proposals: Proposal[] = [
    {
      ...selected,
      verb: 'Pause',
      topics: running,
      consequence:
        'Its instances start no more handlers, also after restarts, and all its retries wait. Events stay in Kafka until you resume, or their retention ends.',
    },
    { ...selected, verb: 'Resume', topics: paused, consequence: 'Its instances handle the events that have waited.' },
  ];
  return <Buttons proposals={proposals.filter(({ topics }) => topics!.length > 0)} />;
}

interface CallProps {
  readonly call: RecordedCall;
  /** Whether its event was skipped or discarded. */
  readonly isGivenUp: boolean | undefined;
}

export function CallButtons({ call, isGivenUp }: CallProps): VNode {
  const { name, storedKey, providerKey, outcome } = call;
  const hasNextRun = !call.isUnsettled && !isGivenUp;
  const selected = {
    subject: `the call "${visible(name, 60)}" for ${visible(storedKey, 120)}`,
    target: 'calls',
    query: { key: providerKey },
  } as const;
  const settle: Proposal = {
    ...selected,
    verb: 'Settle',
    consequence: `The provider says that ${providerKey} has happened. If its event runs again, the handler gets this result, and sends nothing. The result is final.`,
  };
  const forget: Proposal = {
    ...selected,
    verb: 'Forget',
    // The server refuses to forget a success that the page has not shown.
    query: { ...selected.query, ...(outcome === 'succeeded' && { force: '' }) },
    consequence: !hasNextRun
      ? `The record of ${providerKey} is deleted. Book or undo any effect first. This cannot be undone.`
      : `The handler’s next run may send ${providerKey} again, or go on without it. Make sure that it has had no effect, or that you have undone it. If its event is still retried, skip that first.`,
  };
  return <Buttons proposals={outcome === 'unknown' && hasNextRun ? [settle, forget] : [forget]} />;
}

interface DeadLetters {
  readonly topic: string;
  readonly filters?: Readonly<Record<string, string>>;
  /** Without it, all that match the filters. */
  readonly one?: { readonly origin: string; readonly group: string | null; readonly recordKey: JsonBytes };
  readonly isUnknown?: boolean;
}

export function DeadLetterButtons({ topic, filters = {}, one, isUnknown }: DeadLetters): VNode {
  const matching = Object.entries(filters)
    .map(([name, value]) => `${name} ${visible(value)}`)
    .join(' and ');
  const selected = {
    subject: one
      ? `the dead letter from ${visible(one.origin)}`
      : `all dead letters in ${topic}${matching && ` with ${matching}`}`,
    recordKey: one?.recordKey,
    target: 'dead-letters',
    query: one
      ? { topic, origin: one.origin, ...(one.group && { group: one.group }), ...(isUnknown && { unknown: '' }) }
      : { topic, ...filters, all: '' },
  } as const;
  const each = one ? 'It' : 'Each, also on other pages,';
  return (
    <Buttons
      suffix={one ? '' : ' all'}
      proposals={[
        {
          ...selected,
          verb: 'Replay',
          consequence: `${each} is sent again, for the group in which it failed. Deploy the fix first, or it fails again.`,
        },
        {
          ...selected,
          verb: 'Discard',
          consequence: `${each} is given up, and is never handled. This cannot be undone.`,
        },
      ]}
    />
  );
}

interface ConfirmationProps {
  readonly proposal: Proposal;
  onChanged(): void;
  onClose(): void;
}

const routingLabels = { to: 'To a retry topic', 'for-group': 'For another group' };

type Step = { readonly state: 'asking' | 'running' | 'done' | 'failed'; readonly text: string };

/** `null` until it is known, and without a path. A string is an error. */
function usePreview(path: string | null): Preview | string | null {
  const [last, setLast] = useState<{ readonly path: string; readonly result: Preview | string } | null>(null);
  useEffect(() => {
    if (path === null) return;
    const stop = new AbortController();
    const show = (result: Preview | string): unknown => stop.signal.aborted || setLast({ path, result });
    void request<Preview>(path, { signal: stop.signal }, { onSilence: show }).catch(sentenceOf).then(show);
    return () => stop.abort();
  }, [path]);
  return last?.path === path ? last.result : null;
}

/** `dead-letters` prints the risks of a replay with this prefix. */
const isRisk = (note: string): boolean => note.startsWith('Warning: ');

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

interface PreviewedProps {
  readonly preview: Preview | string | null;
  readonly isCounted: boolean;
}

function Previewed({ preview, isCounted }: PreviewedProps): VNode {
  if (preview === null) return <p class="muted">{isCounted ? 'Counting…' : 'Reading its calls…'}</p>;
  if (typeof preview === 'string') return <p class="notice bad">{visible(preview, 2_000)}</p>;
  return (
    <>
      {isCounted && (
        <p>
          <strong>{counted(preview.count, 'dead letter')}.</strong> Any that arrive from now on stay.
        </p>
      )}
      {preview.notes.map((note) => (
        <p key={note} class={isRisk(note) ? 'notice bad' : 'muted'}>
          {visible(note, 2_000)}
        </p>
      ))}
    </>
  );
}

/** Asks, makes the change, and shows its result. */
export function Confirmation({ proposal, onChanged, onClose }: ConfirmationProps): VNode {
  const { verb, subject, recordKey, consequence, target, topics = [] } = proposal;
  const [routing, setRouting] = useState({ to: '', 'for-group': '', topic: '' });
  const route = `${target}/${verb.toLowerCase()}`;
  const query = { ...proposal.query, ...Object.fromEntries(Object.entries(routing).filter(([, value]) => value)) };
  const [result, setResult] = useState('');
  const hasPreview = target === 'dead-letters' || target === 'events';
  const preview = usePreview(hasPreview ? `${route}/preview?${new URLSearchParams(query)}` : null);
  const before = typeof preview === 'string' ? undefined : preview?.before;
  const risks = (typeof preview === 'object' && preview?.risks) || [];
  // Consent is for the risks of one preview, so another topic or group needs it again.
  const [consent, setConsent] = useState({ preview, names: [] as readonly string[] });
  const accepted = consent.preview === preview ? consent.names : [];
  const toggle = (risk: string): void =>
    setConsent({ preview, names: risks.filter((name) => accepted.includes(name) !== (name === risk)) });
  const dialog = useRef<HTMLDialogElement>(null);
  const close = useRef<HTMLButtonElement>(null);
  const [{ state, text }, setStep] = useState<Step>({ state: 'asking', text: consequence });
  useLayoutEffect(() => dialog.current!.showModal(), []);
  // So that Enter alone never confirms.
  useLayoutEffect(() => close.current!.focus(), [state]);
  const confirm = async (): Promise<void> => {
    const onProgress = (step: string): void => setStep({ state: 'running', text: `${step}…` });
    onProgress('Starting');
    const path = `${route}?${new URLSearchParams({ ...query, ...(before && { before }), ...(accepted.length > 0 && { accept: accepted.join() }) })}`;
    const onSilence = (warning: string): void => setStep({ state: 'failed', text: warning });
    await request<Change>(path, { method: 'POST', body: result }, { onProgress, onSilence }).then(
      ({ message }) => setStep({ state: 'done', text: message }),
      (error: unknown) => setStep({ state: 'failed', text: sentenceOf(error) }),
    );
    onChanged();
  };
  // It stays open until the result is known or the server is silent, so that no failure goes unseen.
  const closed = (): void => (state === 'running' ? dialog.current!.showModal() : onClose());
  return (
    <dialog ref={dialog} aria-labelledby="question" onClose={closed}>
      <h2 id="question">
        {verb} {subject}
        {state === 'asking' && '?'}
      </h2>
      {recordKey != null && (
        <p class="muted">
          Key <code>{visible(recordKey)}</code>
        </p>
      )}
      <p role="status" class={{ asking: '', running: '', done: 'notice good', failed: 'notice bad' }[state]}>
        {visible(text, 2_000)}
      </p>
      {state === 'asking' &&
        verb === 'Replay' &&
        Object.entries(routingLabels).map(([name, label]) => (
          <p key={name}>
            <label>
              {label}{' '}
              <input
                type="text"
                placeholder="optional"
                onChange={(event) => setRouting({ ...routing, [name]: event.currentTarget.value.trim() })}
              />
            </label>
          </p>
        ))}
      {state === 'asking' && topics.length > 1 && (
        <p>
          <label>
            Topic{' '}
            <select onChange={(event) => setRouting({ ...routing, topic: event.currentTarget.value })}>
              <option value="">All topics</option>
              {topics.map((topic) => (
                <option key={topic}>{topic}</option>
              ))}
            </select>
          </label>
        </p>
      )}
      {state === 'asking' && verb === 'Settle' && (
        <label class="result-field">
          What the call would have returned, as JSON
          <textarea
            rows={4}
            spellcheck={false}
            placeholder='{"id":"tr_1"}'
            onInput={(event) => setResult(event.currentTarget.value)}
          />
        </label>
      )}
      {state === 'asking' && verb === 'Settle' && (
        <p class="muted" aria-live="polite">
          {result.trim() !== '' &&
            !isJson(result) &&
            'This is not valid JSON yet. Put names and texts in double quotes.'}
        </p>
      )}
      {state === 'asking' && hasPreview && (
        <div aria-live="polite">
          <Previewed preview={preview} isCounted={target === 'dead-letters'} />
        </div>
      )}
      {state === 'asking' &&
        risks.map((risk) => (
          <p key={risk}>
            <label>
              <input type="checkbox" checked={accepted.includes(risk)} onChange={() => toggle(risk)} /> Accept {risk}
            </label>
          </p>
        ))}
      <div class="buttons">
        <button ref={close} type="button" aria-disabled={state === 'running'} onClick={() => dialog.current!.close()}>
          {state === 'asking' ? 'Cancel' : 'Close'}
        </button>
        {state === 'asking' && (
          <button
            type="button"
            class={verb === 'Discard' || verb === 'Skip' || verb === 'Forget' ? 'danger' : 'primary'}
            disabled={
              (hasPreview && !before) || accepted.length < risks.length || (verb === 'Settle' && !isJson(result))
            }
            onClick={confirm}
          >
            {verb}
          </button>
        )}
      </div>
    </dialog>
  );
}
