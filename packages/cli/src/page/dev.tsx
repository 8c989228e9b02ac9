// The controls that only the page of `sendonce dev` has. Its changes need no confirmation, since they reach only development servers.

import { createContext, type VNode } from 'preact';
import { useContext, useState } from 'preact/hooks';
import type { Change, Settings } from '../ui/routes.ts';
import { request, sentenceOf } from './requests.ts';
import { visible } from './text.tsx';

export const Dev = createContext<(NonNullable<Settings['dev']> & { refresh(): void }) | null>(null);

export interface Changer {
  readonly isBusy: boolean;
  /** What the last change has done. */
  readonly result: VNode;
  make(route: string, query: Readonly<Record<string, string>>, body?: string): void;
}

export function useChanger(): Changer {
  const dev = useContext(Dev);
  const [{ tone, text }, setResult] = useState({ tone: '', text: '' });
  const isBusy = tone === 'muted';
  const make: Changer['make'] = (route, query, body = '') => {
    if (isBusy) return;
    setResult({ tone: 'muted', text: 'Sending…' });
    void request<Change>(`${route}?${new URLSearchParams(query)}`, { method: 'POST', body }, () => {})
      .then(
        ({ message }) => setResult({ tone: 'notice good', text: message }),
        (error: unknown) => setResult({ tone: 'notice bad', text: sentenceOf(error) }),
      )
      .then(dev?.refresh);
  };
  const result = (
    <p role="status" class={`result ${tone}`}>
      {visible(text, 2_000)}
    </p>
  );
  return { isBusy, result, make };
}

interface RunNowProps {
  readonly database: string;
  readonly topic: string;
  readonly businessKey: unknown;
}

export function RunNow({ database, topic, businessKey }: RunNowProps): VNode | null {
  const dev = useContext(Dev);
  const { isBusy, result, make } = useChanger();
  if (dev === null || typeof businessKey !== 'string') return null;
  return (
    <div class="run-now">
      <button type="button" aria-disabled={isBusy} onClick={() => make('run-now', { database, topic }, businessKey)}>
        Run now
      </button>
      {result}
    </div>
  );
}
