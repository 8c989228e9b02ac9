import { createProducer, type Transaction, type TransactionalProducerOptions } from '@sendonce/producer-core';
import { slowDown } from '@sendonce/test-services/slow-cluster';
import type { MemoryClusterOptions } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { recordsIn } from '../testkit/dead-letters.testkit.ts';
import { KillableProcess } from '../testkit/killable-process.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const record = { topic: 'invoices', value: 'invoice' };

function createGroup(options: MemoryClusterOptions = {}): SimulatedGroup {
  return new SimulatedGroup(1, { topics: { payments: { partitions: 1 }, invoices: { partitions: 1 } }, ...options });
}

function transactional({ cluster, runtime }: SimulatedGroup, options: Partial<TransactionalProducerOptions> = {}) {
  return createProducer({ transport: cluster.transport(), runtime, transactionalId: 'billing', ...options });
}

/** Kills a producer in an open transaction, and returns for how many whole minutes that holds back `read_committed` consumers. */
async function minutesBlocked(
  group: SimulatedGroup,
  before: (transact: () => Promise<unknown>) => Promise<unknown>,
  options: Partial<TransactionalProducerOptions> = {},
): Promise<number> {
  const killable = new KillableProcess(0);
  const transport = killable.transport(group.cluster.transport());
  const producer = await transactional(group, { transport, ...options });
  await before(() => producer.transaction((tx) => tx.send(record)));
  const tx = await producer.begin();
  const beganAtMs = group.runtime.monotonicMs();
  await tx.send(record);
  killable.kill();
  const partition = group.cluster.partition('invoices', 0);
  while (partition.lastStableOffset < partition.logEndOffset) await group.pause(1_000);
  return Math.floor((group.runtime.monotonicMs() - beganAtMs) / 60_000);
}

test.each([1, 2] as const)(
  'X7: a transactional consumer commits while every response takes 29 s (transaction version %i)',
  async (transactionVersion) => {
    const group = createGroup({ transactionVersion });
    const handled: string[] = [];
    await group.play(async () => {
      await group.send(numbers(3));
      slowDown(group.cluster, 29_000);
      await using transactions = await transactional(group);
      const consumer = await group.consume<unknown, unknown, Transaction>({
        transactions,
        handle: async ({ value }, { tx }) => {
          handled.push(String(value));
          await tx.send({ topic: 'invoices', value });
        },
      });
      while (group.committed() !== 3) await group.pause(1_000);
      group.cluster.faults.clear();
      await consumer.close();
      expect(handled).toEqual(numbers(3));
      expect((await recordsIn(group, 'invoices')).map(({ value }) => String(value))).toEqual(numbers(3));
    });
  },
);

test.each([
  { minutes: 1, when: 'the brokers are fast', replyMs: 0 },
  { minutes: 1, when: 'responses take 3 s', replyMs: 3_000 },
  { minutes: 5, when: 'responses take 9 s', replyMs: 9_000 },
  { minutes: 15, when: 'responses take 29 s', replyMs: 29_000 },
  { minutes: 3, when: 'slow brokers allow no more', replyMs: 29_000, transactionMaxTimeoutMs: 200_000 },
  { minutes: 1, when: 'slow brokers allow only the default', replyMs: 20_000, transactionMaxTimeoutMs: 60_000 },
  { minutes: 1, when: 'the user chose that for slow brokers', replyMs: 9_000, transactionTimeoutMs: 60_000 },
])('a killed producer blocks consumers for $minutes min if $when', async (given) => {
  const { minutes, replyMs, transactionMaxTimeoutMs, transactionTimeoutMs } = given;
  const group = createGroup({ transactionMaxTimeoutMs });
  await group.play(async () => {
    if (replyMs > 0) slowDown(group.cluster, replyMs);
    expect(await minutesBlocked(group, (transact) => transact(), { transactionTimeoutMs })).toBe(minutes);
  });
});

test('one stall does not extend the transaction timeout', async () => {
  const group = createGroup();
  await group.play(async () => {
    group.cluster.faults.delay({ api: 'endTxn' }, { replyMs: 25_000 });
    expect(await minutesBlocked(group, (transact) => transact())).toBe(1);
  });
});

test('the transaction timeout returns to a minute once the brokers are fast again', async () => {
  const group = createGroup();
  await group.play(async () => {
    slowDown(group.cluster, 20_000);
    const recover = async (transact: () => Promise<unknown>): Promise<void> => {
      await transact();
      group.cluster.faults.clear();
      for (const _ of numbers(4)) await transact();
    };
    expect(await minutesBlocked(group, recover)).toBe(1);
  });
});
