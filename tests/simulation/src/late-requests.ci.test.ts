import { decodeRecordBatch } from '@sendonce/kafka-protocol/record-batch';
import { createProducer, type DeliveryError, type Producer } from '@sendonce/producer-core';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, test } from 'vitest';
import { type Audit, audit, type ReportedRecord } from './audit.ts';

interface Environment {
  readonly runtime: SimulatedRuntime;
  readonly cluster: MemoryCluster;
  /** Sends the next record, and does not wait for it. */
  send(): void;
}

interface ScenarioOptions {
  readonly onBump?: (cluster: MemoryCluster) => void;
  /** How long the broker remembers a producer. */
  readonly producerIdExpirationMs?: number;
}

/** Runs `scenario` with a producer that has short timeouts and has stored two records, and compares the log with what it reported. */
async function play(
  scenario: (environment: Environment) => Promise<void>,
  { onBump, producerIdExpirationMs = 86_400_000 }: ScenarioOptions = {},
): Promise<Audit> {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const memory = { producerIdExpirationMs, producerIdExpirationCheckMs: 1_000 };
  const cluster = createMemoryCluster({ topics: { payments: {} }, runtime, latencyMs: 10, ...memory });
  const producer: Producer = await runtime.runUntilSettled(
    createProducer({
      transport: cluster.transport(),
      runtime,
      requestTimeoutMs: 1_000,
      deliveryTimeoutMs: 3_000,
      retryBackoffMaxMs: 200,
      lingerMs: 0,
      producerIdExpirationMs,
      logger: { info: () => {}, warn: () => {} },
      hooks: { onEvent: ({ type }) => type === 'epoch-bumped' && onBump?.(cluster) },
    }),
  );
  const reported: ReportedRecord[] = [];
  const send = (): void => {
    const id = String(reported.length);
    reported.push({ id, outcome: 'pending' });
    producer.send({ topic: 'payments', value: id }).then(
      ({ partition, offset }) => {
        reported[Number(id)] = { id, outcome: 'acknowledged', partition, offset };
      },
      ({ deliveryStatus }: DeliveryError) => {
        reported[Number(id)] = { id, outcome: deliveryStatus };
      },
    );
  };
  send();
  await runtime.advance(100);
  send();
  await runtime.advance(100);
  await scenario({ runtime, cluster, send });
  await runtime.advance(30_000);
  await runtime.runUntilSettled(producer.close({ timeoutMs: 0 }));
  const found = cluster
    .partition('payments', 0)
    .batches()
    .flatMap((batch) => decodeRecordBatch(batch).records)
    .map(({ offset, value }) => ({ id: String(value), partition: 0, offset }));
  return audit(reported, found);
}

const nothingBroken = { pending: 0, duplicates: [], lost: [], misplaced: [], outOfOrder: [], falselyFailed: [] };

describe('requests that arrive long after their connection has ended', () => {
  test('C9: no record is stored twice, whenever they come', async () => {
    for (let afterCloseMs = 0; afterCloseMs < 4_000; afterCloseMs += 10) {
      const found = await play(async ({ runtime, cluster, send }) => {
        cluster.faults.delay({}, { afterCloseMs });
        send();
        await runtime.advance(700);
        send();
        await runtime.advance(100);
        const unreachable = cluster.faults.resetConnection({ times: Number.POSITIVE_INFINITY });
        // Until the first of the two has run out of time, and not the second.
        await runtime.advance(2_150);
        unreachable.cancel();
      });
      expect(found, `${afterCloseMs} ms after the end`).toMatchObject(nothingBroken);
    }
  });

  test('C8: what is reported as certainly not stored never turns up, although the partition has a new epoch', async () => {
    const loseAll = (cluster: MemoryCluster): void => {
      cluster.faults.loseRequest({ times: Number.POSITIVE_INFINITY });
    };
    const found = await play(
      async ({ runtime, cluster, send }) => {
        cluster.faults.delay({}, { afterCloseMs: 8_000 });
        for (let index = 0; index < 3; index++) {
          send();
          await runtime.advance(300);
        }
        const unreachable = cluster.faults.resetConnection({ times: Number.POSITIVE_INFINITY });
        await runtime.advance(2_120);
        unreachable.cancel();
      },
      { onBump: loseAll },
    );
    expect(found).toMatchObject(nothingBroken);
    expect(found).toMatchObject({ acknowledged: 2, failed: 3, stored: 5 });
  });

  test('C9: that ends where the broker has forgotten the producer: an acknowledged record is stored again', async () => {
    const lateBy = (afterCloseMs: number): Promise<Audit> =>
      play(
        async ({ cluster, send }) => {
          cluster.faults.delay({ api: 'produce' }, { afterCloseMs });
          send();
        },
        { producerIdExpirationMs: 20_000 },
      );
    expect(await lateBy(18_000)).toMatchObject({ ...nothingBroken, acknowledged: 3, stored: 3 });
    expect(await lateBy(22_000)).toMatchObject({ ...nothingBroken, acknowledged: 3, stored: 4, duplicates: ['2'] });
  });
});
