// Keeps the user's place while the page's content comes and goes: the scroll position of each history entry, the focus, and what was chosen.

import { type Dispatch, type StateUpdater, useEffect, useLayoutEffect, useState } from 'preact/hooks';

const scrollPositions = new Map<number, number>();

/** Returns the ID of the current history entry, and gives a new entry one. */
function entryId(): number {
  if (history.state === null) history.replaceState(Math.random(), '');
  return history.state;
}

/** The browser's own restoration comes before the content has been read again, when the page is still too short. */
function scrollBackTo(top: number): () => void {
  const { style } = document.body;
  style.minHeight = top === 0 ? '' : `${top + innerHeight}px`;
  // Until the user takes over, what loads above must push the content down to where it was.
  style.overflowAnchor = 'none';
  scrollTo({ top });
  const stop = new AbortController();
  const release = (): void => {
    style.overflowAnchor = '';
    stop.abort();
  };
  for (const name of ['wheel', 'pointerdown', 'keydown']) addEventListener(name, release, { signal: stop.signal });
  return release;
}

/** A search is in the URL's fragment, so that the browser's history works. */
export function useFragment(): URLSearchParams {
  const [{ fragment, id }, setEntry] = useState(() => ({ fragment: location.hash, id: entryId() }));
  useLayoutEffect(() => {
    history.scrollRestoration = 'manual';
    const release = scrollBackTo(scrollPositions.get(id) ?? 0);
    const leave = (): void => {
      scrollPositions.set(id, scrollY);
      setEntry({ fragment: location.hash, id: entryId() });
    };
    addEventListener('hashchange', leave);
    return () => {
      release();
      removeEventListener('hashchange', leave);
    };
  }, [id]);
  return new URLSearchParams(fragment.slice(1));
}

const kept = new Map<string, unknown>();

/** Like `useState`, but the value is still there when the user comes back to this view. */
export function useKeptState<T>(name: string, initial: T): [T, Dispatch<StateUpdater<T>>] {
  const [value, setValue] = useState<T>((kept.get(name) as T | undefined) ?? initial);
  useEffect(() => void kept.set(name, value), [name, value]);
  return [value, setValue];
}

/** When the focused button goes with its row, the focus moves to the next row. Never to that row's button, where Enter would act. */
export function keepFocus(): void {
  let places: HTMLElement[] = [];
  addEventListener('focusin', ({ target }) => {
    if (!(target instanceof HTMLElement) || target.closest('dialog')) return;
    const row = target.closest('tr, .timeline > li');
    const around = [row, row?.nextElementSibling, row?.previousElementSibling];
    places = [target, ...around, target.closest('section'), document.querySelector('main')].filter(
      (each) => each instanceof HTMLElement,
    );
  });
  new MutationObserver(() => {
    if (document.activeElement !== document.body || places[0]?.isConnected !== false) return;
    const place = places.find(({ isConnected }) => isConnected);
    place?.setAttribute('tabindex', '-1');
    place?.focus({ preventScroll: true });
  }).observe(document.body, { subtree: true, childList: true });
}
