import { findCoordinator } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { groupProtocols, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

/** The others notice after that time that a broker is frozen. */
const options = { sessionTimeoutMs: 2_000 };

async function coordinatorOf(group: SimulatedGroup): Promise<number> {
  const request = { key: 'ledger', coordinatorKeys: ['ledger'] };
  const limits = { timeoutMs: 1_000, connection: 'test' };
  const { body } = await group.cluster.transport().request(null, findCoordinator, request, limits);
  return body.coordinators[0]!.nodeId;
}

test.each(groupProtocols)(
  'H5: partitions that are being reassigned don’t wait for a frozen coordinator (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(2, options);
    await group.play(async () => {
      const first = await group.consume({ groupProtocol, handle: () => {} });
      await first.ready();
      const second = await group.consume({ groupProtocol, handle: () => {} });
      // The first has given its partition up, and rejoins so that the second can have it.
      await group.until(() => group.eventsOf('partitions-revoked').length === 1);
      const frozen = group.cluster.broker(await coordinatorOf(group));
      frozen.pause();
      const frozenAtMs = group.runtime.monotonicMs();
      await group.until(() => second.assignment.length === 1);
      expect(group.runtime.monotonicMs() - frozenAtMs).toBeLessThan(9_000);
      frozen.resume();
    });
  },
);

test('H1: a response from a former leader is not waited for', async () => {
  const group = new SimulatedGroup(1, options);
  const handled: string[] = [];
  await group.play(async () => {
    // Any broker may be requested about the cluster, and the frozen one doesn't respond.
    const transport = () => group.cluster.transport({ connectTimeoutMs: 100, requestTimeoutMs: 100 });
    const { runtime } = group;
    const consumer = await group.consume({
      transport: transport(),
      handle: ({ value }) => handled.push(String(value)),
    });
    await consumer.ready();
    const { leader } = group.cluster.partition('payments', 0);
    const frozen = group.cluster.broker(leader);
    frozen.pause();
    const frozenAtMs = group.runtime.monotonicMs();
    await group.until(() => group.cluster.partition('payments', 0).leader !== leader);
    const producer = await createProducer({ transport: transport(), runtime });
    await producer.send({ topic: 'payments', value: '12.50' });
    await group.until(() => handled.length === 1);
    expect(group.runtime.monotonicMs() - frozenAtMs).toBeLessThan(3_000);
    frozen.resume();
    await producer.close();
  });
});

test('H1: KIP-848 sends an assignment once, and no lost response leaves a partition unconsumed', async () => {
  for (let nth = 1; nth <= 12; nth++) {
    const group = new SimulatedGroup(4);
    await group.play(async () => {
      const join = () =>
        group.consume({
          groupProtocol: 'consumer',
          heartbeatIntervalMs: 200,
          metadataMaxAgeMs: 600_000,
          handle: () => {},
        });
      group.cluster.faults.loseReply({ api: 'consumerGroupHeartbeat', nth });
      const members = [await join(), await join()];
      await group.pause(30_000);
      expect(
        members.map(({ assignment }) => assignment.length),
        `response ${nth}`,
      ).toEqual([2, 2]);
    });
  }
});

test.each([1, 2, 3])('H1: %i lost FindCoordinator responses in a row cost at most 3 s each', async (times) => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    group.cluster.faults.loseReply({ api: 'findCoordinator', times });
    const consumer = await group.consume({ handle: () => {} });
    await consumer.ready();
    expect(group.runtime.monotonicMs()).toBeLessThan(3_000 * times);
  });
});
