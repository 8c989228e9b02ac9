import type { Producer } from '@sendonce/producer-core';
import { platformRuntime } from '@sendonce/producer-core/transport';
import { until } from '@sendonce/test-services/until';
import type pg from 'pg';
import { onTestFinished } from 'vitest';
import { tableNames } from '../src/postgres/names.ts';
import { ProducerTable } from '../src/postgres/producer-table.ts';
import { poolDatabase, type RunStatements } from '../src/postgres/run-statements.ts';
import { OutboxTable } from '../src/postgres/table.ts';
import { Lease } from '../src/relay/lease.ts';
import { RowForwarder } from '../src/relay/row-forwarder.ts';
import { openPool } from './setup.testkit.ts';

/** A pool that ends with the test. */
export function testPool(url: string, config: pg.PoolConfig = {}): pg.Pool {
  const pool = openPool(url, config);
  onTestFinished(() => pool.end());
  return pool;
}

/** An outbox's table whose statements get the longest timeout, since a race pauses or blocks them. */
export function patientTable(pool: pg.Pool, name: string, Table = OutboxTable): OutboxTable {
  const run = poolDatabase(pool);
  const patiently: RunStatements = (_, ...statements) => run(null, ...statements);
  const names = tableNames(name);
  // Today's relay also drives the last release's table, which has no producer IDs.
  return Object.assign(new Table(patiently, names), { producers: new ProducerTable(patiently, names) });
}

/** Moves due rows as a relay's read does. It does so even if the relay has lost its lease, so it can run beside the active relay. */
export function moveDue(pool: pg.Pool, table: string): Promise<unknown> {
  const limits = { maxRows: 100, maxBytes: 1e6 };
  const all = { afterId: 0, exceptRows: [], exceptTopics: [], exceptKeys: [], onlyKey: null, onlyQuietKeys: false };
  return patientTable(pool, table).read('former holder', { ...all, ...limits }, limits);
}

export interface SteppedRelay {
  /** Settles IDs, reads and sends until the cursor has moved as far as it can. */
  catchUp(): Promise<void>;
  /** The ID up to which the relay reads no row again. */
  doneUpTo(): number;
}

/**
 * Starts the part of a relay that reads and sends, on a clock that moves only with its steps. A whole relay also looks for rows below its
 * cursor every few seconds, which would hide a skipped row in some runs.
 */
export async function startSteppedRelay(table: OutboxTable, producer: Producer): Promise<SteppedRelay> {
  let nowMs = 0;
  const runtime = { ...platformRuntime, monotonicMs: () => nowMs };
  const lease = new Lease(table, 1e9, runtime);
  const limits = { maxBufferedRows: 100, maxBufferedBytes: 2 ** 24 };
  const forwarder = new RowForwarder(
    table,
    lease,
    { ...limits, producer, pollIntervalMs: undefined, runtime, hooks: {} },
    { wake() {}, lostLease() {}, refused() {} },
  );
  await lease.keep();
  return {
    async catchUp() {
      // One step may notice a new revision, and one may move due rows. Settling an ID can take two more.
      for (let steps = 0; steps < 4; steps++) {
        nowMs += 60_000;
        await forwarder.step();
        await until(() => forwarder.buffer.sendingRows === 0, { intervalMs: 1 });
      }
    },
    doneUpTo: () => forwarder.buffer.doneUpTo,
  };
}
