import type { Attempt } from '../session/attempt.ts';
import { writeOf } from './statements.ts';

/**
 * How often we check whether a handler's query on another connection is blocked by the handler's own transaction. The value is Postgres's
 * default `deadlock_timeout`.
 */
const blockedMs = 1_000;

/**
 * Reports a handler's query on another connection if the handler's own transaction blocks it. The handler is waiting for that query, so this
 * is a deadlock, but one that Postgres cannot detect. Returns a function that stops watching.
 */
export function watchForOwnLock(
  attempt: Attempt,
  kind: 'own-lock' | 'own-connection',
  lastQuery: () => unknown,
  isBlocked: () => Promise<boolean>,
): () => void {
  const session = attempt.session!;
  const stop = (): void => clearInterval(timer);
  let isChecking = false;
  const check = async (): Promise<void> => {
    if (session.closed) return stop();
    if (isChecking || session.busy || session.link.isDetached) return;
    isChecking = true;
    if (await isBlocked().catch(() => false)) {
      stop();
      attempt.report({ kind, what: writeOf(lastQuery()) ?? 'a query', site: () => null });
    }
    isChecking = false;
  };
  const timer = setInterval(() => void check(), blockedMs).unref();
  return stop;
}
