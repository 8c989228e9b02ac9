import { PGlite } from '@electric-sql/pglite';
import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { createOutbox } from '../outbox.ts';

let db: PGlite;
let tables = 0;
beforeAll(async () => {
  db = await PGlite.create();
});
afterAll(() => db.close());

/** Starts a relay with one row, which topic `a` refuses. `delayOf` says how much later the response to a statement arrives. */
async function start(delayOf: (sql: string) => number, topic: string) {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const table = `outbox_${++tables}`;
  const direct = createOutbox({ db, table });
  await direct.ensureSchema();
  await db.transaction((tx) => direct.add(tx, { topic, value: '1' }));
  const exec = async (sql: string): Promise<unknown> => {
    const result = await db.exec(sql);
    await new Promise<void>((resolve) => runtime.schedule(delayOf(sql), resolve));
    return result;
  };
  const cluster = createMemoryCluster({ runtime, topics: { a: { maxMessageBytes: 10 }, b: {} } });
  const warnings: string[] = [];
  const logger = { info() {}, warn: (line: string) => void warnings.push(line) };
  const producer = await runtime.runUntilSettled(createProducer({ transport: cluster.transport(), runtime, logger }));
  const relay = createOutbox({ db: { exec }, table }).startRelay({ producer, runtime, logger, pollIntervalMs: 1_000 });
  return { runtime, cluster, relay, warnings };
}

it.each([3_000, 8_000, 25_000])('publishes while every statement takes %i ms', async (delayMs) => {
  const { runtime, cluster, warnings } = await start(() => delayMs, 'b');
  await runtime.advance(12 * delayMs);
  expect(cluster.records('b')).toHaveLength(1);
  expect(warnings.join()).not.toContain('topic b');
});

it('blames the database, not the topic, while a row waits for the database', async () => {
  const { runtime, relay, warnings } = await start((sql) => (/SET\s+fail/.test(sql) ? 20_000 : 0), 'a');
  await runtime.advance(10_000);
  expect(relay.health()).toMatchObject({ blockedTopics: [], reason: expect.stringContaining('The database has not') });
  expect(warnings.join()).not.toContain('keeps retrying');
});
