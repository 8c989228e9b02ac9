import { createProducer, createTransactionPool } from '@sendonce/producer-core';
import { describe, expect, test } from 'vitest';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const topics = { payments: {} };
const logger = { info: () => {}, warn: () => {} };
const partition = { topic: 'payments', partition: 0 };
const lateMs = 60_000;

/** The consumer gives up on the request, which reaches the broker long after. */
const late = { afterCloseMs: lateMs };

describe.each(groupProtocols.flatMap((groupProtocol) => ['producer', 'pool'].map((kind) => ({ groupProtocol, kind }))))(
  'transactions of a $kind in a $groupProtocol group',
  ({ groupProtocol, kind }) => {
    function runnerOf({ cluster, runtime }: SimulatedGroup) {
      const create = (transactionalId: string) =>
        createProducer({ transport: cluster.transport(), runtime, logger, transactionalId, requestTimeoutMs: 1_000 });
      if (kind === 'producer') return create('billing');
      return createTransactionPool({ transactionalIdPrefix: 'billing', size: 2, runtime, create });
    }

    const occasions = ['the start position', 'a handled record', 'a skipped record', 'a seek'] as const;

    test.each(occasions)('a late commit of %s does not move the group back', async (occasion) => {
      const group = new SimulatedGroup(1, { topics });
      await group.play(async () => {
        await using transactions = await runnerOf(group);
        const delayNextCommit = (when: (typeof occasions)[number]): void => {
          if (when !== occasion) return;
          for (const api of ['offsetCommit', 'txnOffsetCommit'] as const) group.cluster.faults.delay({ api }, late);
        };
        delayNextCommit('the start position');
        const consumer = await group.consume({
          groupProtocol,
          transactions,
          handle: ({ value }) => {
            if (String(value) === 'bad') throw new Error('never');
          },
          onFailure: () => ({ outcome: 'skipped' }),
        });
        await group.until(() => group.committed() === 0);
        delayNextCommit('a handled record');
        await group.send(['good']);
        await group.pause(2_000);
        delayNextCommit('a skipped record');
        await group.send(['bad']);
        await group.pause(2_000);
        delayNextCommit('a seek');
        await consumer.seek({ ...partition, to: 1n });
        await group.pause(2_000);
        await group.send(numbers(10));
        await group.until(() => group.committed() === 12);
        await group.pause(2 * lateMs);
        expect(group.committed()).toBe(12);
      });
    });

    test('start, skip, seek, revocation and close are committed without a plain OffsetCommit', async () => {
      const group = new SimulatedGroup(2, { topics: { payments: { partitions: 2 } } });
      await group.play(async () => {
        const plain = group.cluster.faults.loseRequest({ api: 'offsetCommit' });
        await using transactions = await runnerOf(group);
        const options = {
          groupProtocol,
          transactions,
          commitIntervalMs: 600_000,
          handle: () => Promise.reject(new Error('never')),
          onFailure: () => ({ outcome: 'skipped' }) as const,
        };
        const first = await group.consume(options);
        await first.ready();
        for (const index of [0, 1]) await group.send(numbers(3), index);
        await group.until(() => group.eventsOf('message-skipped').length === 6);
        const second = await group.consume(options);
        await group.until(() => second.assignment.length === 1);
        expect(group.committed(second.assignment[0]!.partition)).toBe(3);
        const kept = first.assignment[0]!;
        first.pause();
        await first.seek({ ...kept, to: 1n });
        await first.close();
        expect([group.committed(kept.partition), plain.timesTriggered]).toEqual([1, 0]);
        await second.close();
      });
    });
  },
);

test('what a handler’s transaction committed is not committed a second time', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    const { cluster, runtime } = group;
    await using transactions = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'a' });
    const commits = cluster.faults.delay({ api: 'endTxn', times: 100 }, { replyMs: 1 });
    const consumer = await group.consume({ transactions, handle: () => {} });
    for (const value of numbers(3)) {
      await group.send([value]);
      await group.pause(5_000);
    }
    await consumer.close();
    // One for the start position.
    expect([group.committed(), commits.timesTriggered]).toEqual([3, 4]);
  });
});

test('where handlers run their own transactions, a late plain commit is overwritten again', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    const { cluster, runtime } = group;
    await using producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'a' });
    cluster.faults.delay({ api: 'offsetCommit' }, late);
    await group.consume({
      handle: (message, context) => producer.transaction((tx) => tx.consumed(context.group, [message])),
    });
    await group.send(numbers(10));
    await group.until(() => group.committed() === 10);
    await group.pause(2 * lateMs);
    expect(group.committed()).toBe(10);
  });
});

test('with a producer that is already closed, health says why nothing is handled, and close does not wait', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    const { cluster, runtime } = group;
    const transactions = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'a' });
    await transactions.close();
    await group.send(['waits']);
    const consumer = await group.consume({ transactions, commitIntervalMs: 0, handle: () => {} });
    await group.pause(5_000);
    expect(consumer.health()).toMatchObject({ canHandle: false, reason: expect.stringContaining('closed') });
    const startMs = runtime.monotonicMs();
    await consumer.close();
    expect(runtime.monotonicMs() - startMs).toBeLessThan(1_000);
  });
});

test('committed() survives the connection that a stuck commit takes down', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    const stuck = group.cluster.faults.delay({ api: 'offsetCommit' }, late);
    const consumer = await group.consume({ handle: () => {} });
    await group.until(() => stuck.timesTriggered === 1);
    expect(await consumer.committed()).toMatchObject([partition]);
  });
});

test('a skipped record is committed while other partitions keep the single producer busy', async () => {
  const group = new SimulatedGroup(3);
  await group.play(async () => {
    const { cluster, runtime } = group;
    await using transactions = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'a' });
    for (const index of [0, 1]) await group.send(numbers(100), index);
    const consumer = await group.consume({
      transactions,
      handle: ({ partition }) => (partition === 2 ? Promise.reject(new Error('never')) : group.pause(1_000)),
      onFailure: () => ({ outcome: 'skipped' }),
    });
    await group.pause(5_000);
    await group.send(['bad'], 2);
    await group.pause(30_000);
    expect(group.committed(2)).toBe(1);
    await consumer.close();
  });
});

test('the application’s transactions on the same producer wait for the consumer’s offset commits', async () => {
  const group = new SimulatedGroup(1, { topics: { ...topics, audit: {} }, latencyMs: 5 });
  await group.play(async () => {
    const { cluster, runtime } = group;
    await using transactions = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'a' });
    const consumer = await group.consume({ transactions, handle: () => {} });
    while (group.committed() !== 0) {
      await transactions.transaction((tx) => tx.send({ topic: 'audit', value: 'whole' }));
      await group.pause(20);
      await (await transactions.begin()).commit();
      await group.pause(20);
    }
    await consumer.close();
  });
});
