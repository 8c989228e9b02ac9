import { expect, test } from 'vitest';
import type { ConsumerMessage, FailureAction } from '../index.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const payments = { topic: 'payments', partition: 0 };

/** Messages that fail, and a dead-letter topic that responds when the test says so. */
function failing() {
  const requested: { readonly value: string; readonly decision: PromiseWithResolvers<FailureAction> }[] = [];
  return {
    requested,
    handle: (message: ConsumerMessage): void => {
      if (String(message.value).startsWith('bad')) throw new Error('no such account');
    },
    onFailure: ({ message }: { readonly message: ConsumerMessage }) => {
      const decision = Promise.withResolvers<FailureAction>();
      requested.push({ value: String(message.value), decision });
      return decision.promise;
    },
  };
}

test.each([1, 2])(
  'H3: a dead-letter write that fails after a seek is abandoned (concurrency %i)',
  async (concurrency) => {
    const group = new SimulatedGroup(1);
    const { requested, handle, onFailure } = failing();
    await group.play(async () => {
      await group.send(['bad', 'good']);
      const consumer = await group.consume({ handle, onFailure, concurrency });
      await group.until(() => requested.length === 1);
      await consumer.seek({ ...payments, to: 1n });
      requested[0]!.decision.reject(new Error('no such topic'));
      await group.until(() => group.committed() === 2);
      await group.pause(60_000);
      expect(requested).toHaveLength(1);
      expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [] });
    });
  },
);

test('H3: a dead-letter write that fails after its partition was lost or closed is not retried', async () => {
  const group = new SimulatedGroup(1);
  const { requested, handle, onFailure } = failing();
  await group.play(async () => {
    await group.send(['bad']);
    const consumer = await group.consume({ handle, onFailure });
    await group.until(() => requested.length === 1);
    await consumer.close({ timeoutMs: 100 });
    const warned = group.warnings.length;
    requested[0]!.decision.reject(new Error('no such topic'));
    await group.pause(300_000);
    expect(requested).toHaveLength(1);
    expect(group.warnings).toHaveLength(warned);
    expect(consumer.health().blocked).toEqual([]);
  });
});

test('H3: a message that is dead-lettered during a revocation is committed, so that the next owner does not repeat that', async () => {
  const group = new SimulatedGroup(1);
  const { requested, handle, onFailure } = failing();
  await group.play(async () => {
    await group.send(['bad', 'good']);
    const consumer = await group.consume({ handle, onFailure });
    await group.until(() => requested.length === 1);
    const closing = consumer.close();
    await group.pause(1_000);
    requested[0]!.decision.resolve({ outcome: 'dead-lettered' });
    await closing;
    expect(group.committed()).toBe(1);
    expect(group.eventsOf('message-parked')).toHaveLength(1);
  });
});

test('H1: a failed message is no longer reported once its topic is recreated', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(['bad']);
    const consumer = await group.consume({ metadataMaxAgeMs: 1_000, handle: failing().handle });
    await group.until(() => consumer.health().blocked.length === 1);
    group.cluster.deleteTopic('payments');
    group.cluster.createTopic('payments', {});
    await group.until(() => group.eventsOf('topic-recreated').length === 1);
    await group.pause(5_000);
    expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [] });
    expect(group.eventsOf('trouble-ended').map(({ source }) => source)).toContain('partition payments-0');
  });
});

test('H1: deleted messages no longer block a partition once its topic is recreated', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    for (const value of numbers(10)) await group.send([value]);
    const first = await group.consume({ handle: ({ offset }) => (offset < 3n ? undefined : new Promise(() => {})) });
    await group.until(() => group.committed() === 3);
    await first.close({ timeoutMs: 0 });
    group.cluster.partition('payments', 0).deleteRecordsBefore(8);
    const consumer = await group.consume({ metadataMaxAgeMs: 1_000, onRemovedMessages: 'block', handle: () => {} });
    await group.until(() => consumer.health().partitions[0]?.state === 'blocked');
    group.cluster.deleteTopic('payments');
    group.cluster.createTopic('payments', {});
    await group.until(() => group.eventsOf('topic-recreated').length === 1);
    await group.pause(10_000);
    expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [] });
  });
});
