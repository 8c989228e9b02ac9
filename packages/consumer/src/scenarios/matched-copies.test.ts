import { expect, test } from 'vitest';
import { type ConsumerMessage, retryThenDeadLetter, retryTopicsThenDeadLetter } from '../index.ts';
import { groupProtocols, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const [retry, dlq] = ['orders-shipping.retry-1', 'orders.dlq'];

test.for<[string, (string | RegExp)[], string[]]>([
  ['matches them by accident', [/^orders/], ['orders']],
  ['matches everything', [/.*/], ['orders']],
  ['matches them beside their origin', ['orders', /^orders[.-]/], ['orders']],
  ['leaves out only the dead letters', [/^orders(?!.*dlq)/], ['orders']],
  ['asks for dead letters', [/\.dlq$/], [dlq]],
  ['asks for dead letters beside their origin', [/^orders/, /\.dlq$/], ['orders', dlq]],
  ['asks for retries', [/\.retry-\d$/], [retry]],
  ['matches the dead letters but not their origin', [/^orders[.-]/], [dlq]],
  ['stands beside their names', [/^orders/, retry, dlq], ['orders', retry, dlq]],
])("another group's copies under a pattern that %s", async ([, topics, expected]) => {
  const group = new SimulatedGroup(1, { topics: { orders: {}, [retry]: {}, [dlq]: {} } });
  const [singly, inBatches]: string[][] = [[], []];
  await group.play(async () => {
    const delays = [{ topic: retry, afterMs: 10 }];
    await group.consume({
      ...{ groupId: 'shipping', topics: ['orders'], handle: () => Promise.reject(new Error('no')) },
      onFailure: retryTopicsThenDeadLetter({ producer: await group.producer(), topic: dlq, delays }),
    });
    const consumer = await group.consume({ topics, handle: ({ topic }) => void singly!.push(topic) });
    const handleBatch = (batch: readonly ConsumerMessage[]) => void inBatches!.push(...batch.map(({ topic }) => topic));
    await group.consume({ groupId: 'archive', topics, handleBatch });
    await group.send(['order'], 0, { topic: 'orders' });
    await group.pause(20_000);
    expect((await consumer.lag()).filter(({ lag }) => Number(lag) > 0)).toEqual([]);
  });
  expect([singly!.toSorted(), inBatches!.toSorted()]).toEqual([expected, expected]);
});

test("a new event with a retry's headers, and a topic that is only named like a retry topic, are read", async () => {
  const own = 'ledger.retry-1';
  const group = new SimulatedGroup(1, {
    topics: { orders: {}, [retry]: {}, 'orders.shipped': {}, [own]: {}, dlq: {} },
  });
  const handled: string[] = [];
  await group.play(async () => {
    const producer = await group.producer();
    await group.consume({
      ...{ groupId: 'shipping', topics: ['orders'] },
      async handle({ topic, value, headers }) {
        if (topic === 'orders') throw new Error('no');
        await producer.send({ topic: 'orders.shipped', value, headers });
      },
      onFailure: retryTopicsThenDeadLetter({ producer, topic: 'dlq', delays: [{ topic: retry, afterMs: 10 }] }),
    });
    await group.consume({ topics: [/^(orders|ledger)/], handle: ({ topic }) => void handled.push(topic) });
    for (const topic of ['orders', own]) await group.send(['order'], 0, { topic });
    await group.pause(20_000);
  });
  expect(handled.toSorted()).toEqual([own, 'orders', 'orders.shipped']);
});

test('copies from releases up to 0.12.0 are passed over, unless their topic is not named as one for copies', async () => {
  const group = new SimulatedGroup(1, { topics: { [retry]: {}, [dlq]: {}, 'orders.shipped': {} } });
  const handled: string[] = [];
  const headersWith = (prefix: string) =>
    Object.entries({ topic: 'orders', partition: '0', offset: '0', group: 'shipping' }).map(
      ([name, value]) => [prefix + name, value] as const,
    );
  await group.play(async () => {
    for (const topic of [retry, 'orders.shipped'])
      await group.send(['order'], 0, { topic, headers: headersWith('delayed-') });
    for (const topic of [dlq, 'orders.shipped'])
      await group.send(['order'], 0, { topic, headers: headersWith('parked-') });
    await group.consume({ topics: [/^orders/], handle: ({ topic }) => void handled.push(topic) });
    await group.pause(20_000);
  });
  expect(handled).toEqual(['orders.shipped', 'orders.shipped']);
});

test.for(groupProtocols)(
  "an old member leaves the group's new retry topic to the members that have its delay (%s protocol)",
  async (groupProtocol) => {
    const own = 'orders-ledger.retry-1';
    const topics = { orders: { partitions: 4 }, [own]: { partitions: 4 }, dlq: {} };
    const group = new SimulatedGroup(1, { profile: 'kafka-4', topics });
    const [failed, retried]: string[][] = [[], []];
    await group.play(async () => {
      const policy = { producer: await group.producer(), topic: 'dlq' };
      const common = { groupProtocol, topics: [/^orders/] };
      await group.consume({
        ...common,
        onFailure: retryThenDeadLetter(policy),
        handle: ({ topic, value }) => void (topic === own && retried!.push(`${value} as a new event`)),
      });
      await group.consume({
        ...common,
        onFailure: retryTopicsThenDeadLetter({ ...policy, delays: [{ topic: own, afterMs: 10 }] }),
        handle({ topic, value }) {
          if (topic === own) retried!.push(String(value));
          else throw new Error(`failure ${failed!.push(String(value))}`);
        },
      });
      await group.pause(30_000);
      for (let n = 0; n < 24; n++) await group.send([String(n)], n % 4, { topic: 'orders', key: `order-${n}` });
      await group.pause(120_000);
    });
    expect(retried!.toSorted()).toEqual(failed!.toSorted());
    expect(group.warnings).toContainEqual(expect.stringContaining('retries for which this member has no delay'));
  },
);
