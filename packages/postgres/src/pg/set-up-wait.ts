import { type EventEmitter, once } from 'node:events';
import { afterMicrotasks } from '@sendonce/foundation';

interface Client {
  readonly connection: EventEmitter;
  readonly readyForQuery: boolean;
}

const setUpWaitMs = 1_000;

/**
 * Waits briefly for the requests that a pool's listeners are running on a connection, and for those that directly follow them. Never
 * rejects, since the next request reports a broken connection.
 */
export async function untilIdle(client: Client): Promise<void> {
  const signal = AbortSignal.timeout(setUpWaitMs);
  while (!client.readyForQuery) {
    try {
      await once(client.connection, 'readyForQuery', { signal });
    } catch {
      return;
    }
    // A listener that has awaited this response sends its next statement from a microtask.
    await new Promise<void>(afterMicrotasks);
  }
}
