import type { ReadPosition } from './messages.ts';

/**
 * Why several messages' handlers should not share one transaction:
 *
 * - `pool`: a handler took another connection from the store's pool.
 * - `settings`: a handler changed the database role or another setting.
 * - `call`: a handler made an external call.
 * - `blocked`: a handler did not return in time.
 * - `deadlock`: the transaction ended in a deadlock.
 */
export type SharingHazard = 'pool' | 'settings' | 'blocked' | 'deadlock' | 'call';

/** A transaction that has claimed several messages: see `shareTransaction`. */
export interface SharedTransaction<M, Context, Outcome> {
  /** How many of the messages can run in this transaction: all before the first that is a conflict or has an unreadable key. */
  readonly count: number;
  /**
   * Why the handlers should not share a transaction, if a reason has been found. Once there is one, a further `run` rolls the transaction
   * back. The value is final when `shareTransaction` has resolved.
   */
  readonly hazard?: SharingHazard | null;
  /**
   * Runs the handler for the next message, unless the message is a duplicate. Resolves when the handler has ended, or has taken so long
   * that it counts as `blocked`. If `run` is called fewer than `count` times, the claims of the remaining messages are released. Rejects
   * only if it is called more than `count` times, or after the `work` function given to `shareTransaction` has resolved.
   */
  run(handler: (message: M, context: Context) => unknown): Promise<SharedCall<Outcome>>;
}

/** A message that has run in a {@link SharedTransaction}. */
export interface SharedCall<Outcome> {
  /** True if the shared transaction will roll back, in which case no further message should run. */
  readonly hasFailed: boolean;
  /**
   * Returns the message's outcome and reports it to the hooks. Call this once, after `shareTransaction` has resolved. If the shared
   * transaction did not commit, the message is first processed again in a transaction of its own, as by `process`. Pass `null` as `at` to
   * skip that second attempt and get a `failed` outcome instead.
   */
  finish(at: ReadPosition | null): Promise<Outcome>;
}
