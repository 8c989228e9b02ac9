// The controls that only the page of `sendonce dev` has. Its changes need no confirmation, since they reach only development servers.

import { createContext, type VNode } from 'preact';
import { useContext, useState } from 'preact/hooks';
import type { Change, Settings } from '../ui/routes.ts';
import { request, sentenceOf } from './requests.ts';
import { visible } from './text.tsx';

/** What has become of a change. */
export interface Result {
  readonly state: 'running' | 'done' | 'failed';
  readonly text: string;
}

interface DevControls extends NonNullable<Settings['dev']> {
  refresh(): void;
  /** Shows a result at the foot of the window, where it outlasts the row whose button was pressed. */
  announce(result: Result): void;
}

export const Dev = createContext<DevControls | null>(null);

export interface Changer {
  readonly isBusy: boolean;
  make(route: string, query: Readonly<Record<string, string>>, body?: string): void;
}

/** Without `onResult`, each result is announced. */
export function useChanger(onResult?: (result: Result) => void): Changer {
  const dev = useContext(Dev);
  const [isBusy, setIsBusy] = useState(false);
  const show = (state: Result['state'], text: string): void => {
    setIsBusy(state === 'running');
    (onResult ?? dev!.announce)({ state, text });
  };
  const make: Changer['make'] = (route, query, body = '') => {
    if (isBusy) return;
    show('running', 'Sending…');
    const listeners = {
      onProgress: () => show('running', 'Sending…'),
      onSilence: (text: string) => show('failed', text),
    };
    void request<Change>(`${route}?${new URLSearchParams(query)}`, { method: 'POST', body }, listeners)
      .then(
        ({ message }) => show('done', message),
        (error: unknown) => show('failed', sentenceOf(error)),
      )
      .then(dev!.refresh);
  };
  return { isBusy, make };
}

const looks = { running: 'muted', done: 'notice good', failed: 'notice bad' };

export function ResultLine({ result }: { readonly result: Result | null }): VNode {
  return (
    <p role="status" class={`result ${result ? looks[result.state] : ''}`}>
      {result && visible(result.text, 2_000)}
    </p>
  );
}

export function Announcement({ result, onClose }: { readonly result: Result | null; onClose(): void }): VNode {
  return (
    <div class={result ? 'announcement' : undefined}>
      <ResultLine result={result} />
      {result && (
        <button type="button" aria-label="Dismiss" onClick={onClose}>
          ×
        </button>
      )}
    </div>
  );
}

interface RunNowProps {
  readonly database: string;
  readonly topic: string;
  readonly businessKey: unknown;
}

export function RunNow({ database, topic, businessKey }: RunNowProps): VNode | null {
  const dev = useContext(Dev);
  const { isBusy, make } = useChanger();
  if (dev === null || typeof businessKey !== 'string') return null;
  return (
    <div class="run-now">
      <button type="button" aria-disabled={isBusy} onClick={() => make('run-now', { database, topic }, businessKey)}>
        Run now
      </button>
    </div>
  );
}
