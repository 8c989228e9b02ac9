/** Watches the statements that an attempt sends on other connections than its own. None is changed or refused. */
import { callSite } from '../model/call-site.ts';
import { Attempt } from '../session/attempt.ts';
import type { Interceptor } from './intercept-methods.ts';
import { writeIn } from './written.ts';

/** Postgres's default `deadlock_timeout`. */
const blockedMs = 1_000;
const chainingTicks = 5;

/** Reports what the caller has done in another transaction, unless it has left its own on purpose. */
export function reportEscape(what: string): void {
  const attempt = Attempt.observed();
  if (attempt === null || attempt.hasEscaped || !Attempt.expectsTransaction) return;
  attempt.hasEscaped = true;
  attempt.report?.({ kind: 'escaped', what, site: callSite() });
}

function writeOf(query: unknown): string | null {
  const text = typeof query === 'string' ? query : (query as { readonly text?: unknown } | null)?.text;
  return typeof text === 'string' ? writeIn(text) : null;
}

/** For the `query` method of a pool or of an ORM's connection, which any attempt may call. */
export const observedQuery: Interceptor = (proceed, args) => {
  const attempt = Attempt.observed();
  return attempt === null ? proceed(...args) : reportingWrite(attempt, args[0], () => proceed(...args));
};

/** Sends a query, and reports it if it is the attempt's first write that escapes. */
export function reportingWrite(attempt: Attempt, query: unknown, send: () => unknown): unknown {
  const what = attempt.hasEscaped || !Attempt.expectsTransaction ? null : writeOf(query);
  if (what === null) return send();
  attempt.hasEscaped = true;
  const site = callSite();
  const result = send();
  if (!(result instanceof Promise)) {
    attempt.report?.({ kind: 'escaped', what, site });
    return result;
  }
  return (async () => {
    // A lazy query starts with no caller on its stack. Once the library's promises are chained, it is in the async stack.
    for (let tick = 0; tick < chainingTicks; tick++) await Promise.resolve();
    const awaiting = callSite();
    attempt.report?.({ kind: 'escaped', what, site: () => site() ?? awaiting() });
    return result;
  })();
}

/** Until the result is called, reports a query that waits for the attempt's own transaction. The database cannot see that deadlock. */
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
      attempt.report?.({ kind, what: writeOf(lastQuery()) ?? 'a query', site: () => null });
    }
    isChecking = false;
  };
  const timer = setInterval(() => void check(), blockedMs).unref();
  return stop;
}
