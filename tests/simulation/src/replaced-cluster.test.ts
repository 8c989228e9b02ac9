import { createProducer, createProducerPool, TransactionError } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { outcomeOf, SmallCluster } from './testkit/small-cluster.testkit.ts';

const topics = { orders: {}, refunds: {} };

function expectReportedOnce({ events, warnings }: SmallCluster): void {
  const reports = events.filter(({ type }) => /cluster|recreated|loss|fatal/.test(type));
  expect(reports).toMatchObject([{ type: 'cluster-changed' }]);
  expect(warnings.filter((warning) => warning.includes('cluster ID changed'))).toHaveLength(1);
}

test.each([
  ['with topic IDs', true, true],
  ['without topic IDs', false, true],
  ['before its first record', false, false],
])(
  'C10: a producer does not share its ID with one of the cluster that replaced its own, %s',
  async (_, topicIds, hasSent) => {
    const fixture = new SmallCluster({ topics, topicIds });
    await fixture.play(async () => {
      const create = () => createProducer(fixture.producerOptions());
      await using survivor = createProducerPool({ create, runtime: fixture.runtime });
      await survivor.start();
      if (hasSent) await survivor.send({ topic: 'orders', value: 'before' });
      fixture.cluster.replace();
      await using newcomer = await create();
      expect(newcomer.stats().producerId).toBe(survivor.stats().producerId);
      for (const topic of ['orders', 'refunds']) {
        const values = ['a', 'b', 'c', 'd'];
        for (const [index, value] of values.entries())
          await (index % 2 === 0 ? newcomer : survivor).send({ topic, value });
        expect(fixture.values(topic)).toEqual(values);
      }
      expect(newcomer.stats().producerId).not.toBe(survivor.stats().producerId);
      expectReportedOnce(fixture);
    });
  },
);

test('C10: batches that are pending at the change are written to the new cluster once and in order', async () => {
  for (let seed = 1; seed <= 30; seed++) {
    const replicated = { orders: { replicationFactor: 3 } };
    const fixture = new SmallCluster({ brokers: 3, topics: replicated, topicIds: seed % 2 === 0 }, seed);
    await fixture.play(async () => {
      await using producer = await createProducer(fixture.producerOptions({ lingerMs: 0 }));
      const outcomes: Promise<number | string>[] = [];
      let acknowledgedBefore = 0;
      const changeAt = 20 + seed;
      for (let index = 0; index < 80; index++) {
        outcomes.push(outcomeOf(producer.send({ topic: 'orders', value: String(index) })));
        await fixture.pause(fixture.runtime.random() * 8);
        if (index !== changeAt) continue;
        acknowledgedBefore = producer.stats().recordsAcknowledged;
        fixture.cluster.replace();
      }
      const offsets = await Promise.all(outcomes);
      // Responses that had left the former cluster may still arrive.
      const first = offsets.lastIndexOf(0);
      expect(first).toBeGreaterThanOrEqual(acknowledgedBefore);
      expect(first).toBeLessThanOrEqual(changeAt + 1);
      const later = Array.from({ length: 80 - first }, (_, offset) => offset);
      expect(offsets.filter((offset) => typeof offset === 'string')).toEqual([]);
      expect(offsets.slice(first)).toEqual(later);
      expect(fixture.values('orders')).toEqual(later.map((offset) => String(first + offset)));
      expectReportedOnce(fixture);
    });
  }
});

test.each([
  [1, 'between transactions'],
  [2, 'between transactions'],
  [1, 'during a transaction'],
  [2, 'during a transaction'],
] as const)(
  'X1: version %i commits no part of a transaction if the cluster is replaced %s',
  async (transactionVersion, when) => {
    const fixture = new SmallCluster({ topics, transactionVersion, topicIds: false });
    await fixture.play(async () => {
      await using producer = await createProducer({ ...fixture.producerOptions(), transactionalId: 'billing' });
      await producer.transaction((tx) => tx.send({ topic: 'orders', value: 'before' }));
      const transact = (between: () => void): Promise<void> =>
        producer.transaction(async (tx) => {
          await tx.send({ topic: 'orders', value: 'first' });
          between();
          await tx.send({ topic: 'orders', value: 'second' });
        });
      if (when === 'between transactions') fixture.cluster.replace();
      const failure = await transact(() => fixture.cluster.replace()).catch((error: unknown) => error);
      expect(failure).toBeInstanceOf(TransactionError);
      expect(failure).toMatchObject({ outcome: 'aborted', retriable: true });
      await transact(() => {});
      expect(fixture.values('orders')).toEqual(['first', 'second']);
      expectReportedOnce(fixture);
    });
  },
);
