import { createProducer } from '@sendonce/producer-core';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { createConsumer, messagesOf, retryThenDeadLetter } from '../index.ts';
import { KillableProcess } from '../testkit/killable-process.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const topics = { payments: {}, invoices: {}, 'payments.failed': {} };
const logger = { info: () => {}, warn: () => {} };

/** What a reader of committed messages finds. */
async function readAll(group: SimulatedGroup, topic: string): Promise<string[]> {
  const { cluster, runtime } = group;
  const found: string[] = [];
  const options = { transport: cluster.transport(), groupId: 'reader', topics: [topic], runtime, untilEnd: true };
  for await (const { value } of messagesOf(options)) found.push(String(value));
  return found;
}

test('H3, X7: killed between any two requests, a consumer never both dead-letters a message and commits its result', async () => {
  const ends: string[] = [];
  while (ends.at(-1) !== 'lived') {
    const group = new SimulatedGroup(1, { topics });
    const killable = new KillableProcess(ends.length + 1);
    const { runtime } = group;
    const work = async (transport: () => ProtocolTransport, isMended: boolean): Promise<'lived'> => {
      const transactions = await createProducer({
        transport: transport(),
        runtime,
        logger,
        transactionalId: 'billing',
      });
      const producer = await createProducer({ transport: transport(), runtime, logger });
      const consumer = await createConsumer({
        transport: transport(),
        runtime,
        logger,
        groupId: 'ledger',
        topics: ['payments'],
        sessionTimeoutMs: 10_000,
        transactions,
        handle: async ({ value }, { tx }) => {
          if (String(value) === 'bad' && !isMended) throw new Error('no such account');
          await tx.send({ topic: 'invoices', value });
        },
        onFailure: retryThenDeadLetter({ attempts: 1, producer, topic: 'payments.failed' }),
      });
      while (group.committed() !== 3) await group.pause(50);
      await consumer.close();
      await transactions.close();
      await producer.close();
      return 'lived';
    };
    await group.play(async () => {
      for (const value of ['one', 'bad', 'two']) await group.send([value]);
      const killableTransport = () => killable.transport(group.cluster.transport());
      ends.push(await Promise.race([work(killableTransport, false), killable.death]));
      await work(() => group.cluster.transport(), true);
      const found = [...(await readAll(group, 'invoices')), ...(await readAll(group, 'payments.failed'))];
      expect(found.toSorted(), `killed at request ${ends.length}`).toEqual(['bad', 'one', 'two']);
    });
  }
  expect(ends.length).toBeGreaterThan(20);
}, 120_000);

test('H1, X7: while the dead-letter topic is missing, the other partitions get their transactions', async () => {
  const group = new SimulatedGroup(2, { topics: { payments: { partitions: 2 }, invoices: {} } });
  await group.play(async () => {
    await group.send(['bad']);
    await group.send(numbers(100), 1);
    const { cluster, runtime } = group;
    await using transactions = await createProducer({
      transport: cluster.transport(),
      runtime,
      logger,
      transactionalId: 'billing',
    });
    const consumer = await group.consume({
      transactions,
      handle: async ({ value }, { tx }) => {
        if (String(value) === 'bad') throw new Error('no such account');
        await tx.send({ topic: 'invoices', value });
      },
      onFailure: retryThenDeadLetter({ attempts: 1, producer: await group.producer(), topic: 'payments.failed' }),
    });
    await group.pause(3_000);
    expect(group.committed(1)).toBe(100);
    expect(consumer.health().blocked).toMatchObject([{ name: 'partition payments-0' }]);
    cluster.createTopic('payments.failed', {});
    await group.until(() => group.committed(0) === 1);
    await consumer.close();
  });
});

test('X2, H3: when the commit of a dead-letter write gets no response, the message is dead-lettered once', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(['bad', 'good']);
    const { cluster, runtime } = group;
    const shortTimeouts = { requestTimeoutMs: 500, deliveryTimeoutMs: 1_000, transactionalId: 'billing' };
    await using transactions = await createProducer({
      transport: cluster.transport(),
      runtime,
      logger,
      ...shortTimeouts,
    });
    const lost = cluster.faults.loseReply({ api: 'endTxn', times: 3 });
    const handled: string[] = [];
    const consumer = await group.consume({
      transactions,
      handle: ({ value }) => {
        if (String(value) === 'bad') throw new Error('no such account');
        handled.push(String(value));
      },
      onFailure: retryThenDeadLetter({ attempts: 1, producer: await group.producer(), topic: 'payments.failed' }),
    });
    await group.until(() => group.committed() === 2 && handled.length === 1);
    expect(lost.timesTriggered).toBeGreaterThan(1);
    await consumer.close();
    expect(await readAll(group, 'payments.failed')).toEqual(['bad']);
  });
});
