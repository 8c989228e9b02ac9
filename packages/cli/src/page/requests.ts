import { useEffect, useLayoutEffect, useState } from 'preact/hooks';

const unreachable =
  'The command that serves this page does not respond. If it was stopped, start it again and open the URL that it prints.';
const unconfirmed = 'The change may have been made, so check that before you repeat it.';

/** The server writes a line each second while it works, however slow Kafka is. So silence means that the server itself hangs. */
const silentAfterMs = 5_000;

interface Listeners {
  onProgress?(step: string): void;
  /** The request goes on, since its answer may still come. */
  onSilence?(warning: string): void;
}

/** Resolves with the last line of the response. Earlier ones are progress. */
export async function request<T>(path: string, init: RequestInit, { onProgress, onSilence }: Listeners): Promise<T> {
  const warning = init.method === 'POST' ? `${unreachable} ${unconfirmed}` : unreachable;
  const next = <R>(coming: Promise<R>): Promise<R> => {
    const timer = setTimeout(() => onSilence?.(warning), silentAfterMs);
    return coming
      .catch((cause: unknown) => Promise.reject(new Error(warning, { cause })))
      .finally(() => clearTimeout(timer));
  };
  const response = await next(fetch(`api/${path}`, init));
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ''; ;) {
    const { done, value } = await next(reader.read());
    if (done) throw new Error(warning);
    const lines = (rest + value).split('\n');
    rest = lines.pop()!;
    for (const line of lines.map((each) => JSON.parse(each))) {
      if ('error' in line) throw new Error(line.error);
      if (!('progress' in line)) return line;
      onProgress?.(line.progress);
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
  /** It is `waiting` while a read takes long, and `slow` once such a read has ended. */
  readonly speed: 'quick' | 'slow' | 'waiting';
}

/** Whether the value is the answer to the latest question, and no other is overdue. */
export const isCurrent = ({ error, speed }: Report<unknown>): boolean => error === null && speed !== 'waiting';

/** How long to pause after a read that took so long. */
export type Pace = (tookMs: number) => number;

/** Asks less often when the servers are slow. */
export const live: Pace = (tookMs) => Math.min(10_000, Math.max(2_000, 4 * tookMs));

const slowAfterMs = 3_000;
/** A silent connection may be dead, so another is tried. The wait doubles, so that a server which is only slow gets its answer through. */
const firstPatienceMs = 10_000;

const unread = { value: null, readAt: null, error: null, progress: null, speed: 'quick' } as const;

/** Reads a report again and again while the tab is visible, until `signal` aborts. */
function poll<T>(path: string, pace: Pace, signal: AbortSignal, update: (change: Partial<Report<T>>) => void): void {
  let patienceMs = firstPatienceMs;
  const read = async (): Promise<void> => {
    const startMs = performance.now();
    const givenUp = new AbortController();
    const lateness = setTimeout(() => update({ speed: 'waiting' }), slowAfterMs);
    let patience: number | undefined;
    const listeners: Listeners = {
      onProgress(progress) {
        update({ progress, ...(patience !== undefined && { error: null }) });
        clearTimeout(patience);
        patience = undefined;
      },
      onSilence(error) {
        update({ error, progress: null });
        clearTimeout(patience);
        patience = window.setTimeout(() => givenUp.abort(), patienceMs);
      },
    };
    const outcome = await request<T>(path, { signal: AbortSignal.any([signal, givenUp.signal]) }, listeners).then(
      (value) => ({ value, readAt: Date.now(), error: null }),
      (error: unknown) => ({ error: sentenceOf(error) }),
    );
    for (const timer of [lateness, patience]) clearTimeout(timer);
    const tookMs = performance.now() - startMs;
    update({ ...outcome, progress: null, speed: tookMs < slowAfterMs ? 'quick' : 'slow' });
    patienceMs = givenUp.signal.aborted ? 2 * patienceMs : firstPatienceMs;
    setTimeout(readOnceVisible, givenUp.signal.aborted ? 0 : pace(tookMs));
  };
  const readOnceVisible = (): void => {
    if (signal.aborted) return;
    if (!document.hidden) return void read();
    // The value ages meanwhile, and is the first thing that the user sees again.
    update({ speed: 'waiting' });
    document.addEventListener('visibilitychange', readOnceVisible, { once: true, signal });
  };
  void read();
}

const shown = new Set<Report<object>>();
const watchers = new Set<(reports: readonly Report<object>[]) => void>();
const tellWatchers = (): void => {
  for (const tell of watchers) tell([...shown]);
};

/** Returns the reports of every mounted {@link useReport}. */
export function useShownReports(): readonly Report<object>[] {
  const [reports, setReports] = useState<readonly Report<object>[]>([]);
  useLayoutEffect(() => {
    watchers.add(setReports);
    tellWatchers();
    return () => void watchers.delete(setReports);
  }, []);
  return reports;
}

/** Keeps a report up to date, and reads it at once when `revision` changes. */
export function useReport<T extends object>(path: string, pace: Pace, revision = 0): Report<T> {
  const [state, setState] = useState<Report<T> & { readonly path: string }>({ ...unread, path });
  useEffect(() => {
    const stop = new AbortController();
    poll<T>(path, pace, stop.signal, (change) => {
      if (!stop.signal.aborted) setState((last) => ({ ...(last.path === path ? last : unread), ...change, path }));
    });
    return () => stop.abort();
  }, [path, pace, revision]);
  const report = state.path === path ? state : unread;
  useLayoutEffect(() => {
    // A copy, since several reports may be `unread`.
    const entry = { ...report };
    shown.add(entry);
    tellWatchers();
    return () => {
      shown.delete(entry);
      tellWatchers();
    };
  }, [report]);
  return report;
}
