import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { describe, expect, test } from 'vitest';
import { eventually } from './cluster.testkit.ts';
import { heartbeats, libraries, startGroup } from './consumers.testkit.ts';

describe.each(['kafkajs', 'alias'] as const)('with %s', (name) => {
  test.for([
    ['eachMessage', 'topic'],
    ['eachBatch', 'topic'],
    ['eachMessage', 'partition'],
    ['eachMessage', 'topic, after the failure'],
  ] as const)('dedup.%s keeps the application’s pause of the %s', async ([adapter, what]) => {
    const { member, send } = await startGroup(libraries[name]);
    const consumer = await member({ topics: ['two'] });
    const selection = [{ topic: 'two', ...(what === 'partition' && { partitions: [0] }) }];
    const backoff = Promise.withResolvers<void>();
    const onPartitionBlocked = ({ retryInMs }: { retryInMs: number }): void => {
      if (what.endsWith('failure')) consumer.pause(selection);
      // Timers of one length fire in order, so the adapter's pause has ended by then.
      setTimeout(backoff.resolve, retryInMs);
    };
    const dedup = createDeduplicator({
      store: memoryStore(),
      namespace: 'sms',
      onMissingKey: 'use-position',
      hooks: { onPartitionBlocked },
      logger() {},
    });
    let calls = 0;
    function handle(): void {
      if (++calls > 1) return;
      if (!what.endsWith('failure')) consumer.pause(selection);
      throw new Error('429');
    }
    await send([0], 'two');
    await consumer.run(
      adapter === 'eachMessage' ? { eachMessage: dedup.eachMessage(handle) } : { eachBatch: dedup.eachBatch(handle) },
    );
    await backoff.promise;
    await heartbeats(consumer, 2);
    expect([calls, consumer.paused()]).toEqual([
      1,
      [{ topic: 'two', partitions: what === 'partition' ? [0] : [0, 1] }],
    ]);
    consumer.resume(selection);
    await eventually(() => calls).toBe(2);
  });
});

test('another partition’s automatic commit does not undo the offset of a running handler’s transaction', async () => {
  const { client, connect, send, committed } = await startGroup(libraries.alias);
  const kafka = client();
  const producer = await connect({ transactionalId: 'copy' }, kafka);
  const consumer = kafka.consumer({ groupId: 'group', maxWaitTimeInMs: 20 });
  const [sent, checked] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await consumer.subscribe({ topics: ['two'], fromBeginning: true });
  await consumer.run({
    partitionsConsumedConcurrently: 2,
    async eachMessage({ topic, partition }) {
      if (partition === 1) return;
      const transaction = await producer.transaction();
      await transaction.sendOffsets({
        consumerGroupId: 'group',
        topics: [{ topic, partitions: [{ partition, offset: '1' }] }],
      });
      await transaction.commit();
      sent.resolve();
      await checked.promise;
    },
  });
  try {
    await send([0], 'two');
    await sent.promise;
    await eventually(() => Number(committed('two', 0))).toBe(1);
    await send([1], 'two');
    await eventually(() => Number(committed('two', 1))).toBe(1);
    expect(Number(committed('two', 0))).toBe(1);
  } finally {
    checked.resolve();
    await consumer.disconnect();
  }
});
