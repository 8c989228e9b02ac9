import {
  lockNotAvailable,
  ownScript,
  ownTransaction,
  type Query,
  type Row,
  type SqlDatabase,
  sqlState,
} from '@sendonce/postgres';
import type { MaintenanceStep } from '../model/store.ts';
import { explain } from './errors.ts';
import { type GenerationState, lockOf, nextStep, spareTable } from './generations.ts';
import { type TableNames, useSafeSearchPath } from './names.ts';
import { applyRetention, type Clocks, inMs, readClocks, requestRetention } from './retention.ts';

/**
 * How long a step in the rotation of the key tables waits for the transactions of the previous epoch (rotation stage) to end. A process
 * that has not noticed the current epoch still asks for the previous epoch's lock, and queues behind the waiting step. So this also limits
 * the delay of that process's transactions.
 */
const lockTimeoutMs = 200;

/**
 * Runs one step in the rotation of the key tables (see `generations.ts`), if one is due. Resolves to `busy` if transactions of the previous
 * epoch are still running, or another process is taking the step.
 */
export async function maintain(
  database: SqlDatabase<unknown>,
  names: TableNames,
  retentionMs: number | null,
): Promise<MaintenanceStep> {
  const clocks = readClocks();
  const request = retentionMs === null ? '' : `${requestRetention(names, retentionMs, clocks)}; `;
  const check = `${useSafeSearchPath}; ${request}${applyRetention(names, clocks)}; ${selectState(names, clocks, '')}`;
  const lock = `${useSafeSearchPath}; SET LOCAL lock_timeout = ${lockTimeoutMs}; ${selectState(names, clocks, 'FOR UPDATE SKIP LOCKED')}`;
  try {
    // Most checks find nothing to do, and change no row. They still lock the row of their retention, which all consumers share.
    if (nextStep(stateOf(await ownScript(database, check))) === 'none') return 'none';
    return await ownTransaction<MaintenanceStep>(database, lock, (query, rows) =>
      rows.length === 0 ? 'busy' : take(stateOf(rows), query, names, clocks),
    );
  } catch (error) {
    if (sqlState(error) === lockNotAvailable) return 'busy';
    throw explain(error);
  }
}

async function take(
  current: GenerationState,
  run: Query,
  { keys, state, epochs }: TableNames,
  { later }: Clocks,
): Promise<MaintenanceStep> {
  const { epoch } = current;
  // Every transaction holds a shared lock on its epoch's lock table. So this exclusive lock is granted once no transaction of the previous
  // epoch runs. A transaction that still starts with that epoch waits until this step commits, and then finds that its epoch is outdated.
  const waitForEpochBefore = () => run(`LOCK TABLE ${epochs[lockOf(epoch - 1)]} IN ACCESS EXCLUSIVE MODE`);
  switch (nextStep(current)) {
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

function stateOf([row]: readonly Row[]): GenerationState {
  if (row === undefined) return { epoch: 0, spareDirty: false, ageMs: 0, retentionMs: Number.POSITIVE_INFINITY };
  return {
    epoch: row.epoch as number,
    spareDirty: row.spare_dirty as boolean,
    ageMs: row.age_ms as number,
    retentionMs: row.retention_ms as number,
  };
}
