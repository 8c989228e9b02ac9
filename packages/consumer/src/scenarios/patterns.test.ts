import { describe, expect, test } from 'vitest';
import { type ConsumerMessage, type FailurePolicy, retryThenDeadLetter, retryTopicsThenDeadLetter } from '../index.ts';
import { groupProtocols, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

function groupWith(...topics: string[]) {
  const group = new SimulatedGroup(1, {
    autoCreateTopics: false,
    topics: Object.fromEntries(topics.map((topic) => [topic, { partitions: 2 }])),
  });
  const handled: string[] = [];
  return {
    group,
    handled,
    handle: ({ topic, value }: ConsumerMessage) => void handled.push(`${topic} ${value}`),
    send: (topic: string, value: string) => group.send([value], 0, { topic }),
  };
}

const topicsOf = ({ assignment }: { readonly assignment: readonly { readonly topic: string }[] }): string[] =>
  [...new Set(assignment.map(({ topic }) => topic))].toSorted();

describe.each(groupProtocols)('with the %s protocol', (groupProtocol) => {
  test.each([/^orders\./, /^orders\./g, /orders\./y, /^ORDERS\./gi])(
    '%s matches every such topic, each time',
    async (pattern) => {
      const { group, handle } = groupWith('orders.de', 'orders.fr', 'orders.uk', 'old-orders.de', 'refunds');
      await group.play(async () => {
        const consumer = await group.consume({ groupProtocol, topics: [pattern, 'refunds'], handle });
        await group.pause(200_000);
        expect(topicsOf(consumer)).toEqual(['orders.de', 'orders.fr', 'orders.uk', 'refunds']);
        expect(await consumer.lag()).toHaveLength(8);
        expect([group.eventsOf('partitions-assigned').length, group.warnings]).toEqual([1, []]);
      });
    },
  );

  test("H1: a topic that is created later is read from its beginning, even with from: 'latest'", async () => {
    const { group, handled, handle, send } = groupWith('orders.de');
    await group.play(async () => {
      await send('orders.de', 'before the group');
      const start = () => group.consume({ groupProtocol, topics: /^orders/, from: 'latest', handle });
      const create = async (topic: string): Promise<void> => {
        group.cluster.createTopic(topic, { partitions: 2 });
        for (const partition of [0, 1]) await group.send([String(partition)], partition, { topic });
      };
      const first = await start();
      await first.ready();
      await create('orders.fr');
      await group.pause(70_000);
      // A member that starts now sees the topic before the running one does.
      await create('orders.it');
      const second = await start();
      await group.pause(70_000);
      await Promise.all([first.close(), second.close()]);
      await create('orders.uk');
      await start();
      await group.pause(10_000);
    });
    expect(handled.toSorted()).toEqual(['fr', 'it', 'uk'].flatMap((each) => [`orders.${each} 0`, `orders.${each} 1`]));
  });

  test("from: 'latest' applies to all topics that exist when the members of a new group start", async () => {
    const { group, handled, handle, send } = groupWith('a', 'b', 'c');
    await group.play(async () => {
      for (const topic of ['a', 'b', 'c']) await send(topic, 'old');
      for (const gapMs of [0, 20, 500]) {
        await group.pause(gapMs);
        await group.consume({ groupProtocol, topics: /./, from: 'latest', handle });
      }
      await group.pause(20_000);
      await send('c', 'new');
      await group.pause(5_000);
    });
    expect(handled).toEqual(['c new']);
  });

  test('a pattern without a match is reported once, and a match may come, go and return', async () => {
    const { group, handled, handle, send } = groupWith('refunds');
    await group.play(async () => {
      const consumer = await group.consume({ groupProtocol, topics: /^orders/, from: 'latest', handle });
      await consumer.ready();
      await group.pause(20_000);
      expect(group.warnings).toEqual([expect.stringContaining('No topic matches /^orders/')]);
      for (const value of ['first', 'second']) {
        group.cluster.createTopic('orders', {});
        await send('orders', value);
        await group.pause(15_000);
        group.cluster.deleteTopic('orders');
        await group.pause(70_000);
        expect([consumer.assignment, consumer.health().blocked]).toEqual([[], []]);
      }
    });
    expect(handled).toEqual(['orders first', 'orders second']);
  });

  test('H3: no pattern matches internal topics or the dead-letter topic, and a retry topic keeps its delay', async () => {
    const { group, send } = groupWith('orders', 'orders.retry', 'orders.dlq');
    const attempts: number[] = [];
    await group.play(async () => {
      await send('orders', 'bad');
      const delays = [{ topic: 'orders.retry', afterMs: 30_000 }];
      const consumer = await group.consume({
        groupProtocol,
        topics: /.*/,
        onFailure: retryTopicsThenDeadLetter({ delays, producer: await group.producer(), topic: 'orders.dlq' }),
        handle: (_, { attempt }) => {
          attempts.push(attempt);
          throw new Error('bad');
        },
      });
      await group.pause(20_000);
      expect([attempts, topicsOf(consumer)]).toEqual([[1], ['orders', 'orders.retry']]);
      await group.pause(200_000);
      expect([attempts, topicsOf(consumer)]).toEqual([
        [1, 2],
        ['orders', 'orders.retry'],
      ]);
    });
  });

  test.each(['handle', 'handleBatch'])(
    'H3: %s never gets dead letters of a policy that does not declare their topic',
    async (form) => {
      const { group, send } = groupWith('orders', 'orders.dlq');
      let calls = 0;
      await group.play(async () => {
        await send('orders', 'bad');
        const inner = retryThenDeadLetter({ attempts: 1, producer: await group.producer(), topic: 'orders.dlq' });
        const onFailure: FailurePolicy = (failure) => inner(failure);
        const fail = (): never => {
          throw new Error(`call ${++calls}`);
        };
        const consumer = await group.consume({ groupProtocol, topics: /^orders/, onFailure, [form]: fail });
        await group.pause(100_000);
        expect([calls, topicsOf(consumer)]).toEqual([1, ['orders']]);
        expect(group.warnings).toContainEqual(expect.stringContaining('holds dead letters of this group'));
      });
    },
  );

  test.each(['the default policy', 'a declared dead-letter topic'])(
    'with %s, a record with forwarded parked-* headers does not end a subscription',
    async (policy) => {
      const { group, handled, handle, send } = groupWith('orders', 'dlq');
      await group.play(async () => {
        const producer = await group.producer();
        const headers = { 'parked-group': 'ledger', 'parked-topic': 'refunds' };
        await producer.send({ topic: 'orders', value: 'forwarded', headers });
        await send('orders', 'next');
        const onFailure = policy === 'the default policy' ? undefined : retryThenDeadLetter({ producer, topic: 'dlq' });
        await group.consume({ groupProtocol, topics: /^orders/, onFailure, handle });
        await group.pause(10_000);
      });
      expect(handled.toSorted()).toEqual(['orders forwarded', 'orders next']);
    },
  );
});
