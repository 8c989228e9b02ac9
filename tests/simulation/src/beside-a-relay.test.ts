import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { attachPermit, type SendPermit } from '@sendonce/producer-core/transport';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, test } from 'vitest';

const roundTripMs = 100;

describe('an application and a relay that send to one partition in turn', () => {
  async function setUp(batchSize?: number) {
    const runtime = createSimulatedRuntime({ seed: 1 });
    const cluster = createMemoryCluster({ runtime, brokers: 1, topics: { users: { partitions: 1 } } });
    const creating = createProducer({ transport: cluster.transport(), runtime, batchSize, logger() {} });
    const producer = await runtime.runUntilSettled(creating);
    await runtime.runUntilSettled(producer.send({ topic: 'users', value: 'first' }));
    cluster.faults.delay({ api: 'produce', times: Number.POSITIVE_INFINITY }, { replyMs: roundTripMs });
    const lease = { verdict: 'send' as ReturnType<SendPermit['verdict']> };
    const { signal } = new AbortController();
    attachPermit(signal, { verdict: () => lease.verdict });
    const waitsMs: number[] = [];
    const codes = new Set<string>();
    async function sendInTurn(count: number): Promise<void> {
      for (let index = 0; index < count; index++) {
        const sentAtMs = runtime.monotonicMs();
        const note = () => waitsMs.push(runtime.monotonicMs() - sentAtMs);
        producer.send({ topic: 'users', value: `direct ${index}` }).then(note, ({ code }) => codes.add(code));
        producer
          .send({ topic: 'users', value: `relayed ${index}` }, { signal })
          .then(note, ({ code }) => codes.add(code));
        await runtime.advance(10);
      }
    }
    const flush = () => runtime.runUntilSettled(producer.flush());
    const log = () => cluster.records('users').map(({ value }) => String(value));
    return { cluster, producer, lease, waitsMs, codes, sendInTurn, flush, log };
  }
  const named = (kind: string, count: number) => Array.from({ length: count }, (_, index) => `${kind} ${index}`);

  test.each([undefined, 512])('C21: keep up with a distant broker, each in order (batchSize %s)', async (batchSize) => {
    const { waitsMs, sendInTurn, flush, log } = await setUp(batchSize);
    await sendInTurn(300);
    await flush();
    expect(Math.max(...waitsMs)).toBeLessThan(4 * roundTripMs);
    const stored = log();
    for (const kind of ['direct', 'relayed'])
      expect(stored.filter((value) => value.startsWith(kind))).toEqual(named(kind, 300));
  });

  test('C21: fill few batches during an outage, of which only the relay’s are withdrawn', async () => {
    const { cluster, producer, lease, codes, sendInTurn, flush, log } = await setUp();
    cluster.broker(1).kill();
    await sendInTurn(300);
    lease.verdict = 'withdraw';
    cluster.broker(1).restart();
    await flush();
    expect([log(), [...codes]]).toEqual([['first', ...named('direct', 300)], ['WITHDRAWN']]);
    expect(producer.stats().attempts - producer.stats().attemptsLost).toBeLessThan(10);
  });
});
