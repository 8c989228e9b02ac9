import type { Transaction } from '@sendonce/postgres';
import type { CallRow } from './call-rows.ts';
import type { DedupTransaction } from './store.ts';

export interface EventId {
  readonly namespace: string;
  readonly key: Buffer;
}

export interface LookedUp {
  /** Whether a handler has committed the key. */
  readonly isProcessed: boolean;
  readonly rows: readonly CallRow[];
}

/** Where external calls are recorded. */
export interface CallStore {
  hasRecords(namespace: string): Promise<boolean>;
  lookUp(event: EventId): Promise<LookedUp>;
  /**
   * Replaces states, and keeps the first result. Resolves to the rows as they are then, or to `null` if another consumer has committed the
   * key and settled the call.
   */
  write(event: EventId, rows: readonly CallRow[], keepMs: number): Promise<readonly CallRow[] | null>;
  removeWithCommit(transaction: Transaction<unknown>, event: EventId, rowNames: readonly string[]): void;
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

/** Another consumer committed the key while the handler made its calls. A new transaction finds the duplicate. */
export class KeyTaken extends Error {
  constructor() {
    super('another consumer has processed the key meanwhile');
  }
}
