import type { MaintenanceStep } from '../model/store.ts';
import { type Database, type OpenTransaction, ownLeaseMs } from './database.ts';
import { type GenerationState, lockOf, nextStep, type Step, spareTable } from './generations.ts';
import { type TableNames, useSafeSearchPath } from './names.ts';
import { applyRetention, type Clocks, inMs, promise, readClocks } from './retention.ts';
import { isLockTimeout } from './sql-state.ts';
import { explain } from './transaction.ts';

const stepTimeoutMs = 30_000;
/**
 * How long a step may wait for an epoch's transactions to end, and so how long it can block a stale
 * one.
 */
const lockTimeoutMs = 200;

/**
 * Runs one retention step, if one is due. `busy` if it would wait for transactions, or another
 * process is running it.
 */
export async function maintain<Client>(
  database: Database<Client>,
  names: TableNames,
  retentionMs: number | null,
): Promise<MaintenanceStep> {
  const clocks = readClocks();
  const begin = (preamble: string) =>
    database.begin({
      isolationLevel: 'read committed',
      preamble: `${useSafeSearchPath}; ${preamble}`,
      timeoutMs: stepTimeoutMs,
      waitMs: stepTimeoutMs,
      leaseMs: ownLeaseMs,
    });
  try {
    // Most checks find nothing to do, and write nothing.
    const asking = retentionMs === null ? '' : `${promise(names, retentionMs, clocks)}; `;
    const look = await begin(`${asking}${applyRetention(names, clocks)}; ${selectState(names, clocks, '')}`);
    await look.open.commit(stepTimeoutMs);
    const due = nextStep(stateOf(look.preamble.at(-1)!));
    if (due === 'none') return 'none';
    const { open, preamble } = await begin(
      `SET LOCAL lock_timeout = ${lockTimeoutMs}; ${selectState(names, clocks, 'FOR UPDATE SKIP LOCKED')}`,
    );
    try {
      const rows = preamble.at(-1)!;
      if (rows.length === 0) {
        await open.rollback();
        return 'busy';
      }
      const state = stateOf(rows);
      const done = await take(nextStep(state), state, open, names, clocks);
      await open.commit(stepTimeoutMs);
      return done;
    } catch (error) {
      await open.rollback();
      throw error;
    }
  } catch (error) {
    if (isLockTimeout(error)) return 'busy';
    throw explain(error);
  }
}

async function take<Client>(
  step: Step,
  { epoch }: GenerationState,
  open: OpenTransaction<Client>,
  { keys, state, epochs }: TableNames,
  { later }: Clocks,
): Promise<MaintenanceStep> {
  const run = (sql: string) => open.query(sql, [], stepTimeoutMs);
  // Held until the commit: no transaction of the previous epoch is running, and a late one sees the
  // new epoch once it gets its lock.
  const waitForEpochBefore = () => run(`LOCK TABLE ${epochs[lockOf(epoch - 1)]} IN ACCESS EXCLUSIVE MODE`);
  switch (step) {
    case 'clear':
      await waitForEpochBefore();
      await run(`TRUNCATE ${keys[spareTable(epoch)]}`);
      await run(`UPDATE ${state} SET spare_dirty = false`);
      return 'cleared';
    case 'begin-overlap':
      await run(`UPDATE ${state} SET epoch = epoch + 1`);
      return 'overlap-begun';
    case 'advance':
      await waitForEpochBefore();
      await run(`UPDATE ${state} SET epoch = epoch + 1, spare_dirty = true, rotated_at = ${later}`);
      return 'advanced';
    case 'none':
      return 'none';
  }
}

function selectState({ state }: TableNames, { earlier }: Clocks, locking: string): string {
  return `SELECT epoch::float8 AS epoch, spare_dirty, retention_ms::float8 AS retention_ms, ${inMs(`${earlier} - rotated_at`)} AS age_ms FROM ${state} ${locking}`;
}

function stateOf([row]: readonly Readonly<Record<string, unknown>>[]): GenerationState {
  if (row === undefined) return { epoch: 0, spareDirty: false, ageMs: 0, retentionMs: Number.POSITIVE_INFINITY };
  return {
    epoch: row.epoch as number,
    spareDirty: row.spare_dirty as boolean,
    ageMs: row.age_ms as number,
    retentionMs: row.retention_ms as number,
  };
}
