/**
 * A client joins only the transactions of its own handlers. In another client's handler, or in `dedup.process`, its events and writes would
 * commit by themselves, and a retry would repeat them. So they are refused, unless they are in `outside`.
 *
 * A handler that only forwards events through another client passes: it has written nothing that a rollback could undo, and its repeats have the
 * same idempotency keys.
 */
import { type Escape, Run } from '@sendonce/postgres';

const remedy =
  "Write with the handler's SQL client, and pass it to publish or cancel as { transaction: client } if the outbox is in the same database";

/** Returns the handler of another client, or of `dedup.process`, whose transaction the caller is in. Look for this client's own run first. */
export function otherHandler(): Run | null {
  const handler = Run.joinable();
  return handler instanceof Run && handler.claim !== null ? handler : null;
}

/**
 * Returns the refusal's details for a `publish` or `cancel` that would miss the transaction of `handler`. Returns `null` if it may commit by
 * itself, because the handler has written nothing and a repeat is harmless.
 */
export function escapeOfEvents(handler: Run | null | undefined, isRepeatable: () => boolean): Escape | null {
  if (!handler?.isRunning || (!handler.session!.hasLastingWrite && isRepeatable())) return null;
  return { run: handler, what: 'publish or cancel through a client that does not run it', remedy };
}

export function escapeOfWrite(handler: Run): Escape {
  return { run: handler, what: 'write in a transaction of a client that does not run it', remedy };
}
