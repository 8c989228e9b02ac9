import type { ConsumedMessage, TopicPartition } from './message.ts';
import type { Outcome } from './outcome.ts';

/** The context of a single-message handler with a lease store. */
export interface LeaseContext {
  /**
   * The claim's fencing token. Store it with the effect and reject lower ones, so that a handler
   * that has lost its lease does no harm (rule D4).
   */
  readonly fence: number;
  /**
   * The number of claims of this key known to the store. Above 1, an earlier attempt failed, or
   * crashed at an unknown point.
   */
  readonly attempt: number;
  /** Aborted when the lease is lost: another consumer may be processing the key. */
  readonly signal: AbortSignal;
}

/**
 * The context of a batch handler with a lease store. `fences` and `attempts` are indexed like the
 * handler's messages.
 */
export interface LeaseBatchContext {
  readonly fences: readonly number[];
  readonly attempts: readonly number[];
  /** Aborted when one of the leases is lost. */
  readonly signal: AbortSignal;
}

/** Additional context for a batch handler, with every store. */
export interface BatchMarks {
  /**
   * Marks a message's effect as complete. With a lease store the message then counts as processed
   * even if the handler throws, and its key is marked at once: await the promise, which never
   * rejects, and a crash does not repeat it either. `result` is for `keepResult`. A call after the
   * handler has ended is ignored. With a transaction store this does nothing, since a handler that
   * throws has its effects rolled back.
   */
  markDone(message: ConsumedMessage, result?: unknown): Promise<void>;
}

/** The context of a single-message or batch handler with a transaction store. */
export interface TransactionContext<Client> {
  /** Write the effect with this client, so that it commits atomically with the claim (rule D3). */
  readonly client: Client;
  /** Increases each time the handler is retried in a new transaction. */
  readonly attempt: number;
}

export type Handler<M, Context, R> = (message: M, context: Context) => R | Promise<R>;

/**
 * Gets a batch's new messages, in order; never an empty list. Returns nothing, or one result per
 * message.
 */
export type BatchHandler<M, Context, R> =
  | ((fresh: readonly M[], context: Context) => readonly R[] | Promise<readonly R[]>)
  | ((fresh: readonly M[], context: Context) => void);

/**
 * Why handlers should not share transactions: one used the store's `pool`, changed its role or other `settings`, made an external `call`, or `blocked`, or the
 * transaction ended in a `deadlock`.
 */
export type SharingHazard = 'pool' | 'settings' | 'blocked' | 'deadlock' | 'call';

/** A transaction that has claimed several messages: see `shareTransaction`. */
export interface SharedTransaction<M, Context> {
  /** How many leading messages can run: those before the first conflict or unreadable key. */
  readonly count: number;
  /** Once it is set, a further `run` rolls the transaction back. Final when `shareTransaction` has resolved. */
  readonly hazard?: SharingHazard | null;
  /**
   * Runs the next message, unless it is a duplicate, and resolves when the handler has ended or has blocked. The claims of messages that
   * do not run are released. Rejects only if it is called more than `count` times, or after `work` has resolved.
   */
  run(handler: Handler<M, Context, unknown>): Promise<SharedCall>;
}

/** A message that has run in a {@link SharedTransaction}. */
export interface SharedCall {
  /** The transaction will roll back, so no further message should run. */
  readonly hasFailed: boolean;
  /**
   * Call it once, after `shareTransaction` has resolved. Reports and returns the message's outcome. If the transaction did not commit,
   * the message is first processed in its own, as by `process`; with `null` it fails instead.
   */
  finish(at: TopicPartition | null): Promise<Outcome>;
}

/**
 * The scope of a batch handler's failure. `batch`: all messages of the call fail. `message`: each
 * is then retried alone, so that one poison message does not block the rest.
 *
 * With a lease store a failed handler's effects remain. So retried messages are delivered one at a
 * time, and none is handled while another consumer holds an earlier one: of the same partition with
 * `batch`, of the same record key with `message`.
 */
export type Isolation = 'batch' | 'message';
