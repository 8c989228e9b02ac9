import { createProducer, createTransactionPool, type TransactionPool } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import type { Consumer } from '../index.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const quiet = { logger: { info: () => {}, warn: () => {} } };
const partitions = [0, 1, 2, 3];
const perPartition = 30;

/** A member of the group that writes an invoice for each payment, and is slow or fails now and then. */
async function join(group: SimulatedGroup, name: string, groupProtocol: 'classic' | 'consumer') {
  const { runtime, cluster } = group;
  const limits = { requestTimeoutMs: 500, deliveryTimeoutMs: 1_000, transactionTimeoutMs: 3_000 };
  const pool = await createTransactionPool({
    transactionalIdPrefix: name,
    size: partitions.length,
    runtime,
    create: (transactionalId) =>
      createProducer({ transport: cluster.transport(), runtime, transactionalId, ...limits, ...quiet }),
  });
  const consumer = await group.consume({
    groupProtocol,
    transactions: pool,
    maxBatchMessages: 3,
    handleBatch: async (messages, { tx }) => {
      for (const { value } of messages) await tx.send({ topic: 'invoices', value: String(value) });
      const draw = runtime.random();
      if (draw < 0.05) throw new Error('not yet');
      await group.pause(draw > 0.97 ? 5_000 : 300 * draw);
    },
  });
  return { pool, consumer };
}

/** Now and then a commit gets no response for a while, whether it was done or not. */
async function loseCommits(group: SimulatedGroup, isOver: () => boolean): Promise<void> {
  const { faults } = group.cluster;
  const match = { api: 'endTxn', times: 50 } as const;
  while (!isOver()) {
    await group.pause(1_500 * group.runtime.random());
    const lost = group.runtime.random() < 0.5 ? faults.loseReply(match) : faults.loseRequest(match);
    await group.pause(1_500 * group.runtime.random());
    lost.cancel();
  }
}

test.each([0, 1, 2, 5, 8])(
  'X7: members come and go while commits get no response, and each result is written once (seed %i)',
  async (seed) => {
    for (const groupProtocol of ['classic', 'consumer'] as const) {
      const topics = { payments: { partitions: partitions.length }, invoices: {} };
      const group = new SimulatedGroup(partitions.length, { topics }, seed);
      const found: string[] = [];
      await group.play(async () => {
        for (const partition of partitions) await group.send(numbers(perPartition, partition * 100), partition);
        const members: { readonly pool: TransactionPool; readonly consumer: Consumer }[] = [];
        let isOver = false;
        const losing = loseCommits(group, () => isOver);
        for (const name of ['a', 'b', 'c']) {
          members.push(await join(group, name, groupProtocol));
          await group.pause(1_500 * group.runtime.random());
        }
        await members[0]!.consumer.close();
        await members[1]!.consumer.close({ timeoutMs: 0 });
        await group.until(() => partitions.every((partition) => group.committed(partition) === perPartition));
        isOver = true;
        await losing;
        await group.consume({
          groupId: 'reader',
          topics: ['invoices'],
          handle: ({ value }) => found.push(String(value)),
        });
        await group.until(() => found.length >= partitions.length * perPartition);
        await group.pause(5_000);
        await Promise.all(members.map(({ pool }) => pool.close()));
      });
      const expected = partitions.flatMap((partition) => numbers(perPartition, partition * 100));
      expect(found.toSorted(), groupProtocol).toEqual(expected.toSorted());
    }
  },
);
