import { useEffect, useState } from 'preact/hooks';

const unreachable =
  'The command that serves this page does not respond. If it was stopped, start it again and open the URL that it prints.';

/** Resolves with the last line of the response. Earlier ones are progress. */
export async function request<T>(path: string, init: RequestInit, onProgress: (step: string) => void): Promise<T> {
  const lost = (cause: unknown): Promise<never> => Promise.reject(new Error(unreachable, { cause }));
  const response = await fetch(`api/${path}`, init).catch(lost);
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ''; ;) {
    const { done, value } = await reader.read().catch(lost);
    if (done) return lost(null);
    const lines = (rest + value).split('\n');
    rest = lines.pop()!;
    for (const line of lines.map((each) => JSON.parse(each))) {
      if ('error' in line) throw new Error(line.error);
      if (!('progress' in line)) return line;
      onProgress(line.progress);
    }
  }
}

/** Returns the error of a {@link request} as a sentence. The server has masked any credentials in it. */
export function sentenceOf(error: unknown): string {
  return (error as Error).message.replace(/\.?$/, '.');
}

export interface Report<T> {
  /** The last one that was read, also after an error. */
  readonly value: T | null;
  readonly readAt: number | null;
  readonly error: string | null;
  /** Only while a request takes long. */
  readonly progress: string | null;
}

/** How long to pause after a request that took so long; `null` for no further request. */
export type Pace = (tookMs: number) => number | null;

/** Asks less often when the servers are slow. */
export const live: Pace = (tookMs) => Math.min(10_000, Math.max(2_000, 4 * tookMs));

const unread = { value: null, readAt: null, error: null, progress: null };

/** Reads a report again and again while the tab is visible, and at once when `revision` changes. */
export function useReport<T>(path: string, pace: Pace, revision = 0): Report<T> {
  const [state, setState] = useState<Report<T> & { readonly path: string }>({ ...unread, path });
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    let timer: number | undefined;
    const update = (change: Partial<Report<T>>): void => {
      if (!signal.aborted) setState((last) => ({ ...(last.path === path ? last : unread), ...change, path }));
    };
    const read = async (): Promise<void> => {
      const startMs = performance.now();
      await request<T>(path, { signal }, (progress) => update({ progress })).then(
        (value) => update({ ...unread, value, readAt: Date.now() }),
        (error: unknown) => update({ error: sentenceOf(error), progress: null }),
      );
      const pauseMs = pace(performance.now() - startMs);
      if (pauseMs !== null && !signal.aborted) timer = window.setTimeout(readOnceVisible, pauseMs);
    };
    const readOnceVisible = (): void => {
      if (document.hidden) document.addEventListener('visibilitychange', readOnceVisible, { once: true, signal });
      else void read();
    };
    void read();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [path, pace, revision]);
  return state.path === path ? state : unread;
}
