/**
 * Reports a run that waits for something which it holds itself: a lock, PGlite's only connection, or the connection under an open cursor.
 * Postgres sees no deadlock there, because one half of the wait is in this process.
 *
 * @limit Postgres: A run fails if one of its statements has waited for a minute behind a paused cursor or stream, even if the reader is merely
 * slow. That looks the same as a loop that updates the rows which it reads. Behind a `COPY` stream, a statement can wait for ever. Read all
 * rows first, or read them in pages.
 */
import { misuse } from '../model/errors.ts';
import { standstillMs } from '../ownership/withholding.ts';
import { footprintOf } from '../session/footprint.ts';
import type { HandlerSession } from '../session/handler-session.ts';
import { writeOf } from './statements.ts';

/** A stall is looked for as often as Postgres looks for a deadlock by default (`deadlock_timeout`). */
const checkEveryMs = 1_000;
/** How long a statement may wait behind a paused cursor before that is logged. A shorter pause may only mean that the cursor's reader is slow. */
const reportPauseMs = 5_000;

/** Calls `check` each second until the session closes, or the returned function is called. */
function watch(session: HandlerSession, check: () => void): () => void {
  const stop = (): void => clearInterval(timer);
  const timer = setInterval(() => (session.closed ? stop() : check()), checkEveryMs).unref();
  return stop;
}

/**
 * Watches the queries that a run sends outside its transaction. Warns once, naming the last query, if `isBlocked` finds it waiting for what
 * the run itself holds, which `held` describes. It does not fail the run. Returns a function that ends the watch.
 */
export function watchForDeadlock(
  session: HandlerSession,
  held: string,
  lastQuery: () => unknown,
  isBlocked: () => Promise<boolean>,
): () => void {
  let isChecking = false;
  const stop = watch(session, async () => {
    if (isChecking || session.busy || session.link.isDetached) return;
    isChecking = true;
    const isDeadlock = await isBlocked().catch(() => false);
    isChecking = false;
    if (!isDeadlock) return;
    stop();
    session.report('deadlock', `${writeOf(lastQuery()) ?? 'a query'} waits for ${held}`);
  });
  return stop;
}

/**
 * Watches a `pg-cursor` cursor, which occupies the run's only connection, so a loop over its rows that awaits another statement would hang.
 * Such a wait is logged after five seconds, and fails the run after a minute. Call the result for each server message to the cursor.
 */
export function watchCursor(
  session: HandlerSession,
  cursor: { readonly state?: unknown; readonly _cb?: unknown },
  sql: string,
): () => void {
  let pausedMs = 0;
  const stop = watch(session, () => {
    if (cursor.state === 'done' || cursor.state === 'error') return stop();
    // A cursor is paused if nobody has asked it for rows. One that waits for a slow query can be `idle` too, but has the callback of a read
    // in `_cb`.
    pausedMs = cursor.state === 'idle' && !cursor._cb && session.hasWaiting ? pausedMs + checkEveryMs : 0;
    if (pausedMs === reportPauseMs)
      session.report('paused-cursor', `it reads ${footprintOf([sql], []).names[0] ?? 'a query'}`);
    if (pausedMs !== standstillMs) return;
    const what =
      'a statement has waited for a minute behind a paused cursor or stream, since both share one connection';
    session.abandon(misuse(what, 'Read all rows first, or read them in pages with LIMIT'));
  });
  return () => {
    pausedMs = 0;
  };
}
