import type { CallRecords } from '@sendonce/postgres';
import type { DedupTransaction } from './store.ts';

/** What the Postgres store's transactions have beyond the public interface. */
export interface SuspendableTransaction extends DedupTransaction<unknown> {
  /** `claimAgain` begins the transaction anew, and rejects if it must not go on. */
  callRecords?(key: Buffer, claimAgain: () => Promise<void>): CallRecords;
}

/** Another consumer committed the key while the handler made its calls. A new transaction finds the duplicate. */
export class KeyTaken extends Error {
  constructor() {
    super('another consumer has processed the key meanwhile');
  }
}
