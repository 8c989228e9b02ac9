import type { Transaction } from '@sendonce/postgres';
import type { CallRow } from './call-rows.ts';
import type { CommittedKey, DedupTransaction } from './store.ts';

export interface EventId {
  readonly namespace: string;
  readonly key: Buffer;
}

/**
 * Evidence that the database still has an earlier event of the partition. Before a handler makes an external call, the database must have
 * `key`, or else a stored offset of at least `expectedOffset`. If it has neither, a failover has lost the earlier event.
 */
export interface Predecessor {
  readonly key: CommittedKey | null;
  readonly topic: string;
  readonly partition: number;
  readonly expectedOffset: bigint;
}

/**
 * The rows of an event's external calls, as one run of its handler last saw them. The view is stale once another run has changed the rows.
 */
export interface CallView extends EventId {
  readonly predecessor: Predecessor | null;
  /** The hash of each row that this run has read or written, by row name. The {@link CallStore} keeps this map up to date. */
  readonly seen: Map<string, bigint>;
}

export interface LookedUp {
  /** Whether the event is already processed, that is, a handler's transaction has committed its key. */
  readonly isProcessed: boolean;
  readonly rows: readonly CallRow[];
}

/** Records the external calls that handlers make, so that a later run for the same event can reuse their results. */
export interface CallStore {
  hasRecords(namespace: string): Promise<boolean>;
  /**
   * Reads an event's call rows, and whether the event is already processed.
   * @throws {StoreBehindError} if the event is new and a failover has lost its predecessor.
   */
  lookUp(view: CallView): Promise<LookedUp>;
  /**
   * Writes call rows. A row with a call's state replaces the stored one, whereas a row with a result never replaces an earlier result.
   * Resolves to the rows as they are stored afterwards, or to `null` if the write was refused:
   *
   * - A state is refused if the view is stale, or a failover has lost the event's predecessor.
   * - A result is refused if another consumer has committed the event's key and settled the call.
   */
  write(view: CallView, rows: readonly CallRow[], keepMs: number): Promise<readonly CallRow[] | null>;
  /** Deletes the named rows when the transaction commits. If the view is stale by then, the transaction rejects with {@link StaleRun}. */
  removeWithCommit(transaction: Transaction<unknown>, view: CallView, rowNames: readonly string[]): void;
}

/** A transaction whose handler can make external calls. The Postgres store implements this in addition to the public interface. */
export interface CallingTransaction extends DedupTransaction<unknown> {
  readonly calls: CallStore;
  /**
   * Allows the handler to make external calls, and must be called before the handler starts. The database transaction is not open during a
   * call: `claim` begins it afterwards, and rejects if the handler must not continue.
   */
  allowCalls(claim: () => Promise<void>): Transaction<unknown>;
}

export function recordsCalls(transaction: DedupTransaction<unknown>): transaction is CallingTransaction {
  return 'allowCalls' in transaction;
}

/**
 * Thrown when another run has processed the event, or changed its call records, since this run read them. The handler is retried in a new
 * transaction, which reads them again.
 */
export class StaleRun extends Error {
  constructor() {
    super('another run has processed the event, or recorded a call of it, meanwhile');
  }
}
