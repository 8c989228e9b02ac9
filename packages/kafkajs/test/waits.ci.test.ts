import { NotYetError } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { expect, test, vi } from 'vitest';
import { eventually } from './cluster.testkit.ts';
import { libraries, startGroup } from './consumers.testkit.ts';

type Payload = { readonly partition: number };

test('a NotYetError makes only its partition wait, and neither crashes the consumer nor delays its end', async () => {
  const { member, send } = await startGroup(libraries.alias);
  const consumer = await member({ topics: ['two'] });
  const onCrash = vi.fn();
  consumer.on(consumer.events.CRASH, onCrash);
  const runs = [0, 0];
  await send([0, 1], 'two');
  await consumer.run({
    async eachMessage({ partition }: Payload) {
      // KafkaJS's default is five retries.
      const delayMs = ++runs[partition]! < 8 ? 100 : 3_600_000;
      if (partition === 0) throw new NotYetError('The bank is closed.', { delayMs });
    },
  });
  await eventually(() => runs).toEqual([8, 1]);
  await consumer.disconnect();
  expect([runs, onCrash.mock.calls]).toEqual([[8, 1], []]);
});

test.each([
  ['kafkajs', 'eachMessage'],
  ['kafkajs', 'eachBatch'],
  ['alias', 'eachMessage'],
] as const)('with %s, dedup.%s waits after a NotYetError, and gives nothing up', async (name, adapter) => {
  const { member, send } = await startGroup(libraries[name]);
  const consumer = await member({ topics: ['two'] });
  const [complain, onUncommittable] = [vi.fn(), vi.fn(() => 'commit' as const)];
  consumer.on(consumer.events.CRASH, complain);
  const dedup = createDeduplicator({
    store: memoryStore(),
    namespace: 'payouts',
    onMissingKey: 'use-position',
    hooks: { onPartitionBlocked: complain },
    logger() {},
  });
  const times: number[] = [];
  function handle(): void {
    if (times.push(performance.now()) === 1) throw new NotYetError('The bank is closed.', { delayMs: 1_200 });
  }
  await send([0], 'two');
  await consumer.run(
    adapter === 'eachMessage'
      ? { eachMessage: dedup.eachMessage(handle, { onUncommittable }) }
      : { eachBatch: dedup.eachBatch(handle, { onUncommittable }) },
  );
  await eventually(() => times.length).toBe(2);
  expect(times[1]! - times[0]!).toBeGreaterThan(1_150);
  expect([complain.mock.calls, onUncommittable.mock.calls]).toEqual([[], []]);
});
