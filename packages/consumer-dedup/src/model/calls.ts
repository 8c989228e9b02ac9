import type { Transaction } from '@sendonce/postgres';
import type { CallRow } from './call-rows.ts';
import type { CommittedKey, DedupTransaction } from './store.ts';

export interface EventId {
  readonly namespace: string;
  readonly key: Buffer;
}

/** What the database must have before an event's calls, or a failover has lost an earlier event: the key, or else the offset. */
export interface Predecessor {
  readonly key: CommittedKey | null;
  readonly topic: string;
  readonly partition: number;
  readonly expectedOffset: bigint;
}

/** One run's knowledge of an event's records. */
export interface CallView extends EventId {
  readonly predecessor: Predecessor | null;
  /** The hashes of the rows that the run has read or written, by their names. The store maintains them. */
  readonly seen: Map<string, bigint>;
}

export interface LookedUp {
  /** Whether a handler has committed the key. */
  readonly isProcessed: boolean;
  readonly rows: readonly CallRow[];
}

/** Where external calls are recorded. */
export interface CallStore {
  hasRecords(namespace: string): Promise<boolean>;
  /** @throws {StoreBehindError} if the event is new and its predecessor is lost. */
  lookUp(view: CallView): Promise<LookedUp>;
  /**
   * Replaces states, and keeps the first result. Resolves to the rows as they are then, or to `null` if they were not written: states, if the
   * view is stale or its predecessor is lost; a result, if another consumer has committed the key and settled the call.
   */
  write(view: CallView, rows: readonly CallRow[], keepMs: number): Promise<readonly CallRow[] | null>;
  /** The transaction rejects with {@link StaleRun} if the view is stale. */
  removeWithCommit(transaction: Transaction<unknown>, view: CallView, rowNames: readonly string[]): void;
}

/** What the Postgres store's transactions have beyond the public interface. */
export interface CallingTransaction extends DedupTransaction<unknown> {
  readonly calls: CallStore;
  /** Called before the handler. `claim` begins the transaction after its calls, and rejects if it must not go on. */
  allowCalls(claim: () => Promise<void>): Transaction<unknown>;
}

export function recordsCalls(transaction: DedupTransaction<unknown>): transaction is CallingTransaction {
  return 'allowCalls' in transaction;
}

/** The event's key or call records are no longer as the handler's run found them. A new transaction reads them again. */
export class StaleRun extends Error {
  constructor() {
    super('another run has processed the event, or recorded a call of it, meanwhile');
  }
}
