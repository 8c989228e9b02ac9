/**
 * `items.forEach(async …)` makes its statements after the handler has returned. If the event counts as handled, refusing them would lose them,
 * and no retry can repeat them. So such work commits by itself, as it would on a plain pool.
 *
 * Work on the handler's `client` is the handler's own. Work on a joined pool may be another run's job in a shared queue, and must not commit
 * apart from that run. So it first waits until the open runs have committed without it.
 *
 * @limit ORMs: Work that a handler leaves running is not atomic with its event: a crash loses it, and it can overtake a later event. No
 * library can wait for it, since timers are invisible and healthy handlers leave promises pending. It is rejected if it needs a transaction,
 * an ORM's own pool or the handler's settings, or if a handler that might await it fails or runs for five seconds. Either way, the log
 * reports `SENDONCE_LATE_WORK`. Await all work, or start it in `outside`.
 */
import { callSite } from '../model/call-site.ts';
import { closedError } from '../model/errors.ts';
import { outcomesOf } from '../ownership/holding.ts';
import { Attempt } from '../session/attempt.ts';
import { footprintOf } from '../session/footprint.ts';
import type { LogicalConnection } from '../session/logical-connection.ts';
import type { SessionUse } from '../session/session-use.ts';
import { ordinary, statementsOf } from '../session/transaction-control.ts';

/** The connections on which a late statement such as BEGIN or SET was refused. What follows there relies on it. */
const refused = new WeakSet<LogicalConnection>();

/**
 * Returns a promise that resolves when work on the connection may commit by itself, and rejects if it may not after all. Returns `null` if the
 * work is not late, or is for the session to refuse.
 */
export function admitLateWork({ session, connection }: SessionUse): Promise<void> | null {
  if (!session.isLate || !session.hasSucceeded || session.changesSettings || refused.has(connection)) return null;
  // A client that was kept beyond its run is in use by another one, whose retry would repeat the work.
  if (Attempt.joinable()?.isRunning) return null;
  // A nested `sendonce.transaction` has promised that its work commits as a whole.
  if (connection.parent !== null || connection.hasOwnPool?.(session.database)) return null;
  const site = callSite();
  const { run } = session;
  const others = connection.hasOwnPool === null ? [] : run.others;
  return outcomesOf([run, ...others]).then((outcomes) => {
    const isAlone = outcomes?.every(Boolean) === true;
    session.attempt?.report({ kind: isAlone ? 'late-alone' : 'late', what: 'a query or publish', site });
    if (outcomes === null && others.length > 0) run.noteDoubt(site);
    if (!isAlone) throw closedError();
  });
}

/** Runs a late statement by itself, with the driver's client that `send` gets. Returns `null` if the statement is for the session. */
export function runIfLate<Client, Result>(
  use: SessionUse,
  sql: string,
  send: (client: Client) => Promise<Result>,
): Promise<Result> | null {
  if (!use.session.isLate) return null;
  if (!statementsOf(sql).every((each) => leavesNoState(each.sql))) refused.add(use.connection);
  return admitLateWork(use)?.then(() => use.session.database.runAlone(send as () => Promise<Result>)) ?? null;
}

/** Whether the statement changes nothing on the pooled connection that it gets. */
function leavesNoState(sql: string): boolean {
  const { settings, sessionLock } = footprintOf([sql], []);
  return ordinary.test(sql) && settings.length === 0 && sessionLock === null;
}
