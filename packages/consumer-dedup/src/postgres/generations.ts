// See rule D8 (retention of idempotency keys).
/**
 * Keys are stored in three rotating tables ("generations"), so that retention is a TRUNCATE and
 * never a DELETE. Plain time partitioning would admit a key twice across a boundary.
 * Here, two transactions run concurrently only if they both insert into one common table.
 *
 * The epoch determines which tables a transaction uses. Even epochs are steady: generation g is
 * written and g-1 is read. Odd epochs are the overlap, in which both g and g+1 are written.
 *
 *     epoch 2g      writes g           reads g-1
 *     epoch 2g+1    writes g and g+1   reads g-1
 *     epoch 2g+2    writes g+1         reads g
 *
 * Adjacent epochs share a written table, whose unique index arbitrates between them. Epochs two
 * apart do not, so epoch e+1 begins only after every transaction of epoch e-1 has ended. Only the
 * epoch change waits for that: new transactions continue in epoch e.
 *
 * A generation is written for one full retention period, so a key is kept for one to two periods.
 * Shorter generations would need less space but be slower: every claim checks each older table, at
 * half the cost of the insert.
 */

export const generationTables = 3;
export const epochLocks = 2;
/** The number of epochs after which the tables' roles repeat. */
export const epochPhases = 2 * generationTables;

/** The key tables that transactions use during one epoch (one stage in the tables' rotation), as indexes into `TableNames.keys`. */
export interface TablesInUse {
  /** The tables into which a claim inserts its key. Their unique indexes decide which of two concurrent claims wins. */
  readonly written: readonly number[];
  /** The previous generation's table, in which a claim only looks for its key. */
  readonly read: number;
}

export function tablesInUse(epoch: number): TablesInUse {
  const generation = Math.floor(epoch / 2);
  const overlap = epoch % 2 === 1;
  return {
    written: overlap ? [tableOf(generation), tableOf(generation + 1)] : [tableOf(generation)],
    read: tableOf(generation - 1),
  };
}

/** Returns the index of the lock table that every transaction of this epoch holds. Epochs two apart share one, since they never overlap. */
export function lockOf(epoch: number): number {
  return modulo(epoch, epochLocks);
}

/** Returns the epoch's position in the cycle of {@link epochPhases} epochs. Epochs of the same phase use the same tables. */
export function phaseOf(epoch: number): number {
  return modulo(epoch, epochPhases);
}

/** Returns the index of the key table that is unused in the even epoch `epoch`. The next epoch begins to write that table. */
export function spareTable(epoch: number): number {
  return tableOf(Math.floor(epoch / 2) + 1);
}

export interface GenerationState {
  readonly epoch: number;
  /** Whether the key table that is out of use (the spare) may still hold expired keys, and so has to be truncated. */
  readonly spareDirty: boolean;
  /**
   * The time since the current generation's table became the only one written. It is measured by the database's clock and by this
   * process's, and the smaller value counts.
   */
  readonly ageMs: number;
  readonly retentionMs: number;
}

/**
 * The next step in the rotation of the key tables.
 * - `clear`: truncate the spare table, once no transaction of the previous epoch reads it any more.
 * - `begin-overlap`: go to the next, odd epoch, in which two tables are written.
 * - `advance`: go to the next, even epoch, once no transaction of the previous epoch is running.
 */
type Step = 'none' | 'clear' | 'begin-overlap' | 'advance';

export function nextStep({ epoch, spareDirty, ageMs, retentionMs }: GenerationState): Step {
  if (epoch % 2 === 1) return 'advance';
  if (spareDirty) return 'clear';
  return ageMs >= retentionMs ? 'begin-overlap' : 'none';
}

function tableOf(generation: number): number {
  return modulo(generation, generationTables);
}

function modulo(value: number, by: number): number {
  return ((value % by) + by) % by;
}
