import { createProducer } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import type { ConsumerMessage } from '../index.ts';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const offsetsRetentionMs = 60_000;

test.each([
  ['idle', 'earliest'],
  ['idle', 'latest'],
  ['paused', 'earliest'],
  ['in transactions', 'earliest'],
  ['blocked in transactions', 'earliest'],
] as const)('H2: the offset of a partition that is %s for long survives a restart (from: %s)', async (how, from) => {
  const group = new SimulatedGroup(1, { offsetsRetentionMs });
  const handled: string[] = [];
  await group.play(async () => {
    const { cluster, runtime } = group;
    const transactions = how.endsWith('in transactions')
      ? await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'one' })
      : undefined;
    let isFailing = how === 'blocked in transactions';
    const handle = ({ value }: ConsumerMessage): void => {
      if (isFailing && String(value) === '3') throw new Error('not yet');
      handled.push(String(value));
    };
    const options = { groupProtocol: 'consumer', from, transactions, handle } as const;
    const first = await group.consume(options);
    await first.ready();
    await group.send(numbers(4));
    await group.until(() => group.committed() === (isFailing ? 3 : 4));
    if (how === 'paused') first.pause();
    await group.pause(3 * offsetsRetentionMs);
    await first.close();
    isFailing = false;
    await group.send(['4']);
    await group.pause(8_000);
    await group.consume(options);
    await group.pause(10_000);
    await transactions?.close();
  });
  expect(handled).toEqual(numbers(5));
});

test('H2: consumers that each run only briefly keep the offset from expiring', async () => {
  const group = new SimulatedGroup(1, { offsetsRetentionMs });
  let handled = 0;
  await group.play(async () => {
    await group.send(numbers(3));
    for (let run = 0; run < 4; run++) {
      const consumer = await group.consume({ groupProtocol: 'consumer', handle: () => handled++ });
      await group.pause(2_000);
      await consumer.close();
      await group.pause(offsetsRetentionMs / 2);
    }
  });
  expect(handled).toBe(3);
});

test('H2: the offset of an idle partition survives a crash', async () => {
  const group = new SimulatedGroup(1, { offsetsRetentionMs: 2 * offsetsRetentionMs });
  await group.play(async () => {
    await group.send(numbers(3));
    const transport = group.cluster.transport();
    await group.consume({ groupProtocol: 'consumer', transport, handle: () => {} });
    await group.pause(3 * offsetsRetentionMs);
    await transport.close();
    await group.pause(offsetsRetentionMs);
    expect(group.committed()).toBe(3);
  });
});

test.each(groupProtocols)('an offset expires if no consumer runs for longer (%s)', async (groupProtocol) => {
  const group = new SimulatedGroup(1, { offsetsRetentionMs });
  let handled = 0;
  await group.play(async () => {
    await group.send(numbers(3));
    for (let run = 0; run < 2; run++) {
      const consumer = await group.consume({ groupProtocol, handle: () => handled++ });
      await group.pause(5_000);
      await consumer.close();
      await group.pause(2 * offsetsRetentionMs);
    }
  });
  expect(handled).toBe(6);
});
