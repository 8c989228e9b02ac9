/** Waits for the requests that a pool's listeners send on a connection. No wait rejects, since the next request reports a broken connection. */
import { type EventEmitter, once } from 'node:events';
import { afterMicrotasks } from '@sendonce/foundation';
import type { ExpectedSetUp } from './expected-set-up.ts';

export interface SetUpPool {
  readonly expectedSetUp: ExpectedSetUp;
  readonly hasWaitingCallers: boolean;
}

interface Client {
  readonly connection: EventEmitter;
  readonly readyForQuery: boolean;
}

interface Progress {
  /** Returns how many of the listeners' requests have their response. */
  arrived(): number;
  hasFailed(): boolean;
}

/** Each wait ends after this long, even if the listeners have not finished. */
const setUpWaitMs = 1_000;
/** A wait for a silent listener checks this often whether others need a connection, since the pool has no event for that. */
const setUpStepMs = 100;

/** Waits for the requests that are running, and for those that directly follow them. */
export async function untilIdle(client: Client): Promise<void> {
  const signal = AbortSignal.timeout(setUpWaitMs);
  while (!client.readyForQuery) if (!(await nextResponse(client, signal))) return;
}

/** Waits for requests that the listeners may not have sent yet. See `expected-set-up.ts`. */
export async function untilExpectedRequests(client: Client, pool: SetUpPool, progress: Progress): Promise<void> {
  const { requests } = pool.expectedSetUp;
  const isDone = (): boolean => progress.arrived() >= requests;
  for (let leftMs = setUpWaitMs; leftMs > 0; leftMs -= setUpStepMs) {
    const signal = AbortSignal.timeout(setUpStepMs);
    while (!isDone()) if (!(await nextResponse(client, signal))) break;
    if (progress.hasFailed()) break;
    // Callers in the pool's queue could time out, and the listener itself may be one of them.
    if (isDone() || pool.hasWaitingCallers) return;
  }
  pool.expectedSetUp.noteTimeout(progress.arrived());
}

/** Resolves to whether a response has arrived before the signal was aborted or the connection failed. */
async function nextResponse(client: Client, signal: AbortSignal): Promise<boolean> {
  try {
    await once(client.connection, 'readyForQuery', { signal });
  } catch {
    return false;
  }
  // A listener that has awaited this response sends its next statement from a microtask.
  await new Promise<void>(afterMicrotasks);
  return true;
}
