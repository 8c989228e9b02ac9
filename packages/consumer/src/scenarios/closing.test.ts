import { consumerGroupHeartbeat, joinGroup } from '@sendonce/kafka-protocol';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { describe, expect, test } from 'vitest';
import { type CloseOptions, type Consumer, retryThenDeadLetter, retryTopicsThenDeadLetter } from '../index.ts';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const handle = (): void => {};
const never = (): Promise<never> => new Promise(() => {});

/** In virtual time. */
async function durationOfClose(group: SimulatedGroup, consumer: Consumer, options?: CloseOptions): Promise<number> {
  const startMs = group.runtime.monotonicMs();
  await consumer.close(options);
  expect(consumer.health().state).toBe('closed');
  return Math.round(group.runtime.monotonicMs() - startMs);
}

describe.each(groupProtocols)('with the %s protocol', (groupProtocol) => {
  const api = groupProtocol === 'classic' ? 'leaveGroup' : 'consumerGroupHeartbeat';

  test('H5: close cuts short a revocation that is in progress, and reports the handlers once', async () => {
    const group = new SimulatedGroup(2);
    await group.play(async () => {
      await Promise.all([group.send(['x']), group.send(['x'], 1)]);
      const first = await group.consume({ groupProtocol, handle: never });
      await group.pause(5_000);
      await group.consume({ groupProtocol, handle });
      await group.until(() => first.assignment.length === 1);
      expect(await durationOfClose(group, first, { timeoutMs: 1_000 })).toBeLessThanOrEqual(1_000);
      await group.pause(60_000);
    });
    expect(
      group.warnings
        .join()
        .match(/payments-\d/g)
        ?.toSorted(),
    ).toEqual(['payments-0', 'payments-1']);
    expect(group.warnings[0]).toContain('Stopped waiting for running handlers');
  });

  const raiseDrain = 'raise drainTimeoutMs';
  const raiseClose = 'pass close() a higher timeoutMs';
  const adviceOf = ({ warnings }: SimulatedGroup) =>
    warnings.flatMap((each) => /^Stopped waiting .*, or (.+?)\. /.exec(each)?.[1] ?? []);

  test.each([
    [[{}], raiseDrain],
    [[{ timeoutMs: 5_000 }], raiseClose],
    [[{ timeoutMs: 60_000 }], raiseClose],
    [[{}, { timeoutMs: 5_000 }], raiseClose],
    [[{}, { timeoutMs: 60_000 }], raiseDrain],
  ])('H5: after close() with %j, the warning of a slow handler advises to %s', async (calls, advice) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await group.send(['x']);
      const consumer = await group.consume({ groupProtocol, handle: never });
      await group.pause(5_000);
      await Promise.all(calls.map((options) => consumer.close(options)));
    });
    expect(adviceOf(group)).toEqual([advice]);
  });

  test('H5: the warning advises drainTimeoutMs if a revocation reaches that limit during a longer close()', async () => {
    const group = new SimulatedGroup(2);
    await group.play(async () => {
      await Promise.all([group.send(['x']), group.send(['x'], 1)]);
      const first = await group.consume({ groupProtocol, handle: never });
      await group.pause(5_000);
      await group.consume({ groupProtocol, handle });
      await group.until(() => first.assignment.length === 1);
      await first.close({ timeoutMs: 60_000 });
    });
    expect(adviceOf(group)).toEqual([raiseDrain, raiseClose]);
  });

  test.each([
    [{ timeoutMs: 300 }, 300],
    [{ timeoutMs: 5_000 }, 5_000],
    [{ timeoutMs: 0 }, 2_000],
    [{ timeoutMs: Number.NaN }, 30_000],
    [{}, 30_000],
  ])('H5: close(%o) ends within %i ms, although handlers, brokers and the transport hang', async (options, limitMs) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await group.send(numbers(2));
      const transport = group.cluster.transport();
      const consumer = await group.consume({
        groupProtocol,
        transport: changedTransport(transport, { close: () => transport.close().then(never) }),
        commitIntervalMs: 60_000,
        handle: ({ offset }) => (offset === 0n ? group.pause(100) : never()),
      });
      await group.pause(5_000);
      for (const brokerId of [1, 2, 3]) group.cluster.broker(brokerId).pause();
      expect(await durationOfClose(group, consumer, options)).toBeLessThanOrEqual(limitMs);
    });
    expect(group.warnings).toContainEqual(expect.stringContaining('Cannot leave the group'));
  });

  test('H5: a handler that uses up the timeout leaves time to commit and to leave', async () => {
    const group = new SimulatedGroup(1, { latencyMs: 10 });
    await group.play(async () => {
      await group.send(numbers(2));
      const first = await group.consume({
        groupProtocol,
        commitIntervalMs: 60_000,
        handle: ({ offset }) => (offset === 0n ? group.pause(100) : never()),
      });
      await group.pause(5_000);
      await first.close({ timeoutMs: 1_000 });
      expect(group.committed()).toBe(1);
      const second = await group.consume({ groupProtocol, handle });
      await group.pause(5_000);
      expect(second.assignment).toHaveLength(1);
    });
  });

  test('H5: a member that closes after a failed join stays in its group until its handlers have finished', async () => {
    const group = new SimulatedGroup(2);
    await group.play(async () => {
      const transport = group.cluster.transport();
      const joinKey = (groupProtocol === 'classic' ? joinGroup : consumerGroupHeartbeat).key;
      let closing: Promise<number> | undefined;
      let isArmed = false;
      const first = await group.consume({
        groupProtocol,
        drainTimeoutMs: 120_000,
        handle: () => group.pause(70_000),
        transport: changedTransport(transport, {
          request: async (brokerId, request, body, options) => {
            const response = await transport.request(brokerId, request, body, options);
            // An ordinary heartbeat has no rebalance timeout.
            if (!isArmed || request.key !== joinKey || !('rebalanceTimeoutMs' in (body as object))) return response;
            isArmed = false;
            closing = durationOfClose(group, first);
            throw new Error('The response was lost.');
          },
        }),
      });
      await group.send(['x']);
      await group.pause(5_000);
      isArmed = true;
      await group.consume({ groupProtocol, handle });
      await group.until(() => closing !== undefined);
      expect(await closing).toBeLessThan(70_000);
      expect(group.committed()).toBe(1);
      expect(group.eventsOf('partitions-lost')).toEqual([]);
    });
  });

  test.each(['lost', 'lost twice', 'reset', 'refused while the coordinator loads'])(
    'H5: a request to leave that is %s is repeated, so the successor does not wait for the session to expire',
    async (fault) => {
      const group = new SimulatedGroup(1);
      await group.play(async () => {
        const first = await group.consume({ groupProtocol, handle });
        await group.pause(5_000);
        const { faults } = group.cluster;
        if (fault.startsWith('lost')) faults.loseRequest({ api, times: fault === 'lost' ? 1 : 2 });
        else if (fault === 'reset') faults.resetConnection({ api, times: 3 }, 'before');
        else faults.injectError(protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, { api, times: 2 });
        await first.close();
        const second = await group.consume({ groupProtocol, handle });
        await group.pause(5_000);
        expect([second.assignment.length, group.warnings]).toEqual([1, []]);
      });
    },
  );
});

test('H5: a second close with a shorter timeout shortens the first', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(['x']);
    const consumer = await group.consume({ handle: never });
    await group.pause(5_000);
    void consumer.close({ timeoutMs: Number.POSITIVE_INFINITY });
    await group.pause(100_000);
    expect(consumer.health().state).toBe('closing');
    expect(await durationOfClose(group, consumer, { timeoutMs: 1_000 })).toBeLessThanOrEqual(1_000);
  });
});

test.each([
  ['dead-letter', 1],
  ['dead-letter', 20],
  ['retry', 1],
])(
  'H3: shutdown does not wait for a missing %s topic, and loses nothing (concurrency %i)',
  async (kind, concurrency) => {
    const group = new SimulatedGroup(1, { topics: { payments: {} } });
    await group.play(async () => {
      await group.send(numbers(20));
      const producer = await group.producer();
      const options = { producer, topic: 'failed' };
      const consumer = await group.consume({
        concurrency,
        handle: ({ offset }) => (offset === 0n ? undefined : Promise.reject(new Error('no such account'))),
        onFailure:
          kind === 'retry'
            ? retryTopicsThenDeadLetter({ ...options, delays: [{ topic: 'later', afterMs: 1_000 }] })
            : retryThenDeadLetter({ ...options, attempts: 1 }),
      });
      await group.until(() => consumer.health().partitions[0]?.state === 'blocked');
      const startMs = group.runtime.monotonicMs();
      await consumer.close();
      await producer.close();
      expect(group.runtime.monotonicMs() - startMs).toBeLessThan(1_000);
      expect(group.committed()).toBe(1);
    });
  },
);

test('H3: close keeps its timeout while the dead-letter topic refuses a write, and loses nothing', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, failed: {} } });
  await group.play(async () => {
    await group.send(numbers(2));
    group.cluster.faults.injectError(protocolErrorCodes.NOT_ENOUGH_REPLICAS, { topic: 'failed', times: 10_000 });
    const consumer = await group.consume({
      handle: ({ offset }) => (offset === 0n ? undefined : Promise.reject(new Error('no such account'))),
      onFailure: retryThenDeadLetter({ producer: await group.producer(), topic: 'failed', attempts: 1 }),
    });
    await group.until(() => consumer.health().partitions[0]?.state === 'blocked');
    expect(await durationOfClose(group, consumer, { timeoutMs: 5_000 })).toBeLessThanOrEqual(5_000);
    expect(group.committed()).toBe(1);
    group.cluster.faults.clear();
  });
});

test.each([
  ['fails', () => Promise.reject(new Error('busy'))],
  ['hangs', never],
])('H2: with concurrency, no finished message is repeated when one %s at close', async (_, unfinished) => {
  const group = new SimulatedGroup(1);
  const handled: bigint[] = [];
  await group.play(async () => {
    await group.send(numbers(500));
    for (const failing of [7n, -1n]) {
      const consumer = await group.consume({
        concurrency: 3,
        handle: ({ offset }) => (offset === failing ? unfinished() : void handled.push(offset)),
      });
      await group.pause(5_000);
      await consumer.close();
    }
  });
  expect([new Set(handled).size, handled.length - 500]).toEqual([500, 0]);
});
