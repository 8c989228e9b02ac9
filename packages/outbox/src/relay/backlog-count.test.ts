/** How long a relay waits between two counts of its backlog. The relay runs on virtual time, so each test decides what a wait costs. */
import { PGlite } from '@electric-sql/pglite';
import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, expect, it } from 'vitest';
import { createOutbox } from '../outbox.ts';

const db = new PGlite();
afterAll(() => db.close());
let tables = 0;
const quiet = { info() {}, warn() {} };

/**
 * Returns the pauses after the first counts. The response to each takes `waitMs`, of which the server has waited `lockMs` for the table,
 * and then worked for `serverMs`.
 */
async function pausesAfter(...counts: { waitMs: number; serverMs: number; lockMs?: number }[]) {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const table = `outbox_${++tables}`;
  await createOutbox({ db, table }).ensureSchema();
  const pauses: number[] = [];
  let endedAtMs: number | null = null;
  const exec = async (sql: string) => {
    const results = await db.exec(sql);
    if (!sql.includes('AS backlog')) return results;
    if (endedAtMs !== null) pauses.push(runtime.monotonicMs() - endedAtMs);
    const { waitMs = 0, serverMs = 0, lockMs = 0 } = counts[pauses.length] ?? {};
    const timed = results.at(-1)!.rows[0]!;
    expect(Number(timed.took)).toBeGreaterThanOrEqual(0);
    for (const row of results.flatMap(({ rows }) => rows)) if ('took' in row) row.took = String(lockMs);
    timed.took = String(lockMs + serverMs);
    await new Promise<void>((resolve) => runtime.schedule(waitMs, resolve));
    endedAtMs = runtime.monotonicMs();
    return results;
  };
  const transport = createMemoryCluster({ runtime }).transport();
  const producer = await runtime.runUntilSettled(createProducer({ transport, runtime, logger: quiet }));
  createOutbox({ db: { exec }, table }).startRelay({ producer, runtime, logger: quiet, pollIntervalMs: 60_000 });
  for (let seconds = 0; pauses.length < counts.length && seconds < 60; seconds++) await runtime.advance(1_000);
  return pauses.slice(0, counts.length).map(Math.round);
}

const quick = { waitMs: 1, serverMs: 1 };
const inFullPool = { waitMs: 3_500, serverMs: 1 };
const locked = { waitMs: 400, lockMs: 399, serverMs: 1 };
const slow = { waitMs: 400, serverMs: 400 };

it.each([
  ['waits for the pool do not delay the next count', [inFullPool, inFullPool, quick], [2_000, 2_000, 2_000]],
  ['nor do waits for a lock on the table', [locked, locked, quick], [2_000, 2_000, 2_000]],
  ['nor does a single slow count', [quick, slow, quick], [2_000, 2_000, 2_000]],
  ['counts that keep the server busy get a fiftieth of its time', [slow, slow, quick], [2_000, 20_000, 2_000]],
  ['a jump of the server’s clock counts for nothing', Array(2).fill({ waitMs: 1, serverMs: 9e6 }), [2_000, 2_000]],
])('%s', async (_, counts, pauses) => {
  expect(await pausesAfter(...counts)).toEqual(pauses);
});
