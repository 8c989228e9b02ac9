import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { type Consumer, type ConsumerMessage, NotYetError, retryTopicsThenDeadLetter } from '../index.ts';
import { offsetsOfGroup } from '../operations/topics/topic-groups.ts';
import { blockageIn, pauseMarkIn } from '../partition/commit-metadata.ts';
import { skipGroupOf } from '../partition/skips.ts';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { groupProtocols, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import { pauseIn, skipIn } from '../testkit/skip.testkit.ts';

const offsetsRetentionMs = 60_000;
/** One poll of the requests, and the commit after it. */
const noticeMs = 7_000;

const statesOf = (...consumers: Consumer[]) =>
  consumers.flatMap((each) => each.health().partitions.map(({ state }) => state));

function recorder() {
  const handled: string[] = [];
  return { handled, handle: ({ value }: ConsumerMessage): void => void handled.push(String(value)) };
}

async function commitsOf(group: SimulatedGroup, groupId = 'ledger') {
  const transport = group.cluster.transport();
  await transport.connect();
  const commits = await offsetsOfGroup({ transport, runtime: group.runtime }, groupId);
  await transport.close();
  return [...commits.values()];
}

const markedIn = async (group: SimulatedGroup) =>
  (await commitsOf(group)).map(({ metadata, offset }) => pauseMarkIn(metadata, offset) !== null);

/** A transport on which each OffsetFetch for the group of skips gets the error that `refusal` names at that time. */
function refusing(group: SimulatedGroup, refusal: { name: keyof typeof protocolErrorCodes; count: number }) {
  const plain = group.cluster.transport();
  return changedTransport(plain, {
    async request(brokerId, api, body, options) {
      const response = await plain.request(brokerId, api, body, options);
      if (api.name !== 'OffsetFetch' || options?.connection !== 'skips' || refusal.name === 'NONE') return response;
      refusal.count++;
      const refused = { errorCode: protocolErrorCodes[refusal.name], topics: [] };
      return { ...response, body: { ...response.body, ...refused, groups: [refused] } };
    },
  });
}

test.each(groupProtocols)(
  'a pause outlasts its request, a restart and a new partition, until the operator resumes (%s protocol)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(2, { offsetsRetentionMs });
    const { handled, handle } = recorder();
    await group.play(async () => {
      const start = () => group.consume({ groupProtocol, handle });
      const first = [await start(), await start()];
      await group.pause(20_000);
      await pauseIn(group, true);
      await group.pause(noticeMs);
      expect(await markedIn(group)).toEqual([true, true]);
      await Promise.all([group.send(['a'], 0), group.send(['b'], 1)]);
      first[0]!.resume();
      await group.pause(15 * offsetsRetentionMs);
      expect(await commitsOf(group, skipGroupOf('ledger'))).toEqual([]);
      expect(first[0]!.health()).toMatchObject({
        canHandle: true,
        blocked: [],
        standstill: { cause: 'paused', reason: expect.stringContaining('sendonce resume') },
        partitions: [{ state: 'paused', lag: 1, pausedSince: expect.any(String) }],
      });

      await Promise.all(first.map((each) => each.close()));
      const restarted = await start();
      await restarted.ready();
      group.cluster.addPartitions('payments', 3);
      await group.until(() => restarted.assignment.length === 3);
      await group.send(['c'], 2);
      await group.pause(30_000);
      expect([handled, statesOf(restarted)]).toEqual([[], ['paused', 'paused', 'paused']]);

      await pauseIn(group, false);
      await group.pause(noticeMs);
      expect([handled.sort(), await markedIn(group)]).toEqual([
        ['a', 'b', 'c'],
        [false, false, false],
      ]);
    });
    expect(group.warnings).toEqual([]);
  },
);

test('with Kafka transactions, a pause is confirmed and outlasts its request', async () => {
  const group = new SimulatedGroup(1, { offsetsRetentionMs });
  const { handled, handle } = recorder();
  await group.play(async () => {
    const { cluster, runtime } = group;
    await using transactions = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'a' });
    const first = await group.consume({ transactions, handle });
    await group.send(['before']);
    await group.until(() => group.committed() === 1);
    await pauseIn(group, true);
    await group.pause(15 * offsetsRetentionMs);
    await first.close();
    await group.send(['during']);
    const second = await group.consume({ transactions, handle });
    await group.pause(20_000);
    expect([handled, await markedIn(group)]).toEqual([['before'], [true]]);
    await pauseIn(group, false);
    await group.pause(noticeMs);
    expect([handled, await markedIn(group)]).toEqual([['before', 'during'], [false]]);
    await second.close();
  });
});

test.each([
  ['starts', false],
  ['seeks before it has started', true],
])('a consumer that %s handles nothing while Kafka cannot say whether it is paused', async (_, seeks) => {
  const group = new SimulatedGroup(1);
  const { handled, handle } = recorder();
  await group.play(async () => {
    await group.send(['a']);
    await pauseIn(group, true);
    const refusal = { name: 'COORDINATOR_LOAD_IN_PROGRESS' as keyof typeof protocolErrorCodes, count: 0 };
    const consumer = await group.consume({ transport: refusing(group, refusal), handle });
    await group.until(() => consumer.assignment.length > 0);
    if (seeks) await consumer.seek({ topic: 'payments', partition: 0, to: 0n });
    await group.pause(60_000);
    expect(consumer.health()).toMatchObject({ canHandle: false, reason: expect.stringContaining('has paused') });
    refusal.name = 'NONE';
    await group.pause(20_000);
    expect([handled, statesOf(consumer), consumer.health().blocked]).toEqual([[], ['paused'], []]);
    await pauseIn(group, false);
    await group.pause(noticeMs);
    expect(handled).toEqual(['a']);
  });
});

test.each(['GROUP_AUTHORIZATION_FAILED', 'INVALID_GROUP_ID', 'GROUP_ID_NOT_FOUND', 'POLICY_VIOLATION'] as const)(
  'a consumer whose cluster refuses the group of skips with %s works, and asks once a minute',
  async (name) => {
    const group = new SimulatedGroup(1);
    const { handled, handle } = recorder();
    const refusal = { name, count: 0 };
    await group.play(async () => {
      await group.send(['a']);
      await (await group.consume({ transport: refusing(group, refusal), handle })).ready();
      await group.pause(100);
      expect(handled).toEqual(['a']);
      await group.pause(100_000);
    });
    expect([refusal.count, group.warnings]).toEqual([2, []]);
  },
);

test('a consumer works if Kafka refuses even to name the coordinator of the group of skips', async () => {
  const group = new SimulatedGroup(1);
  const { handled, handle } = recorder();
  let refusals = 0;
  await group.play(async () => {
    const plain = group.cluster.transport();
    const transport = changedTransport(plain, {
      async request(brokerId, api, body, options) {
        const response = await plain.request(brokerId, api, body, options);
        if (api.name !== 'FindCoordinator' || !JSON.stringify(body).includes(skipGroupOf('ledger'))) return response;
        refusals++;
        const refused = { key: skipGroupOf('ledger'), errorCode: protocolErrorCodes.GROUP_AUTHORIZATION_FAILED };
        return { ...response, body: { ...response.body, ...refused, coordinators: [refused] } };
      },
    });
    await group.send(['a']);
    await (await group.consume({ transport, handle })).ready();
    await group.pause(100);
  });
  expect([handled, refusals, group.warnings]).toEqual([['a'], 1, []]);
});

test('a consumer that may not read the requests obeys the pause of the partition’s last owner', async () => {
  const group = new SimulatedGroup(1);
  const { handled, handle } = recorder();
  await group.play(async () => {
    await group.send(['a']);
    await pauseIn(group, true);
    const first = await group.consume({ handle });
    await first.ready();
    await first.close();
    const transport = refusing(group, { name: 'GROUP_AUTHORIZATION_FAILED', count: 0 });
    const second = await group.consume({ transport, handle });
    await group.pause(100_000);
    expect([handled, statesOf(second)]).toEqual([[], ['paused']]);
  });
});

test('an outage of the group of skips does not hold up a running consumer, even after a rebalance', async () => {
  const group = new SimulatedGroup(2);
  const { handled, handle } = recorder();
  await group.play(async () => {
    const refusal = { name: 'NONE' as keyof typeof protocolErrorCodes, count: 0 };
    await group.consume({ transport: refusing(group, refusal), handle });
    const other = await group.consume({ handle });
    await group.pause(20_000);
    refusal.name = 'COORDINATOR_NOT_AVAILABLE';
    await other.close();
    await Promise.all([group.send(['a'], 0), group.send(['b'], 1)]);
    await group.pause(20_000);
  });
  expect([handled.sort(), group.warnings]).toEqual([['a', 'b'], []]);
});

test.each([
  [false, ['refunds']],
  [true, []],
])(
  'a paused topic’s retries wait, and other topics go on unless the whole group is paused (%s)',
  async (isForGroup, during) => {
    const topics = { payments: {}, refunds: {}, later: {}, failed: {} };
    const group = new SimulatedGroup(1, { topics });
    const runs: string[] = [];
    await group.play(async () => {
      const delays = [{ topic: 'later', afterMs: 20_000 }];
      await group.consume({
        topics: ['payments', 'refunds'],
        onFailure: retryTopicsThenDeadLetter({ producer: await group.producer(), topic: 'failed', delays }),
        handle({ value }) {
          if (runs.push(String(value)) === 1) throw new Error('The bank is down.');
        },
      });
      await group.send(['payment']);
      await group.until(() => group.committed() === 1);
      await pauseIn(group, true, isForGroup);
      await group.pause(noticeMs);
      await group.send(['refunds'], 0, { topic: 'refunds' });
      await group.pause(60_000);
      expect(runs).toEqual(['payment', ...during]);
      await pauseIn(group, false, isForGroup);
      await group.pause(noticeMs);
      expect(runs.sort()).toEqual(['payment', 'payment', 'refunds']);
    });
  },
);

const failures = { fails: () => new Error('No rate.'), waits: () => new NotYetError('Closed.', { delayMs: 60_000 }) };

test.each([
  ['fails', {}],
  ['waits', {}],
  ['fails', { concurrency: 4 }],
  ['waits', { concurrency: 4 }],
  ['fails', { holdKeys: true }],
  ['waits', { holdKeys: true }],
] as const)('an event that %s can be skipped during a pause, with %o', async (how, options) => {
  const group = new SimulatedGroup(1);
  const runs: ConsumerMessage[] = [];
  await group.play(async () => {
    await group.send(['bad', 'good'], 0, { key: 'ann' });
    const consumer = await group.consume({
      ...options,
      handle(message) {
        runs.push(message);
        if (String(message.value) === 'bad') throw failures[how]();
      },
    });
    await group.pause(20_000);
    const request = await pauseIn(group, true);
    await group.pause(noticeMs);
    const before = runs.length;
    await group.pause(120_000);
    expect(consumer.health()).toMatchObject({ canHandle: true, partitions: [{ state: 'paused' }] });
    await skipIn(group, runs[0]!, request);
    await group.pause(2 * noticeMs);
    expect([runs.length, group.committed()]).toEqual([before, 1]);
    await pauseIn(group, false);
    await group.pause(noticeMs);
    expect(runs.slice(before).map(({ value }) => String(value))).toEqual(['good']);
  });
});

test('a paused partition still reports its failing event after restarts, so that it can be skipped', async () => {
  const group = new SimulatedGroup(1);
  const runs: ConsumerMessage[] = [];
  const handle = (message: ConsumerMessage): void => {
    runs.push(message);
    throw Object.assign(new Error('No rate.'), { code: 'NO_RATE' });
  };
  await group.play(async () => {
    await group.send(['bad']);
    let consumer = await group.consume({ handle });
    await group.pause(10_000);
    const request = await pauseIn(group, true);
    for (const _ of [1, 2]) {
      await group.pause(noticeMs);
      await consumer.close();
      consumer = await group.consume({ handle });
    }
    await group.pause(30_000);
    expect(blockageIn((await commitsOf(group))[0]!.metadata!)).toMatchObject({ code: 'NO_RATE', offset: 0 });
    const before = runs.length;
    await skipIn(group, runs[0]!, request);
    await group.pause(noticeMs);
    await pauseIn(group, false, false, runs[0]);
    await group.pause(noticeMs);
    expect([runs.length - before, group.committed()]).toEqual([1, 1]);
  });
});
