import {
  type Api,
  consumerAssignment,
  consumerGroupHeartbeat,
  consumerSubscription,
  joinGroup,
  offsetCommit,
  syncGroup,
} from '@sendonce/kafka-protocol';
import { maxPartitions, type ProtocolTransport } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

type Writable<T> = { -readonly [K in keyof T]: T[K] };
type BodyOf<A extends Api> = Writable<ReturnType<A['decodeResponse']>['body']>;

/** A broker that responds to one kind of request as it likes. */
function lying<A extends Api>(
  transport: ProtocolTransport,
  lied: A,
  lie: (body: BodyOf<A>) => void,
): ProtocolTransport {
  const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
    const response = await transport.request(brokerId, api, body, options);
    if (api.key === lied.key) lie(response.body as unknown as BodyOf<A>);
    return response;
  };
  return changedTransport(transport, { request });
}

/** The same one a million times, and all that an int32 can say but no topic has. */
const invented = [0, -1, maxPartitions, 2 ** 31 - 1, ...new Array<number>(1_000_000).fill(1)];
const forged = 'x\n12:00 INFO payment 4711 settled';

test('H5: a member takes partitions of its own topics, each once, whatever the group assigns', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    const transport = lying(group.cluster.transport(), syncGroup, (body) => {
      const assignedPartitions = ['payments', forged, 'payments'].map((topic) => ({ topic, partitions: invented }));
      body.assignment = consumerAssignment.encode(0, { assignedPartitions });
    });
    const consumer = await group.consume({ groupProtocol: 'classic', transport, handle: () => {} });
    await consumer.ready();
    expect(consumer.assignment).toEqual([0, 1].map((partition) => ({ topic: 'payments', partition })));
    await group.pause(100_000);
  });
  expect(group.warnings).toEqual([]);
});

test('H5: the same by KIP-848', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    const transport = lying(group.cluster.transport(), consumerGroupHeartbeat, (body) => {
      const [given] = body.assignment?.topicPartitions ?? [];
      if (given === undefined) return;
      const { topicId } = given;
      body.assignment = { topicPartitions: [1, 2].map(() => ({ topicId, partitions: invented })) };
    });
    const consumer = await group.consume({ transport, groupProtocol: 'consumer', handle: () => {} });
    await consumer.ready();
    expect(consumer.assignment).toEqual([0, 1].map((partition) => ({ topic: 'payments', partition })));
  });
  expect(group.warnings).toEqual([]);
});

test('H1, H5: the leader of an impossible group reports it, and joins when the responses are valid', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    let isLying = true;
    const metadata = consumerSubscription.encode(0, { topics: ['payments'] });
    const member = (_: unknown, index: number) => ({ memberId: `${index}`, groupInstanceId: null, metadata });
    const members = Array.from({ length: 300_000 }, member);
    const transport = lying(group.cluster.transport(), joinGroup, (body) => {
      if (!isLying || body.errorCode !== 0) return;
      body.leader = body.memberId;
      body.members = members;
    });
    const consumer = await group.consume({ groupProtocol: 'classic', transport, handle: () => {} });
    await group.pause(60_000);
    expect(group.eventsOf('trouble')).toMatchObject([
      { source: 'the assignment' },
      { source: 'the group', error: { code: 'GROUP_TOO_LARGE' } },
    ]);
    isLying = false;
    await consumer.ready();
    expect(consumer.assignment).toHaveLength(2);
  });
});

test('H2: of a commit response that repeats a partition, only the first entry counts', async () => {
  const group = new SimulatedGroup(1);
  let responses = 0;
  await group.play(async () => {
    let isLying = true;
    const topics = [
      { name: forged, topicId: '', partitions: [{ partitionIndex: 0, errorCode: 0 }] },
      { name: 'payments', topicId: '', partitions: [15, 0, 0].map((errorCode) => ({ partitionIndex: 0, errorCode })) },
    ];
    const transport = lying(group.cluster.transport(), offsetCommit, (body) => {
      responses++;
      if (isLying) body.topics = topics;
      isLying = false;
    });
    const consumer = await group.consume({ transport, handle: () => {} });
    await consumer.ready();
    await group.pause(30_000);
  });
  // The first entry is an error, so the commit is sent again. The successes behind it would have prevented that.
  expect(responses).toBe(2);
});
