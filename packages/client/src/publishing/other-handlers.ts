/**
 * A client joins only the transactions of its own handlers. In another client's handler, or in `dedup.process`, its events and writes would
 * commit by themselves, and a retry would repeat them. So they are refused, unless they are in `outside`.
 *
 * A bridge between two clients is correct, and passes: its handler has written nothing that a rollback could undo, and its repeats have the
 * same idempotency keys.
 */
import { Attempt, type Escape } from '@sendonce/postgres';

const remedy =
  "Write with the handler's SQL client, and pass it to publish or cancel as { transaction: client } if the outbox is in the same database";

/** Returns the running handler whose transaction the caller is in. Call this only after the client has found none of its own to join. */
export function otherHandler(): Attempt | null {
  const handler = Attempt.joinable();
  return handler instanceof Attempt && handler.claim !== null ? handler : null;
}

/** Describes a `publish` or `cancel` beside the transaction of `handler`, or returns `null` if it may commit by itself. */
export function escapeOfEvents(handler: Attempt | null | undefined, isRepeatable: () => boolean): Escape | null {
  if (!handler?.isRunning || (!handler.session!.hasLastingWrite && isRepeatable())) return null;
  return { attempt: handler, what: 'publish or cancel through a client that does not run it', remedy };
}

export function escapeOfWrite(handler: Attempt): Escape {
  return { attempt: handler, what: 'write in a transaction of a client that does not run it', remedy };
}
