import { joinGroup, syncGroup } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { describe, expect, test } from 'vitest';
import { decodeAssignment, encodeAssignment } from '../group/member-messages.ts';
import { type Consumer, retryTopicsThenDeadLetter } from '../index.ts';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { KillableProcess } from '../testkit/killable-process.testkit.ts';
import { groupProtocols, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const topics = { payments: { partitions: 2 }, refunds: { partitions: 2 }, retries: {}, failed: {} };
const handle = (): void => {};
/** Long enough for a rebalance, and shorter than a session. */
const settleMs = 15_000;

const countOf = (topic: string, ...consumers: readonly Consumer[]): number =>
  consumers.flatMap(({ assignment }) => assignment).filter((each) => each.topic === topic).length;

/** Two static members; in a classic group the first one leads. */
async function startPods(group: SimulatedGroup, options: Parameters<SimulatedGroup['consume']>[0]) {
  const start = (pod: number, changes: typeof options = {}) =>
    group.consume({ groupInstanceId: `pod-${pod}`, handle, ...options, ...changes });
  const pods = [await start(0)];
  await pods[0]!.ready();
  pods.push(await start(1));
  await group.pause(settleMs);
  const redeploy = async (pod: number, changes: typeof options = {}): Promise<void> => {
    await pods[pod]!.close();
    pods[pod] = await start(pod, changes);
    await group.pause(settleMs);
  };
  return { pods, start, redeploy };
}

describe.each(groupProtocols.flatMap((groupProtocol) => [0, 1].map((pod) => ({ groupProtocol, pod }))))(
  'static member $pod of a $groupProtocol group',
  ({ groupProtocol, pod }) => {
    test('reads a topic that a redeploy adds, and shares it once the other member has it too', async () => {
      const group = new SimulatedGroup(2, { topics });
      await group.play(async () => {
        const { pods, redeploy } = await startPods(group, { groupProtocol });
        await redeploy(pod, { topics: ['payments', 'refunds'] });
        expect([countOf('payments', ...pods), countOf('refunds', ...pods)]).toEqual([2, 2]);
        await redeploy(1 - pod, { topics: ['payments', 'refunds'] });
        expect(pods.map(({ assignment }) => assignment.length)).toEqual([2, 2]);
      });
    });

    test('hands over a topic that a redeploy removes', async () => {
      const group = new SimulatedGroup(2, { topics });
      await group.play(async () => {
        const { pods, redeploy } = await startPods(group, { groupProtocol });
        await redeploy(pod, { topics: ['refunds'] });
        expect([countOf('payments', pods[1 - pod]!), countOf('refunds', pods[pod]!)]).toEqual([2, 2]);
        expect(group.warnings).toEqual([]);
      });
    });

    test('reads a new retry topic', async () => {
      const group = new SimulatedGroup(2, { topics });
      await group.play(async () => {
        const { pods, redeploy } = await startPods(group, { groupProtocol });
        const delays = [{ topic: 'retries', afterMs: 1_000 }];
        await redeploy(pod, {
          onFailure: retryTopicsThenDeadLetter({ producer: await group.producer(), delays, topic: 'failed' }),
        });
        expect(countOf('retries', ...pods)).toBe(1);
      });
    });

    test('gets partitions that were added while it was down', async () => {
      const group = new SimulatedGroup(2, { topics });
      await group.play(async () => {
        const { pods, start } = await startPods(group, { groupProtocol });
        await pods[pod]!.close();
        group.cluster.addPartitions('payments', 4);
        pods[pod] = await start(pod);
        await group.pause(60_000 + settleMs);
        expect(countOf('payments', ...pods)).toBe(4);
      });
    });
  },
);

describe.each([0, 1])('static member %i of a classic group', (pod) => {
  test('causes no rebalance with unchanged topics, even if it has no partition of one', async () => {
    const group = new SimulatedGroup(2, { topics });
    await group.play(async () => {
      const { redeploy } = await startPods(group, { topics: ['payments', 'retries'] });
      const before = group.eventsOf('partitions-assigned').at(-1)!.generation;
      await redeploy(pod, { topics: ['retries', 'payments'] });
      expect(group.eventsOf('partitions-assigned').at(-1)!.generation).toBe(before);
    });
  });

  test('reads an added topic although its first process died right after joining', async () => {
    const group = new SimulatedGroup(2, { topics });
    await group.play(async () => {
      const { pods, start } = await startPods(group, {});
      await pods[pod]!.close();
      const killable = new KillableProcess({ api: 'SyncGroup', when: 'after' });
      await start(pod, { topics: ['payments', 'refunds'], transport: killable.transport(group.cluster.transport()) });
      await killable.death;
      group.consumers.pop();
      const successor = await start(pod, { topics: ['payments', 'refunds'] });
      await successor.ready();
      expect(countOf('refunds', successor)).toBe(2);
    });
  });

  test('reads an added topic under a leader that writes no user data', async () => {
    const group = new SimulatedGroup(2, { topics });
    const withoutUserData = (): ProtocolTransport => {
      const transport = group.cluster.transport();
      const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
        const response = await transport.request(brokerId, api, body, options);
        if (api.key !== syncGroup.key) return response;
        const { assignment } = response.body as unknown as { assignment: Uint8Array };
        const stripped = encodeAssignment(decodeAssignment(assignment).partitions, null);
        return { ...response, body: { ...response.body, assignment: stripped } };
      };
      return changedTransport(transport, { request });
    };
    await group.play(async () => {
      const { pods, redeploy } = await startPods(group, {});
      await redeploy(pod, { topics: ['payments', 'refunds', 'missing'], transport: withoutUserData() });
      expect(countOf('refunds', ...pods)).toBe(2);
    });
  });
});

test('partitions that a static member was revoking when it stopped are assigned after its restart', async () => {
  const group = new SimulatedGroup(2, { topics });
  await group.play(async () => {
    for (const partition of [0, 1]) await group.send(['slow'], partition);
    const first = await group.consume({ groupInstanceId: 'pod-0', handle: () => group.pause(20_000) });
    await first.ready();
    const other = await group.consume({ groupInstanceId: 'pod-1', handle });
    await group.until(() => first.assignment.length === 1);
    await first.close({ timeoutMs: 0 });
    const successor = await group.consume({ groupInstanceId: 'pod-0', handle });
    await group.pause(2 * settleMs);
    expect(countOf('payments', successor, other)).toBe(2);
  });
});

test('a restarted static leader watches topics although a broker before 3.2 does not report it as the leader', async () => {
  const group = new SimulatedGroup(2, { topics });
  await group.play(async () => {
    const { pods, redeploy } = await startPods(group, {});
    const transport = group.cluster.transport();
    const request: ProtocolTransport['request'] = (brokerId, api, body, options) => {
      const limit = api.key === joinGroup.key ? { versions: { min: 5, max: 8 } } : {};
      return transport.request(brokerId, api, body, { ...options, ...limit });
    };
    await redeploy(0, { transport: changedTransport(transport, { request }), metadataMaxAgeMs: 1_000 });
    group.cluster.addPartitions('payments', 4);
    await group.pause(settleMs);
    expect(countOf('payments', ...pods)).toBe(4);
  });
});

describe.each(groupProtocols)('a topic that only the second member of a %s group reads', (groupProtocol) => {
  test.each([
    ['grows', 'refunds', 60_000],
    ['is created later', 'later', 5_000],
  ])('is assigned when it %s', async (_, topic, noticedAfterMs) => {
    const group = new SimulatedGroup(2, { topics });
    await group.play(async () => {
      const leader = await group.consume({ groupProtocol, handle });
      await leader.ready();
      const other = await group.consume({ groupProtocol, topics: [topic], handle });
      await group.pause(settleMs);
      if (topic === 'refunds') group.cluster.addPartitions(topic, 3);
      else group.cluster.createTopic(topic, { partitions: 3 });
      await group.pause(noticedAfterMs + settleMs);
      expect(countOf(topic, other)).toBe(3);
      expect(leader.health().blocked).toEqual([]);
    });
  });
});

test.each([2_000, 8_000])(
  'a static member that is fenced by its own JoinGroup, %i ms late, joins again, and still yields to a successor',
  async (afterCloseMs) => {
    const group = new SimulatedGroup(2, { topics });
    await group.play(async () => {
      // It arrives after the request has timed out and its retry has succeeded.
      group.cluster.faults.delay({ api: 'joinGroup' }, { afterCloseMs });
      const first = await group.consume({ groupInstanceId: 'pod-0', handle });
      await group.pause(30_000);
      expect(countOf('payments', first)).toBe(2);
      const successor = await group.consume({ groupInstanceId: 'pod-0', handle });
      await group.pause(30_000);
      expect([countOf('payments', first), countOf('payments', successor)]).toEqual([0, 2]);
    });
  },
);

test('a restarted static member joins again when the coordinator restarts before it has stored the new member ID', async () => {
  const group = new SimulatedGroup(2, { brokers: 1, topics });
  await group.play(async () => {
    const { pods, start } = await startPods(group, {});
    await pods[0]!.close();
    // A member that joins starts a rebalance, during which the replacement is only in the coordinator's memory.
    await group.consume({ groupProtocol: 'classic', handle });
    await group.pause(100);
    const lost = group.cluster.faults.loseRequest({ api: 'syncGroup', times: Number.POSITIVE_INFINITY });
    const successor = await start(0, { topics: ['refunds'] });
    await group.until(() => lost.timesTriggered === 3);
    lost.cancel();
    group.cluster.broker(1).kill();
    group.cluster.broker(1).restart();
    await group.pause(120_000);
    expect(countOf('refunds', successor)).toBe(2);
  });
});
