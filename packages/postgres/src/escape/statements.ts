/**
 * A write "escapes" if a handler sends it on another connection than its transaction's: it commits even if the handler rolls back, and is
 * repeated by a retry. This file reports such writes, and records that are sent to Kafka ahead of the handler's rows. It changes and refuses no statement.
 *
 * @limit Postgres: `SENDONCE_ESCAPED_WRITE` misses writes through an ORM's own pool, through a connection that was taken before the
 * handler, and by a function in a `SELECT`. It also misses the writes of a transaction that creates a temporary table, although writing to
 * an older temporary table counts. Test with `rerunHandlers`, which makes such writes happen twice.
 *
 * @limit Postgres: What the listener of a cursor or stream writes is outside the handler's transaction. Collect the rows, and write
 * afterwards.
 *
 * @limit Postgres: If a handler uses a second client's `publish`, `cancel` or `transaction`, that work commits by itself.
 * `SENDONCE_ESCAPED_WRITE` is logged once if the handler then fails, even where a repeat is harmless, but not if its process crashes. Nor
 * is it logged if the handler has written nothing yet, and only forwards events that have an `idempotencyKey` or their topic's `dedup.key`.
 * With one database, pass `{ transaction: client }`. With two, publish in `outside`, with an `idempotencyKey`.
 *
 * @limit Postgres: The jobs of a queue that a running handler has started count as that handler's work, so their writes can cause
 * `SENDONCE_ESCAPED_WRITE`. Start the queue in `outside`.
 *
 * @limit Postgres: `SENDONCE_DIRECT_SEND` is logged once for each topic, for the client's producer and the KafkaJS alias, but not for the
 * original KafkaJS. It counts a write to a temporary table, and misses a function that writes in a `SELECT`. In a handler, use `publish`,
 * or wrap a deliberate send in `outside`.
 */
import { callSite } from '../model/call-site.ts';
import { writeIn } from '../model/written.ts';
import { Attempt } from '../session/attempt.ts';
import { statementsOf } from '../session/transaction-control.ts';
import type { Interceptor } from './intercept-methods.ts';

/**
 * How often we check whether a handler's query on another connection is blocked by the handler's own transaction. The value is Postgres's
 * default `deadlock_timeout`.
 */
const blockedMs = 1_000;
/**
 * How many microtasks an ORM needs to chain its promises to the application's `await`. Only then does the async stack trace show the
 * application's code.
 */
const chainingTicks = 5;

/** Warns that the caller has done `what` outside its handler's transaction, unless the caller has left that transaction on purpose. */
export function reportEscape(what: string): void {
  const attempt = Attempt.observed();
  if (attempt === null || attempt.hasEscaped || !Attempt.expectsTransaction) return;
  attempt.hasEscaped = true;
  attempt.report({ kind: 'escaped', what, site: callSite() });
}

/** Warns that the caller sends a record to `topic` before its handler's rows have committed, unless it has left that transaction on purpose. */
export function reportSend(topic: unknown): void {
  const attempt = Attempt.observed();
  if (!attempt?.session?.hasWritten || !Attempt.expectsTransaction || typeof topic !== 'string') return;
  // The stack is captured only if `report` needs it, which it decides before it returns. Every later send would pay for it otherwise.
  attempt.report({ kind: 'direct-send', what: `topic "${topic}"`, site: () => callSite()() });
}

function writeOf(query: unknown): string | null {
  const text = typeof query === 'string' ? query : (query as { readonly text?: unknown } | null)?.text;
  return typeof text === 'string' ? writeIn(statementsOf(text)) : null;
}

/** Intercepts the `query` method of a pool or of an ORM's connection, and reports a write that a handler sends outside its transaction. */
export const observedQuery: Interceptor = (proceed, args) => {
  const attempt = Attempt.observed();
  return attempt === null ? proceed(...args) : reportingWrite(attempt, args[0], () => proceed(...args));
};

/** Sends a query on a connection outside the attempt's transaction, and reports the query if it is the attempt's first such write. */
export function reportingWrite(attempt: Attempt, query: unknown, send: () => unknown): unknown {
  const what = attempt.hasEscaped || !Attempt.expectsTransaction ? null : writeOf(query);
  if (what === null) return send();
  attempt.hasEscaped = true;
  const site = callSite();
  const result = send();
  if (!(result instanceof Promise)) {
    attempt.report({ kind: 'escaped', what, site });
    return result;
  }
  return (async () => {
    // An ORM's lazy query starts without the application's frames on its stack. After a few ticks, the async stack trace has them.
    for (let tick = 0; tick < chainingTicks; tick++) await Promise.resolve();
    const awaiting = callSite();
    attempt.report({ kind: 'escaped', what, site: () => site() ?? awaiting() });
    return result;
  })();
}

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
