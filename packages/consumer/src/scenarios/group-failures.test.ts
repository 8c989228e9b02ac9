import { createProducer } from '@sendonce/producer-core';
import { type ProtocolTransport, protocolErrorCodes } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { groupProtocols, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const handle = (): void => {};
const api = 'consumerGroupHeartbeat';

test('H5: with KIP-848 a member keeps its partitions when the response with its new epoch is lost', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    const first = await group.consume({ handle });
    const second = await group.consume({ handle });
    await group.pause(20_000);
    await second.close();
    group.cluster.faults.loseReply({ api });
    await group.pause(12_000);
    expect([first.assignment.length, group.eventsOf('partitions-lost')]).toEqual([2, []]);
  });
});

test('H5: with KIP-848 a member whose epoch was refused does not wait for the end of its own session', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    const first = await group.consume({ handle });
    const second = await group.consume({ handle });
    await group.pause(20_000);
    await second.close();
    await group.pause(5_000);
    group.cluster.faults.injectError(protocolErrorCodes.FENCED_MEMBER_EPOCH, { api });
    await group.pause(5_000);
    expect([first.assignment.length, group.eventsOf('partitions-lost').length]).toEqual([2, 1]);
  });
});

test('with KIP-848 a consumer is not ready before it has resolved the IDs of its assigned topics', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    group.cluster.faults.delay({ api: 'metadata' }, { replyMs: 1_000 });
    const consumer = await group.consume({ from: 'latest', handle: ({ value }) => handled.push(String(value)) });
    await group.pause(200);
    await consumer.ready();
    await group.send(['first']);
    await group.pause(5_000);
  });
  expect(handled).toEqual(['first']);
});

test.each(groupProtocols)(
  'H1: a topic that was missing for a while is read from its beginning, also from latest (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(1, { autoCreateTopics: false });
    const handled: string[] = [];
    await group.play(async () => {
      const consumer = await group.consume({
        groupProtocol,
        from: 'latest',
        handle: ({ value }) => handled.push(String(value)),
      });
      await group.pause(5_000);
      group.cluster.deleteTopic('payments');
      await group.until(() => consumer.assignment.length === 0);
      await group.pause(500);
      group.cluster.createTopic('payments', {});
      await group.send(['first']);
      await group.pause(15_000);
    });
    expect(handled).toEqual(['first']);
    expect(group.eventsOf('topic-recreated')).toMatchObject([{ topic: 'payments', partition: 0 }]);
  },
);

test('H1: with KIP-848 a deleted topic is reported as soon as its partitions are revoked', async () => {
  const group = new SimulatedGroup(1, { autoCreateTopics: false });
  await group.play(async () => {
    const consumer = await group.consume({ handle });
    await group.pause(5_000);
    group.cluster.deleteTopic('payments');
    await group.pause(10_000);
    expect(consumer.health().blocked).toMatchObject([{ name: 'topic payments' }]);
    expect(group.eventsOf('trouble')).toMatchObject([{ source: 'topic payments' }]);
  });
});

test('X7: with KIP-848 the last transaction of a closing consumer is committed, although another member leaves meanwhile', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const { cluster, runtime } = group;
    await using transactions = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'a' });
    const first = await group.consume({ transactions, handle: () => group.pause(8_000) });
    await first.ready();
    const second = await group.consume({ handle });
    await group.pause(10_000);
    await group.send(['last']);
    await group.pause(1_000);
    await Promise.all([first.close(), second.close()]);
    await group.pause(1_000);
    expect(group.committed()).toBe(1);
  });
});

test.each(groupProtocols)(
  'H5: a member that closes just after its coordinator has died leaves through the next one (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      let consumer = await group.consume({ groupProtocol, handle });
      for (const brokerId of [1, 2, 3]) {
        await group.pause(5_000);
        group.cluster.broker(brokerId).kill();
        await group.pause(200);
        await consumer.close();
        consumer = await group.consume({ groupProtocol, handle });
        await group.pause(5_000);
        expect(consumer.assignment).toHaveLength(1);
        group.cluster.broker(brokerId).restart();
      }
    });
  },
);

/** As Kafka 4 responds to a user without rights to a topic: it refuses the whole heartbeat that names it. */
function withoutRights(transport: ProtocolTransport, isForbidden: (topic: string) => boolean): ProtocolTransport {
  const errorCode = protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED;
  const changed: Partial<ProtocolTransport> = {
    metadata: async (...requested) => {
      const response = await transport.metadata(...requested);
      const topics = response.topics.map((each) =>
        isForbidden(each.topic) ? { topic: each.topic, errorCode, partitions: [] } : each,
      );
      return { ...response, topics };
    },
    request: async (brokerId, kind, body, options) => {
      const { subscribedTopicNames } = body as { readonly subscribedTopicNames?: readonly string[] };
      if (subscribedTopicNames?.some(isForbidden)) return { version: 1, body: { errorCode } } as never;
      return transport.request(brokerId, kind, body, options);
    },
  };
  return changedTransport(transport, changed);
}

test('H1: with KIP-848 an unauthorized topic blocks no other, and is read once access is granted', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, refunds: {} } });
  await group.play(async () => {
    const forbidden = new Set(['refunds']);
    const transport = withoutRights(group.cluster.transport(), (topic) => forbidden.has(topic));
    const consumer = await group.consume({ transport, topics: ['payments', 'refunds'], handle });
    await group.pause(5_000);
    expect(consumer.health()).toMatchObject({
      blocked: [{ name: 'topic refunds' }],
      partitions: [{ topic: 'payments' }],
    });
    forbidden.clear();
    await group.pause(10_000);
    expect([consumer.assignment.length, consumer.health().blocked]).toEqual([2, []]);
  });
});

test.each([
  ['classic', 'heartbeat'],
  ['consumer', api],
] as const)(
  'H5: a lost heartbeat is retried within the session, although requestTimeoutMs is longer (%s)',
  async (groupProtocol, api) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await (await group.consume({ groupProtocol, requestTimeoutMs: 60_000, handle })).ready();
      await group.pause(5_000);
      const fault = group.cluster.faults.loseRequest({ api });
      await group.pause(120_000);
      expect([fault.timesTriggered, group.eventsOf('partitions-lost')]).toEqual([1, []]);
    });
  },
);
