import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { offsetCommit, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { partitionForKey } from '@sendonce/producer-core';
import { expect, test, vi } from 'vitest';
import type { ReplayRisk } from '../../../index.ts';
import { forbidNewTopics, recordsIn, returnFrom } from '../../../testkit/dead-letters.testkit.ts';
import { compacted, Ledger, only } from '../../../testkit/replayed-ledger.testkit.ts';
import { groupProtocols, numbers, SimulatedGroup } from '../../../testkit/simulated-group.testkit.ts';

const refusal = (text: string) => ({ code: 'CONFIG', fields: ['accept'], message: expect.stringContaining(text) });

test.for([
  [['a1!', 'a2', 'b1!', 'c1', 'c2!'], 1],
  [['a1!', 'a2!', 'a3'], 2],
  [['a1!', 'a2!', 'b1'], 0],
  [['a1!', 'a2', 'a3!'], 1],
] as const)('a replay after %j reports %i dead letters behind later events of their key', async ([values, late]) => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    await ledger.start();
    await ledger.publish(...values);
    await ledger.replay({ accept: late > 0 ? ['out-of-order'] : [] });
    expect([ledger.late, ledger.risks.length]).toEqual([late, Math.min(late, 1)]);
  });
});

test('events are compared by their first position, however often they are replayed', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    await ledger.start();
    await ledger.publish('a1!', 'a2!', 'b1!', 'b2!', 'c1!', 'c2');
    const lateAfter = async (...values: string[]): Promise<number> => {
      await ledger.replayAnyway({ select: only(...values) });
      await ledger.settle();
      return ledger.late;
    };
    ledger.failing.delete('a1!');
    // The replay of a1 follows a2 in the log, but is the earlier event.
    expect([await lateAfter('a1!'), await lateAfter('a2!')]).toEqual([0, 0]);
    // After failing again, b1 follows b2 in the dead-letter topic.
    expect([await lateAfter('b1!'), await lateAfter('b1!', 'b2!')]).toEqual([0, 1]);
    // No record follows the second failure of c1.
    expect([await lateAfter('c1!'), await lateAfter('c1!')]).toEqual([1, 1]);
  });
});

test('a later event that the group has yet to handle counts, and one without a key does not', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    const consumer = await ledger.start();
    ledger.failing.add('keyless');
    await ledger.send(['keyless', 'other']);
    await ledger.publish('a1!');
    consumer.pause([{ topic: 'payments', partition: 0 }]);
    await ledger.send(['a2'], 0, { key: 'a' });
    expect(await ledger.replayAnyway()).toMatchObject({ returned: 2 });
    expect(ledger.late).toBe(1);
  });
});

test.for(groupProtocols)(
  'a replay that its group may never read is refused, unlike one for a stopped group (%s protocol)',
  async (groupProtocol) => {
    const ledger = new Ledger();
    await ledger.play(async () => {
      const consumer = await ledger.start({ groupProtocol });
      await ledger.publish('a1!', 'b1!', 'c1!', 'd1!', 'e1!');
      await ledger.start({ groupProtocol, groupId: 'shop', topics: ['prices'] });
      await ledger.start({ groupProtocol, groupId: 'analytics', handle() {} });
      await ledger.until(() => ledger.cluster.committedOffset('analytics', 'payments', 0) === 5);
      await consumer.close();
      for (const [value, options, risk] of [
        ['a1!', {}, null],
        ['b1!', { to: 'ledger.retry-1' }, '"ledger" has no member and no offsets'],
        ['c1!', { forGroup: 'ledger-2' }, '"ledger-2" has no member and no offsets'],
        ['d1!', { forGroup: 'shop' }, 'No member of group "shop"'],
        ['e1!', { forGroup: 'analytics' }, null],
      ] as const) {
        const replay = (accept: ReplayRisk[]) => ledger.replay({ ...options, select: only(value), accept });
        if (risk !== null) await expect(replay([])).rejects.toMatchObject(refusal(risk));
        expect(await replay(risk === null ? [] : ['unread'])).toMatchObject({ returned: 1 });
        expect(ledger.risks).toEqual(risk === null ? [] : [expect.stringContaining(risk)]);
      }
    });
  },
);

test('a coordinator that is loading or has moved is not taken for a missing group', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    await ledger.start({ groupProtocol: 'classic' });
    await ledger.publish('a1!');
    for (const code of [protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, protocolErrorCodes.NOT_COORDINATOR])
      ledger.cluster.faults.injectError(code, { api: 'describeGroups', times: 2 });
    expect(await ledger.replay()).toMatchObject({ returned: 1 });
    expect(ledger.risks).toEqual([]);
  });
});

test.for(['tutorial', 'redpanda'] as const)(
  'a missing group is recognised with the profile %s too',
  async (profile) => {
    const group = new SimulatedGroup(1, { profile, topics: { payments: {}, dlq: {} } });
    const headers = { 'parked-topic': 'payments', 'parked-partition': '0', 'parked-group': 'gone' };
    await group.play(async () => {
      await group.send(['a'], 0, { topic: 'dlq', headers });
      await expect(returnFrom(group, 'dlq')).rejects.toThrow('"gone" has no member and no offsets');
    }, 60_000);
  },
);

test('a refusal for the last dead letter comes before the first is replayed', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    await ledger.start();
    const headers = { 'parked-topic': 'payments', 'parked-partition': '0', 'parked-group': 'ledger' };
    await ledger.send(numbers(600), 0, { topic: 'dlq', headers });
    await ledger.send(['lost'], 0, { topic: 'dlq', headers: { ...headers, 'parked-group': 'gone' } });
    await expect(ledger.replay()).rejects.toMatchObject(refusal("set accept: ['unread']"));
    expect(await recordsIn(ledger)).toEqual([]);
    const select = vi.fn(() => true);
    expect(await ledger.replay({ force: true, select })).toMatchObject({ returned: 601 });
    expect([select.mock.calls.length, ledger.risks]).toEqual([601, [expect.stringContaining('"gone" has no member')]]);
  });
});

test('a replay behind a later event names its dead letter, and needs a filter or that very risk', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    await ledger.start();
    await ledger.publish('b1!', 'a1!', 'a2');
    ledger.failing.clear();
    for (const accept of [[], ['compacted', 'unread']] as const)
      await expect(ledger.replay({ accept })).rejects.toMatchObject(refusal('Origins: payments:0:1. [out-of-order]'));
    await expect(ledger.replay({ accept: ['all' as never] })).rejects.toThrow('"out-of-order"');
    expect(await recordsIn(ledger)).toHaveLength(3);
    expect(await ledger.replay({ select: only('b1!') })).toMatchObject({ returned: 1 });
    expect(await ledger.replay({ accept: ['out-of-order'] })).toMatchObject({ returned: 1 });
  });
});

test('a later event is found in the partition to which its key has moved', async () => {
  const ledger = new Ledger({ partitions: 2 });
  const [moved, quiet] = [...'abcdefghij'].filter((key) => partitionForKey(key, 2) === 1);
  await ledger.play(async () => {
    await ledger.start();
    await ledger.send(['earlier'], 1, { key: quiet });
    await ledger.pause(1_000);
    await ledger.publish(`${moved}1!`, `${quiet}1!`);
    await ledger.send(['later'], 1, { key: moved });
    await expect(ledger.replay()).rejects.toMatchObject(refusal('Origins: payments:0:0. [out-of-order]'));
    expect(await ledger.replay({ select: only(`${quiet}1!`) })).toMatchObject({ returned: 1 });
  });
});

test('in a mirror, whose offsets differ, an event is not taken for a later one than itself', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    await ledger.start();
    for (const value of ['a0', 'a1', 'b1', 'b2']) await ledger.send([value], 0, { key: value[0], timestamp: 1_000 });
    const headers = {
      'parked-topic': 'payments',
      'parked-partition': '0',
      'parked-offset': '70',
      'parked-group': 'ledger',
    };
    const moved = { ...headers, 'parked-timestamp': '1000', 'sendonce-positions': 'payments:0:70:another' };
    for (const value of ['a1', 'b1']) await ledger.send([value], 0, { topic: 'dlq', key: value[0], headers: moved });
    expect(await ledger.replay({ select: only('a1') })).toMatchObject({ returned: 1 });
    await expect(ledger.replay()).rejects.toMatchObject(refusal('[out-of-order]'));
  });
});

/** Commits as a consumer with another library does. */
async function commitWithoutMetadata({ cluster }: Ledger, groupId: string): Promise<void> {
  const transport = cluster.transport();
  await transport.connect();
  const topics = [{ name: 'payments', partitions: [{ partitionIndex: 0, committedOffset: 1n }] }];
  for (const { brokerId } of (await transport.metadata(['payments'])).brokers)
    await transport.request(brokerId, offsetCommit, { groupId, topics }, { timeoutMs: 60_000, connection: 'admin' });
  await transport.close();
}

test("a replay that another library's group would get again needs a retry topic, or consent", async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    await ledger.start({ topics: ['payments', 'ledger.retry-1'] });
    await ledger.start({ groupId: 'mail', handle() {} });
    await ledger.publish('a1!', 'b1!', 'c1!');
    await ledger.until(() => ledger.cluster.committedOffset('mail', 'payments', 0) === 3);
    ledger.failing.clear();
    expect(await ledger.replay({ select: only('a1!') })).toMatchObject({ returned: 1 });
    await commitWithoutMetadata(ledger, 'java');
    await expect(ledger.replay({ force: true })).rejects.toMatchObject(
      refusal('a second time: java. Replay to a retry'),
    );
    expect(await ledger.replay({ select: only('b1!'), to: 'ledger.retry-1' })).toMatchObject({ returned: 1 });
    expect(await ledger.replay({ accept: ['other-groups'] })).toMatchObject({ returned: 1 });
  });
});

test('a dead letter without a group is refused if several groups would get it, or if they cannot be listed', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    for (const groupId of ['ledger', 'mail']) await ledger.start({ groupId });
    await ledger.publish('a1');
    await ledger.until(() => ledger.cluster.committedOffset('mail', 'payments', 0) === 1);
    await ledger.send(['a'], 0, { topic: 'dlq', headers: { 'parked-topic': 'payments', 'parked-partition': '0' } });
    await expect(ledger.replay()).rejects.toMatchObject(refusal('would get the events: ledger, mail.'));
    const { faults } = ledger.cluster;
    faults.injectError(protocolErrorCodes.UNKNOWN_SERVER_ERROR, { api: 'listGroups', times: 100 });
    await expect(ledger.replay({ forGroup: 'ledger' })).rejects.toMatchObject(refusal('unknown which other groups'));
    faults.clear();
    faults.injectError(protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, { api: 'listGroups', times: 2 });
    expect(await ledger.replay({ forGroup: 'ledger' })).toMatchObject({ returned: 1 });
  });
});

test("a replay for a renamed group does not take another group's dead letters", async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    const [former] = [await ledger.start(), await ledger.start({ groupId: 'mail' })];
    await ledger.publish('a1!');
    await ledger.until(() => ledger.cluster.records('dlq').length === 2);
    await former.close();
    await ledger.start({ groupId: 'ledger-2', handle() {} });
    const replay = (...groups: string[]) =>
      ledger.replay({
        forGroup: 'ledger-2',
        select: ({ headers }) => groups.includes(String(headers.get('parked-group'))),
      });
    for (const groups of [['mail'], ['mail', 'ledger']])
      await expect(replay(...groups)).rejects.toMatchObject(refusal('add --accept wrong-group,'));
    expect(await replay('ledger')).toMatchObject({ returned: 1 });
  });
});

test('a dead letter that has outlived its call records is replayed only if that is accepted', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    await ledger.start();
    const headers = { 'parked-topic': 'payments', 'parked-partition': '0', 'parked-group': 'ledger' };
    const daysAgo = (days: number) => ledger.runtime.wallClockMs() - days * 86_400_000;
    await ledger.send(['old'], 0, { topic: 'dlq', headers, timestamp: daysAgo(8) });
    await ledger.send(['recent'], 0, { topic: 'dlq', headers, timestamp: daysAgo(6) });
    await expect(ledger.replay()).rejects.toMatchObject(refusal('1 dead letter failed over a week ago'));
    expect(await ledger.replay({ select: only('recent') })).toMatchObject({ returned: 1 });
    expect(await ledger.replay({ accept: ['expired'] })).toMatchObject({ returned: 1 });
  });
});

test('a dead letter that has outlived a short dedup.retentionMs is replayed only if that is accepted', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    const store = memoryStore();
    await ledger.start({
      dedup: createDeduplicator({ store, namespace: 'ledger', key: 'record-key', retentionMs: 60_000 }),
    });
    await ledger.publish('a1!');
    await ledger.pause(61_000);
    await ledger.publish('b1!');
    ledger.failing.clear();
    await expect(ledger.replay()).rejects.toMatchObject(
      refusal('1 dead letter failed longer ago than dedup.retentionMs'),
    );
    expect(await ledger.replay({ select: only('b1!') })).toMatchObject({ returned: 1 });
    expect(await ledger.replay({ accept: ['expired'] })).toMatchObject({ returned: 1 });
  });
});

test('a stored dead letter names its retention, which its replay does not carry', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    await ledger.start();
    const headers = {
      ...{ 'parked-topic': 'payments', 'parked-partition': '0', 'parked-group': 'ledger' },
      'sendonce-positions': 'payments:0:7:,keys=3600000,to=dlq',
    };
    await ledger.send(['old'], 0, { topic: 'dlq', headers, timestamp: ledger.runtime.wallClockMs() - 3_700_000 });
    await expect(ledger.replay()).rejects.toMatchObject(refusal('--accept expired'));
    expect(await ledger.replay({ accept: ['expired'] })).toMatchObject({ returned: 1 });
    const [replay] = await recordsIn(ledger);
    expect(String(replay!.headers.get('sendonce-positions'))).toMatch(/^payments:0:7:;\w+$/);
  });
});

test('a replay with no room for the name of its group does not reach the other groups unasked', async () => {
  const ledger = new Ledger({ maxMessageBytes: 2_000 });
  await ledger.play(async () => {
    await ledger.start();
    await ledger.start({ groupId: 'mail', handle() {} });
    await ledger.publish(`${'a'.repeat(1_825)}!`);
    await ledger.until(() => ledger.cluster.committedOffset('mail', 'payments', 0) === 1);
    await expect(ledger.replay()).rejects.toThrow('accept the risk other-groups');
    expect(await ledger.replay({ accept: ['other-groups'] })).toMatchObject({ returned: 1 });
    expect(ledger.risks).toContainEqual(expect.stringContaining('every group receives it'));
  });
});

test('a replay to a compacted topic is refused, unless it leaves the last record of each key as it is', async () => {
  const ledger = new Ledger(compacted);
  await ledger.play(async () => {
    await ledger.start({ topics: ['payments', 'ledger.retry-1', 'prices'] });
    await ledger.publish('a1!', 'a2', 'b1!', 'b2!', 'c1!');
    await ledger.send([null as never], 0, { key: 'c' });
    await ledger.publish('d1');
    // Neither c1 nor its tombstone remains, and a replay would bring the key back.
    for (const _pass of numbers(3)) {
      ledger.cluster.partition('payments', 0).compact();
      await ledger.pause(1_000);
    }
    expect((await recordsIn(ledger)).map(({ value }) => String(value))).toEqual(['a2', 'b2!', 'd1']);
    ledger.failing.clear();
    for (const value of ['a1!', 'b1!', 'c1!'])
      await expect(ledger.replay({ select: only(value) })).rejects.toMatchObject(refusal('"payments" is compacted'));
    await expect(ledger.replay({ to: 'prices' })).rejects.toMatchObject(refusal('"prices" is compacted'));
    expect(await ledger.replay({ select: only('b1!', 'b2!') })).toMatchObject({ returned: 2 });
    const accept = ['out-of-order'] as const;
    expect(await ledger.replay({ select: only('a1!'), to: 'ledger.retry-1', accept })).toMatchObject({ returned: 1 });
    expect(await ledger.replay({ force: true })).toMatchObject({ returned: 1 });
  });
});

const failing = (ledger: Ledger, api: 'fetch' | 'listOffsets', code: keyof typeof protocolErrorCodes): unknown =>
  ledger.cluster.faults.injectError(protocolErrorCodes[code], { api, topic: 'payments', times: 100_000 });

test.for<[string, (ledger: Ledger) => unknown]>([
  ['this user may not read it', (ledger) => failing(ledger, 'fetch', 'TOPIC_AUTHORIZATION_FAILED')],
  ['its records stay unreadable', (ledger) => failing(ledger, 'fetch', 'CORRUPT_MESSAGE')],
  ['a partition stays without a leader', (ledger) => failing(ledger, 'listOffsets', 'LEADER_NOT_AVAILABLE')],
  ['retention has removed the event', (ledger) => ledger.cluster.partition('payments', 0).deleteRecordsBefore(1)],
])('a replay to a compacted topic is refused as unknown if %s', async ([, change]) => {
  const ledger = new Ledger({ configs: { 'cleanup.policy': 'compact,delete' } });
  await ledger.play(async () => {
    const consumer = await ledger.start();
    await ledger.publish('a1!');
    await consumer.close();
    change(ledger);
    await expect(ledger.replay()).rejects.toMatchObject(refusal('"payments" is compacted, and it is unknown whether'));
    expect(await ledger.replay({ accept: ['out-of-order', 'compacted'] })).toMatchObject({ returned: 1 });
  });
});

test('a replay to a compacted retry topic of the group is refused, but its settings need not be readable', async () => {
  const ledger = new Ledger();
  const to = 'ledger.retry-2';
  ledger.cluster.createTopic(to, compacted);
  await ledger.play(async () => {
    await ledger.start({ topics: ['payments', to] });
    await ledger.publish('a1!');
    await expect(ledger.replay({ to })).rejects.toMatchObject(refusal(`"${to}" is compacted`));
    ledger.cluster.faults.injectError(protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, {
      api: 'describeConfigs',
      times: 9,
    });
    expect(await ledger.replay({ to })).toMatchObject({ returned: 1 });
  });
});

test('a group that cannot be described may not read its replay', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    await ledger.start();
    await ledger.publish('a1!');
    ledger.cluster.faults.injectError(protocolErrorCodes.UNKNOWN_SERVER_ERROR, { api: 'describeGroups', times: 100 });
    await expect(ledger.replay()).rejects.toMatchObject(refusal('[unread]'));
    expect(await ledger.replay({ accept: ['unread'] })).toMatchObject({ returned: 1 });
    expect(ledger.risks).toEqual([expect.stringMatching(/unknown whether group "ledger" reads.*UNKNOWN_SERVER_ERROR/)]);
  });
});

test('a check that has many records to read says so', async () => {
  const ledger = new Ledger();
  const info = vi.fn();
  const headers = { 'parked-topic': 'payments', 'parked-partition': '0', 'parked-offset': '0' };
  await ledger.play(async () => {
    await ledger.send(numbers(10_001));
    await ledger.send(['0'], 0, { topic: 'dlq', key: 'a', headers });
    await ledger.replay({ logger: { info, warn: () => {} } });
  });
  expect(String(info.mock.calls)).toContain('Reading 10001 records of payments-0');
});

test('a check that lacks a right is reported as unknown', async () => {
  const ledger = new Ledger();
  const { TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED } = protocolErrorCodes;
  await ledger.play(async () => {
    const consumer = await ledger.start();
    await ledger.publish('a1!');
    await consumer.close();
    const { faults } = ledger.cluster;
    faults.injectError(TOPIC_AUTHORIZATION_FAILED, { api: 'fetch', topic: 'payments', times: 1_000 });
    faults.injectError(TOPIC_AUTHORIZATION_FAILED, { api: 'describeConfigs', times: 1_000 });
    faults.injectError(GROUP_AUTHORIZATION_FAILED, { api: 'describeGroups', times: 1_000 });
    await expect(ledger.replay()).rejects.toMatchObject(refusal('--accept unread,out-of-order,compacted,'));
    expect(await ledger.replayAnyway()).toMatchObject({ returned: 1 });
    expect(ledger.risks.map((risk) => /needs (\w+)/.exec(risk)?.[1])).toEqual(['DESCRIBE', 'READ', 'DESCRIBE_CONFIGS']);
  });
});

test('a missing right to the replay group ends the run, instead of being retried', async () => {
  const ledger = new Ledger();
  await ledger.play(async () => {
    await ledger.send(['a'], 0, { topic: 'dlq', headers: { 'parked-topic': 'payments', 'parked-partition': '0' } });
    const { GROUP_AUTHORIZATION_FAILED } = protocolErrorCodes;
    ledger.cluster.faults.injectError(GROUP_AUTHORIZATION_FAILED, { api: 'offsetFetch', times: 1_000 });
    await expect(ledger.replay()).rejects.toThrow('DESCRIBE on group "dlq.return"');
  }, 5_000);
});

test('without the resolutions topic nothing is replayed, until somebody creates it', async () => {
  const ledger = new Ledger();
  forbidNewTopics(ledger);
  await ledger.play(async () => {
    await ledger.start();
    await ledger.publish('a1!');
    await expect(ledger.replayAnyway()).rejects.toThrow(/"__sendonce-resolutions.dlq".*cleanup.policy=compact/);
    expect([(await recordsIn(ledger)).length, (await recordsIn(ledger, 'dlq')).length]).toEqual([1, 1]);
    ledger.cluster.createTopic('__sendonce-resolutions.dlq', compacted);
    expect(await ledger.replay()).toMatchObject({ returned: 1 });
  });
});
