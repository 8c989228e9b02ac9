import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { createConsumer } from '@sendonce/consumer';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { createProducer } from '@sendonce/producer-core';
import { startPostgres } from '@sendonce/test-services/databases';
import { bundledProgram } from '@sendonce/test-services/node-processes';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import pg from 'pg';
import { expect, test } from 'vitest';
import { applyPayment, createApplied, optionsFor, paymentsFor } from './crash-consumer.ts';

/** A dozen processes are started one after the other. */
const pollOptions = { timeout: 400_000 };

export function testCrashes(messagesPerTransaction: number): void {
  test(
    `D3, H1: killed at every step from a message’s claim to the commit of its offset, a consumer applies each payment once (messagesPerTransaction ${messagesPerTransaction})`,
    pollOptions,
    async () => {
      const sent = paymentsFor(messagesPerTransaction);
      await using service = await startPostgres();
      const pool = new pg.Pool({ connectionString: service.url });
      await using _poolEnds = { [Symbol.asyncDispose]: () => pool.end() };
      const store = postgresStore({ pool });
      await store.ensureSchema();
      await pool.query(createApplied);
      const cluster = createMemoryCluster({ groupMinSessionTimeoutMs: 0 });
      await using address = await cluster.listen();
      await using producer = await createProducer({ transport: cluster.transport() });

      const steps: string[] = [];
      // Counted apart: statements and offset commits interleave differently in each process, so one count could miss a step.
      for (const kind of ['sent', 'offsets']) {
        for (let step = 1; step === 1 || steps.at(-1) !== 'the end'; step++) {
          const topic = `payments-${steps.length + 1}`;
          cluster.createTopic(topic, {});
          for (const value of sent) await producer.send({ topic, value, headers: { 'idempotency-key': value } });
          const args = [address.brokers.join(','), service.url, topic, `${messagesPerTransaction}`, kind];
          steps.push(await killAt(step, args));
        }
      }
      // Whatever else there is, these were among them.
      const points = [
        'sent BEGIN',
        'sent INSERT',
        'sent COMMIT',
        'offsets are about to be committed',
        'offsets are committed',
      ];
      for (const point of points)
        expect(
          steps.some((step) => step.startsWith(point)),
          point,
        ).toBe(true);

      const topics = steps.map((_, index) => `payments-${index + 1}`);
      await Promise.all(topics.map((topic) => takeOver(cluster, pool, topic, sent.length)));
      const { rows } = await pool.query('SELECT topic, payment FROM applied');
      const expected = topics.flatMap((topic) => [...new Set(sent)].map((payment) => `${topic} ${payment}`));
      expect(rows.map(({ topic, payment }) => `${topic} ${payment}`).toSorted()).toEqual(expected.toSorted());
    },
  );
}

/** Starts a consumer process, and kills it when it stands still. Resolves with where that was. */
async function killAt(step: number, args: readonly string[]): Promise<string> {
  const worker = await bundledProgram(join(import.meta.dirname, 'crash-worker.ts'));
  const child = spawn(process.execPath, [worker, ...args, String(step)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(child, 'close');
  const [where] = await Promise.race([once(child.stdout, 'data'), ended]);
  child.kill('SIGKILL');
  await ended;
  expect(child.signalCode, 'it stood still and was killed').toBe('SIGKILL');
  return String(where).trim();
}

/** The next consumer of the group resumes where the dead one was. */
async function takeOver(cluster: MemoryCluster, pool: pg.Pool, topic: string, endOffset: number): Promise<void> {
  const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace: topic });
  const transport = cluster.transport();
  await using _consumer = await createConsumer({ ...optionsFor(topic), transport, dedup, handle: applyPayment });
  while (cluster.committedOffset(topic, topic, 0) !== endOffset) await pause(10);
}
