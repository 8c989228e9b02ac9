// A process loses its network, and returns after another has started with the same transactional ID. The seeded runs cannot
// require that the successor survives, because their delayed start-up requests rightly fence it.

import { createProducer, createTransactionPool, type Transaction, type TransactionPool } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { type ProtocolTransport, TransportError } from '@sendonce/producer-core/transport';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, test } from 'vitest';
import { committedView } from './committed-view.ts';

const topic = 'ledger';
const outagesMs = { short: 5_000, long: 300_000 };
const entry = (value: string) => ({ topic, value });

function outcomeOf(pool: TransactionPool, work: (tx: Transaction) => unknown): Promise<string> {
  return pool.transaction(work).then(
    () => 'committed',
    (error: { code: string }) => error.code,
  );
}

const write = (pool: TransactionPool, value: string): Promise<string> => outcomeOf(pool, (tx) => tx.send(entry(value)));

function simulate(transactionVersion: 1 | 2, seed: number) {
  const runtime = createSimulatedRuntime({ seed });
  const latencyMs = { minMs: 1, maxMs: 20 };
  const cluster = createMemoryCluster({ brokers: 1, topics: { [topic]: {} }, transactionVersion, latencyMs, runtime });
  const network = { isCut: false };
  const unlessCut = <T>(call: () => Promise<T>): Promise<T> =>
    network.isCut ? Promise.reject(new TransportError('No route.', { sent: 'maybe' })) : call();
  const cuttable = (): ProtocolTransport => {
    const transport = cluster.transport();
    const [produce, request] = [transport.produce.bind(transport), transport.request.bind(transport)];
    transport.produce = (...args) => unlessCut(() => produce(...args));
    transport.request = (...args) => unlessCut(() => request(...args));
    return transport;
  };
  const pause = (ms: number): Promise<void> => new Promise((resolve) => runtime.schedule(ms, resolve));
  const start = (connect = (): ProtocolTransport => cluster.transport()): Promise<TransactionPool> =>
    createTransactionPool({
      transactionalIdPrefix: 'ledger',
      size: 1,
      runtime,
      create: (transactionalId) => createProducer({ transport: connect(), transactionalId, runtime, logger: () => {} }),
    });
  /** Starts a pool, and cuts its network before or after its transaction has reached Kafka. */
  const startAndCut = async (cut: string) => {
    const pool = await start(cuttable);
    await write(pool, 'before');
    const interrupted = outcomeOf(pool, async (tx) => {
      if (cut === 'after') await tx.send(entry('interrupted'));
      network.isCut = true;
      await tx.send(entry('interrupted'));
    });
    while (!network.isCut) await pause(10);
    return { pool, interrupted };
  };
  const committed = async (): Promise<string[]> => {
    await pause(1_000);
    return committedView(cluster.partition(topic, 0).batches()).visible.map(({ value }) => value);
  };
  const play = (story: () => Promise<void>): Promise<void> => runtime.runUntilSettled(story());
  return { cluster, network, pause, start, startAndCut, committed, play };
}

describe.each([1, 2] as const)('X5: with transaction version %i', (version) => {
  const successors = ['is idle', 'has committed', 'is in a long transaction', 'commits continuously'] as const;
  const cases = ['before', 'after'].flatMap((cut) =>
    (['short', 'long'] as const).flatMap((outage) => successors.map((doing) => [cut, outage, doing] as const)),
  );

  test.each(cases)(
    'a pool that was cut off %s its transaction reached Kafka stays fenced after a %s outage, if its successor %s',
    async (cut, outage, doing) => {
      for (const seed of [1, 2, 3]) {
        const { network, pause, start, startAndCut, committed, play } = simulate(version, seed);
        await play(async () => {
          const { pool: old, interrupted } = await startAndCut(cut);
          const successor = await start();
          const outcomes: string[] = [];
          const work = async (forMs: number): Promise<void> => {
            outcomes.push(await outcomeOf(successor, (tx) => tx.send(entry('new')).then(() => pause(forMs))));
          };
          if (doing === 'has committed') await work(0);
          await pause(outagesMs[outage]);
          const working = (async () => {
            if (doing === 'is in a long transaction') await work(20_000);
            if (doing === 'commits continuously') for (let count = 0; count < 20; count++) await work(100);
          })();
          await pause(200);

          network.isCut = false;
          await interrupted;
          for (let count = 0; count < 3; count++) expect(await write(old, 'old')).toBe('PRODUCER_FENCED');
          await working;
          await work(0);

          expect(outcomes).toEqual(outcomes.map(() => 'committed'));
          expect(await committed()).toEqual(['before', ...outcomes.map(() => 'new')]);
        });
      }
    },
  );

  test.each(['before', 'after'])(
    'a pool without a successor that was cut off %s its transaction reached Kafka recovers, even if a broker restart loses its new epoch',
    async (cut) => {
      const { cluster, network, pause, startAndCut, committed, play } = simulate(version, 1);
      await play(async () => {
        const { pool } = await startAndCut(cut);
        await pause(outagesMs.long);
        cluster.faults.loseReply({ api: 'initProducerId' });
        network.isCut = false;
        const returning = outcomeOf(pool, () => {});
        await pause(1_000);
        cluster.broker(1).kill();
        cluster.broker(1).restart();
        expect(await returning).toBe(version === 1 ? 'TRANSACTION_TIMEOUT' : 'committed');

        expect(await write(pool, 'after')).toBe('committed');
        expect(await committed()).toEqual(['before', 'after']);
      });
    },
  );
});
