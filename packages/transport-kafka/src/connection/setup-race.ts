import { type Runtime, scheduleLastCall, TransportError } from '@sendonce/kafka-protocol/common';
import type { Connection } from './connection.ts';

// A setup that stands still has either lost a response or met a slow broker. Waiting serves the second case and starting
// again the first, so both happen: another attempt joins the first one, and whichever finishes first is used.

/** A setup without progress for this long counts as standing still. */
export const standstillMs = 2_000;
/** Another attempt starts after this many checks without progress. */
const checksPerAttempt = 2;
const maxAttempts = 3;

export interface SetupRace {
  readonly clock: Runtime;
  /** Ends all attempts. */
  readonly signal: AbortSignal;
  readonly attempt: (abort: AbortController, onProgress: () => void) => Promise<Connection>;
  /** A step of any attempt has ended. */
  readonly onProgress: () => void;
  /** Called every two seconds while no attempt makes progress. */
  readonly onStandstill: () => void;
}

/** Resolves with the first connection that is ready. Only the first attempt's failure rejects, since a limit may refuse the others. */
export async function raceSetups({ clock, signal, attempt, onProgress, onStandstill }: SetupRace): Promise<Connection> {
  const result = Promise.withResolvers<Connection>();
  const attempts: AbortController[] = [];
  let cancelCheck = (): void => {};
  let isOver = false;
  const end = (reason: unknown): void => {
    isOver = true;
    cancelCheck();
    for (const abort of attempts) abort.abort(reason);
  };
  const scheduleCheck = (count: number): void => {
    cancelCheck();
    cancelCheck = scheduleLastCall(clock, standstillMs, () => {
      scheduleCheck(count + 1);
      if (count % checksPerAttempt === 0 && attempts.length < maxAttempts) start().catch(() => {});
      onStandstill();
    });
  };
  const start = async (): Promise<void> => {
    const abort = new AbortController();
    attempts.push(abort);
    const connection = await attempt(abort, () => {
      if (isOver) return;
      scheduleCheck(1);
      onProgress();
    });
    if (isOver) {
      connection.close(unneededError());
      throw abort.signal.reason;
    }
    attempts.splice(attempts.indexOf(abort), 1);
    result.resolve(connection);
    end(unneededError());
  };
  signal.addEventListener('abort', () => end(signal.reason), { once: true });
  scheduleCheck(1);
  start().catch((error: unknown) => {
    result.reject(error);
    end(error);
  });
  const connection = await result.promise;
  // The link may have been closed since the winner's own last check.
  if (signal.aborted) connection.close(signal.reason as TransportError);
  signal.throwIfAborted();
  return connection;
}

function unneededError(): TransportError {
  return new TransportError('Another connection was ready first.', { sent: 'no', code: 'CONNECTION_FAILED' });
}
