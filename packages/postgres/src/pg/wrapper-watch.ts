/**
 * A spy on a handler's `query` is stored on the real client (see own-methods.ts). If it calls the method that it has replaced, which is ours,
 * the statement enters the session's queue a second time, and waits there for itself. This file reports that wait. It ends nothing, because
 * the spy may instead be delaying a statement on purpose.
 */
import { callSite } from '../model/call-site.ts';
import type { HandlerSession } from '../session/handler-session.ts';

const checkEveryMs = 1_000;
const reportAfterMs = 5_000;

const watched = new WeakSet<HandlerSession>();

/** Watches a session until it closes. The caller must be the code that replaces `query` on the session's real client. */
export function watchWrapper(session: HandlerSession): void {
  if (session.closed || watched.has(session)) return;
  watched.add(session);
  const site = callSite();
  const timer = setInterval(() => {
    const { client, isDetached } = session.link;
    // A slow statement is not reported, since its connection is not ready. Nor is an external call, which detaches the connection.
    const isUnsent = !isDetached && Reflect.get(client, 'readyForQuery') === true;
    const isStuck = isUnsent && session.hasWaiting && session.statementMs >= reportAfterMs;
    if (isStuck) session.attempt?.report({ kind: 'wrapped-query', what: 'client.query was replaced', site });
    if (isStuck || session.closed) clearInterval(timer);
  }, checkEveryMs).unref();
}
