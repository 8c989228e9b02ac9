import { type Runtime, scheduleLastCall, TransportError } from '@sendonce/foundation';
import type { Connection } from './connection.ts';

// An attempt that the address has not accepted costs the broker nothing, and the operating system repeats it ever more rarely. So further
// attempts join it. An accepted one costs the broker a TLS handshake and a login, during which its other connections are silent. If that
// silence caused more attempts, many clients together would keep the broker down. So the first attempt that is accepted goes on alone.
//
// A lost response then costs the setup's timeout. For a caller that cannot wait so long, one spare attempt starts beside the accepted one.
// The spare is used only if it finishes first, and it ends as soon as the accepted attempt gets its response after all.

/** A setup without progress for this long counts as standing still. */
export const standstillMs = 2_000;
/** Another attempt starts after this many checks without progress. */
const checksPerAttempt = 2;
const attemptEveryMs = checksPerAttempt * standstillMs;
/** An opener that has reported nothing may already be logging in, so its attempts are limited. */
const maxUnreportedAttempts = 3;

/** Returns how long a setup may stand still before its spare starts. A timeout that is too short for another attempt gets none. */
export function spareDelayMs(timeoutMs: number): number {
  return timeoutMs > attemptEveryMs ? Math.max(attemptEveryMs, timeoutMs / 2) : Number.POSITIVE_INFINITY;
}

export interface SetupRace {
  readonly clock: Runtime;
  /** Ends all attempts. */
  readonly signal: AbortSignal;
  /** Whether an attempt reports progress as soon as the address accepts it. */
  readonly reportsAcceptance: boolean;
  /** Whether the spare starts, now that the accepted attempt has stood still for this long. */
  readonly needsSpare: (stillMs: number) => boolean;
  readonly attempt: (abort: AbortController, onProgress: () => void) => Promise<Connection>;
  /** A step of the accepted attempt has ended. */
  readonly onProgress: () => void;
  /** Called every two seconds while no attempt makes progress. */
  readonly onStandstill: () => void;
}

/** Resolves with the first ready connection. Only the accepted attempt's failure rejects, or before that the first's, since a limit may refuse the others. */
export async function raceSetups(race: SetupRace): Promise<Connection> {
  const { clock, signal, reportsAcceptance, needsSpare, attempt, onProgress, onStandstill } = race;
  const result = Promise.withResolvers<Connection>();
  const attempts: AbortController[] = [];
  let accepted: AbortController | null = null;
  let cancelCheck = (): void => {};
  let hasSpare = false;
  const end = (reason: unknown, except?: AbortController): void => {
    cancelCheck();
    for (const abort of attempts) if (abort !== except) abort.abort(reason);
  };
  const scheduleCheck = (count: number): void => {
    cancelCheck();
    cancelCheck = scheduleLastCall(clock, standstillMs, () => {
      scheduleCheck(count + 1);
      const mayTryAgain = accepted === null && (reportsAcceptance || attempts.length < maxUnreportedAttempts);
      if (count % checksPerAttempt === 0 && mayTryAgain) void start();
      else if (accepted !== null && !hasSpare && needsSpare(count * standstillMs)) {
        hasSpare = true;
        void start();
      }
      onStandstill();
    });
  };
  const start = async (): Promise<void> => {
    const abort = new AbortController();
    attempts.push(abort);
    try {
      const connection = await attempt(abort, () => {
        accepted ??= abort;
        if (abort !== accepted) return;
        end(unneededError(), abort);
        scheduleCheck(1);
        onProgress();
      });
      // Another attempt may have ended the race since this one's last check.
      if (abort.signal.aborted) connection.close(abort.signal.reason as TransportError);
      abort.signal.throwIfAborted();
      end(unneededError(), abort);
      attempts.length = 0;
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
