import { type Runtime, scheduleLastCall, TransportError, withResolvers } from '@sendonce/kafka-protocol/common';
import type { Connection } from './connection.ts';

// An attempt that the address has not accepted costs the broker nothing, and the operating system repeats it ever more rarely. So further
// attempts join it. An accepted one costs the broker a TLS handshake and a login, during which its other connections are silent. If that
// silence caused more attempts, many clients together would keep the broker down. So the first attempt that is accepted goes on alone.

/** A setup without progress for this long counts as standing still. */
export const standstillMs = 2_000;
/** Another attempt starts after this many checks without progress. */
const checksPerAttempt = 2;

export interface SetupRace {
  readonly clock: Runtime;
  /** Ends all attempts. */
  readonly signal: AbortSignal;
  /** Whether an attempt reports progress as soon as the address accepts it. Otherwise there is only one attempt. */
  readonly reportsAcceptance: boolean;
  readonly attempt: (abort: AbortController, onProgress: () => void) => Promise<Connection>;
  /** A step of any attempt has ended. */
  readonly onProgress: () => void;
  /** Called every two seconds while no attempt makes progress. */
  readonly onStandstill: () => void;
}

/** Settles like the first attempt that is accepted. Until then only the first attempt's failure rejects, since a limit may refuse the others. */
export async function raceSetups(race: SetupRace): Promise<Connection> {
  const { clock, signal, reportsAcceptance, attempt, onProgress, onStandstill } = race;
  const result = withResolvers<Connection>();
  const attempts: AbortController[] = [];
  let accepted: AbortController | null = null;
  let cancelCheck = (): void => {};
  const end = (reason: unknown): void => {
    cancelCheck();
    for (const abort of attempts) abort.abort(reason);
  };
  const scheduleCheck = (count: number): void => {
    cancelCheck();
    cancelCheck = scheduleLastCall(clock, standstillMs, () => {
      scheduleCheck(count + 1);
      if (count % checksPerAttempt === 0 && reportsAcceptance && accepted === null) void start();
      onStandstill();
    });
  };
  const start = async (): Promise<void> => {
    const abort = new AbortController();
    attempts.push(abort);
    try {
      const connection = await attempt(abort, () => {
        accepted = abort;
        for (const other of attempts) if (other !== abort) other.abort(unneededError());
        scheduleCheck(1);
        onProgress();
      });
      attempts.length = 0;
      cancelCheck();
      result.resolve(connection);
    } catch (error) {
      if (abort !== (accepted ?? attempts[0])) return;
      result.reject(error);
      end(error);
    }
  };
  signal.addEventListener('abort', () => end(signal.reason), { once: true });
  scheduleCheck(1);
  void start();
  const connection = await result.promise;
  // The link may have been closed since the winner's own last check.
  if (signal.aborted) connection.close(signal.reason as TransportError);
  signal.throwIfAborted();
  return connection;
}

function unneededError(): TransportError {
  return new TransportError('Another connection was accepted first.', { sent: 'no', code: 'CONNECTION_FAILED' });
}
