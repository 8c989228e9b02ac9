import { deleteRecords, offsetCommit, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createProducer, type ProducerOptions, type TransactionalProducer } from '@sendonce/producer-core';
import { slowDown } from '@sendonce/test-services/slow-cluster';
import { describe, expect, test } from 'vitest';
import {
  type ConsumerMessage,
  type ReplayDeadLettersOptions,
  type ReturnedCounts,
  replayDeadLetters,
  retryThenDeadLetter,
} from '../../index.ts';
import { recordsIn } from '../../testkit/dead-letters.testkit.ts';
import { KillableProcess } from '../../testkit/killable-process.testkit.ts';
import { numbers, SimulatedGroup } from '../../testkit/simulated-group.testkit.ts';

const topic = 'payments.failed';
const logger = { info: () => {}, warn: () => {} };

const resolutionsTopic = `__sendonce-resolutions.${topic}`;
const offsetsRetentionMs = 600_000;

function createGroup(transactionVersion: 1 | 2 = 2): SimulatedGroup {
  const topics = { payments: { partitions: 3 }, [topic]: { partitions: 2 } };
  return new SimulatedGroup(3, { topics, offsetsRetentionMs, transactionVersion });
}

function createReplayProducer(
  group: SimulatedGroup,
  options: Partial<ProducerOptions> = {},
): Promise<TransactionalProducer> {
  const transport = group.cluster.transport();
  return createProducer({ transport, runtime: group.runtime, transactionalId: 'returner', logger, ...options });
}

/** One run with a producer of its own, as a script has it. */
async function runOnce(
  group: SimulatedGroup,
  options: Partial<ReplayDeadLettersOptions> = {},
  producerOptions: Partial<ProducerOptions> = {},
): Promise<ReturnedCounts> {
  await using producer = await createReplayProducer(group, producerOptions);
  const { runtime } = group;
  return await replayDeadLetters({
    transport: group.cluster.transport(),
    producer,
    topic,
    runtime,
    logger,
    ...options,
  });
}

/** As `retryThenDeadLetter` writes them. */
async function deadLetter(group: SimulatedGroup, values: readonly string[], partition = 0, more = {}): Promise<void> {
  const headers = { 'parked-topic': 'payments', 'parked-partition': String(partition + 1), ...more };
  await group.send(values, partition, { topic, headers });
}

const valuesOf = (messages: readonly ConsumerMessage[]): string[] => messages.map(({ value }) => String(value));

test('H3: dead-lettered messages are replayed to their origin unchanged, with a count of their replays', async () => {
  const group = createGroup();
  await group.play(async () => {
    await group.send(numbers(3), 2, { key: 'k', headers: { trace: 't' } });
    const producer = await group.producer();
    await group.consume({
      handle: () => Promise.reject(new Error('no such account')),
      onFailure: retryThenDeadLetter({ attempts: 1, producer, topic }),
    });
    await group.until(() => group.committed(2) === 3);
    expect(await runOnce(group)).toEqual({ returned: 3, left: 0, withoutOrigin: 0 });
    // They fail again.
    await group.until(() => group.eventsOf('message-parked').length === 6);
    expect(await runOnce(group)).toEqual({ returned: 3, left: 0, withoutOrigin: 0 });
    const all = await recordsIn(group);
    expect(valuesOf(all)).toEqual([...numbers(3), ...numbers(3), ...numbers(3)]);
    expect(all.every(({ key, partition }) => String(key) === 'k' && partition === 2)).toBe(true);
    const internal = ['sendonce-positions', 'sendonce-replay-for', 'sendonce-timestamp', 'sendonce-first-code'];
    const own = all.map(({ headers }) => headers.filter(([name]) => !internal.includes(name)));
    expect(own.map((headers) => headers.map(([name, value]) => `${name} ${value}`).join())).toEqual([
      ...Array(3).fill('trace t'),
      ...Array(3).fill('trace t,returned-times 1'),
      ...Array(3).fill('trace t,returned-times 2'),
    ]);
  });
});

test('messages that select rejects, or that have no origin, stay and are offered again', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, ['a', 'b'], 0, { 'parked-error-code': 'E_ACCOUNT' });
    await deadLetter(group, ['c', 'd']);
    await deadLetter(group, ['gone'], 0, { 'parked-topic': 'refunds' });
    await deadLetter(group, ['grown'], 0, { 'parked-partition': '7' });
    await group.send(['stranger'], 1, { topic });
    const select = ({ headers }: ConsumerMessage) => String(headers.get('parked-error-code')) !== 'E_ACCOUNT';
    expect(await runOnce(group, { select })).toEqual({ returned: 3, left: 2, withoutOrigin: 2 });
    expect(valuesOf(await recordsIn(group)).toSorted()).toEqual(['c', 'd', 'grown']);
    group.cluster.createTopic('refunds', {});
    expect(await runOnce(group)).toEqual({ returned: 3, left: 0, withoutOrigin: 1 });
    expect(valuesOf(await recordsIn(group)).filter((value) => value < 'c')).toEqual(['a', 'b']);
    expect(valuesOf(await recordsIn(group, 'refunds'))).toEqual(['gone']);
  });
});

test.each([
  ['plain records', {}],
  ['records of a retry topic', { 'delayed-topic': topic, 'delayed-partition': '0' }],
  ['dead letters that were copied back with their headers', { 'parked-topic': 'payments', 'parked-partition': '0' }],
])('nothing is written to a topic that is no dead-letter topic (%s)', async (_, headers) => {
  const group = createGroup();
  await group.play(async () => {
    await group.send(numbers(600), 0, { headers });
    await group.send(['kept'], 1);
    const select = ({ value }: ConsumerMessage) => String(value) !== 'kept';
    for (const _run of numbers(2))
      expect(await runOnce(group, { topic: 'payments', select })).toEqual({ returned: 0, left: 1, withoutOrigin: 600 });
    expect([0, 1].map((index) => group.cluster.partition('payments', index).logEndOffset)).toEqual([600, 1]);
  });
});

test('a dead letter behind many records without an origin is replayed, and those are offered again', async () => {
  const group = createGroup();
  await group.play(async () => {
    await group.send(numbers(600), 0, { topic });
    await deadLetter(group, ['a']);
    expect(await runOnce(group)).toEqual({ returned: 1, left: 0, withoutOrigin: 600 });
    expect(await runOnce(group)).toEqual({ returned: 0, left: 0, withoutOrigin: 600 });
    expect(valuesOf(await recordsIn(group))).toEqual(['a']);
  });
});

test('X1, H3: killed between any two requests, it loses nothing, and the next run returns nothing twice', async () => {
  const outcomes: string[] = [];
  while (outcomes.at(-1) !== 'lived') {
    const group = createGroup();
    const killable = new KillableProcess(outcomes.length + 1);
    const run = async (): Promise<'lived'> => {
      const producer = await createReplayProducer(group, {
        transport: killable.transport(group.cluster.transport()),
      });
      const transport = killable.transport(group.cluster.transport());
      await replayDeadLetters({ transport, producer, topic, runtime: group.runtime, logger });
      await producer.close();
      return 'lived';
    };
    await group.play(async () => {
      // Two transactions of one partition, and one of another. They take long enough for a consumer to commit by itself meanwhile.
      await deadLetter(group, numbers(502));
      await deadLetter(group, ['a', 'b'], 1);
      group.cluster.faults.delay({ api: 'endTxn', times: 10 }, { replyMs: 700 });
      outcomes.push(await Promise.race([run(), killable.death]));
      await runOnce(group);
      expect(valuesOf(await recordsIn(group)), `killed at request ${outcomes.length}`).toEqual([
        ...numbers(502),
        'a',
        'b',
      ]);
    });
  }
  expect(outcomes.length).toBeGreaterThan(20);
}, 120_000);

describe.each([1, 2] as const)('with transaction version %i', (version) => {
  test.each([
    { apis: undefined, slow: 'every response' },
    { apis: ['produce'], slow: 'every acknowledgement' },
  ] as const)('H3: each dead letter is replayed once while $slow takes 29 s', async ({ apis }) => {
    const group = createGroup(version);
    await group.play(async () => {
      await deadLetter(group, numbers(3));
      slowDown(group.cluster, 29_000, apis);
      expect(await runOnce(group)).toMatchObject({ returned: 3 });
      group.cluster.faults.clear();
      expect(await runOnce(group)).toMatchObject({ returned: 0 });
      expect(valuesOf(await recordsIn(group))).toEqual(numbers(3));
    }, 7_200_000);
  });
});

test('an aborted run ends at once, and the next one continues', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, numbers(600));
    const abort = new AbortController();
    const onProgress = (): void => abort.abort(new Error('enough'));
    await expect(runOnce(group, { onProgress, signal: abort.signal })).rejects.toThrow('enough');
    await expect(runOnce(group, { signal: abort.signal })).rejects.toThrow('enough');
    expect(valuesOf(await recordsIn(group))).toEqual(numbers(500));
    expect(await runOnce(group)).toMatchObject({ returned: 100 });
    expect(valuesOf(await recordsIn(group))).toEqual(numbers(600));
  });
});

test('a message that its topic rejects ends the run, and those before it are replayed', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, ['a', 'b', 'x'.repeat(5_000), 'c']);
    await expect(runOnce(group, {}, { maxRequestSize: 1_000 })).rejects.toMatchObject({
      code: 'NOT_RETURNED',
      message: expect.stringContaining('offset 2 of payments.failed-0'),
    });
    expect(valuesOf(await recordsIn(group))).toEqual(['a', 'b']);
    const select = ({ value }: ConsumerMessage) => value!.length < 1_000;
    expect(await runOnce(group, { select })).toEqual({ returned: 1, left: 1, withoutOrigin: 0 });
    expect(valuesOf(await recordsIn(group))).toEqual(['a', 'b', 'c']);
  });
});

test('an invalid setup is rejected at once', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, ['a']);
    await expect(runOnce(group, { topic: 'payment.failed' })).rejects.toMatchObject({ code: 'TOPIC_UNKNOWN' });
    const producer = (await group.producer()) as never;
    await expect(runOnce(group, { producer })).rejects.toThrow('transactionalId');
    const select = () => Promise.reject(new Error('cannot tell'));
    await expect(runOnce(group, { select })).rejects.toThrow('cannot tell');
    expect(await recordsIn(group)).toEqual([]);
  });
});

test('two runs at once return everything, and nothing twice', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, numbers(700));
    await deadLetter(group, numbers(700, 700), 1);
    const runs = ['one', 'other'].map((transactionalId) => runOnce(group, {}, { transactionalId } as never));
    const [one, other] = await Promise.all(runs);
    expect(one!.returned + other!.returned).toBe(1_400);
    expect(valuesOf(await recordsIn(group))).toEqual(numbers(1_400));
  });
});

test('a run whose transactional id another one takes ends with that', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, ['a']);
    const select = async (): Promise<boolean> => {
      await (await createReplayProducer(group)).close();
      return true;
    };
    await expect(runOnce(group, { select })).rejects.toMatchObject({
      code: 'PRODUCER_FENCED',
      message: expect.stringContaining('again unchanged'),
    });
    expect(await runOnce(group)).toMatchObject({ returned: 1 });
  });
});

test('H3: regular runs keep the offset of a partition without new dead letters from expiring', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, ['once'], 1);
    for (const value of numbers(5)) {
      await deadLetter(group, [value]);
      await runOnce(group);
      await group.pause(offsetsRetentionMs / 2);
    }
    expect(valuesOf(await recordsIn(group))).toEqual([...numbers(5), 'once']);
  });
});

test('H3: a run ends if the dead-letter topic is recreated, and the next one replays the new topic', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, numbers(5));
    const select = async (): Promise<boolean> => {
      group.cluster.deleteTopic(topic);
      group.cluster.createTopic(topic, { partitions: 2 });
      await group.pause(1);
      return true;
    };
    let recreating: Promise<boolean> | undefined;
    await runOnce(group, { select: () => (recreating ??= select()) });
    await deadLetter(group, ['new']);
    expect(await runOnce(group)).toMatchObject({ returned: 1 });
    expect(valuesOf(await recordsIn(group))).toContain('new');
  }, 300_000);
});

const only = (...values: string[]) => ({ select: ({ value }: ConsumerMessage) => values.includes(String(value)) });

async function expireOffsets(group: SimulatedGroup): Promise<void> {
  await group.pause(3 * offsetsRetentionMs);
  expect(group.cluster.committedOffset(`${topic}.return`, topic, 0)).toBeNull();
}

test('H3: a resolution takes two records, leaves the other dead letters alone, and outlasts the offsets', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, numbers(6));
    for (const value of ['4', '0', '2']) await runOnce(group, only(value));
    expect([(await recordsIn(group, topic)).length, (await recordsIn(group, resolutionsTopic)).length]).toEqual([6, 6]);
    // An earlier release starts there, and so repeats none.
    expect(group.cluster.committedOffset(`${topic}.return`, topic, 0)).toBe(5);
    await expireOffsets(group);
    group.cluster.partition(resolutionsTopic, 0).compact();
    await runOnce(group, { groupId: 'another' });
    await runOnce(group);
    expect(valuesOf(await recordsIn(group))).toEqual(['4', '0', '2', '1', '3', '5']);
  });
});

/** Moves the replay group as a release up to 0.12.0 did, if it could not use the resolutions topic. */
async function passWithoutRecord({ cluster }: SimulatedGroup, committedOffset: bigint): Promise<void> {
  const transport = cluster.transport();
  await transport.connect();
  const topics = [{ name: topic, partitions: [{ partitionIndex: 0, committedOffset }] }];
  const request = { groupId: `${topic}.return`, topics };
  for (const { brokerId } of (await transport.metadata([topic])).brokers)
    await transport.request(brokerId, offsetCommit, request, { timeoutMs: 60_000, connection: 'admin' });
  await transport.close();
}

test('H3: what runs without a record resolved stays resolved, before and after one with a record', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, numbers(6));
    await passWithoutRecord(group, 1n);
    await runOnce(group, only('2'));
    await passWithoutRecord(group, 5n);
    await runOnce(group, only());
    await expireOffsets(group);
    await runOnce(group);
    expect(valuesOf(await recordsIn(group))).toEqual(['2', '1', '5']);
  });
});

test('nothing is replayed until the resolutions topic may be written', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, ['a']);
    const match = { api: 'produce', topic: resolutionsTopic } as const;
    group.cluster.faults.injectError(protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, match);
    await expect(runOnce(group)).rejects.toThrow(/^This user may not use topic .* grant READ and WRITE/);
    expect(await recordsIn(group)).toEqual([]);
    expect(await runOnce(group)).toMatchObject({ returned: 1 });
  });
});

test('a resolutions topic that is deleted, or not compacted, is reported, and nothing is replayed twice', async () => {
  const group = createGroup();
  const logger = { info: () => {}, warn: (line: string) => void group.warnings.push(line) };
  await group.play(async () => {
    await deadLetter(group, numbers(3));
    group.cluster.createTopic(resolutionsTopic);
    await expect(runOnce(group)).rejects.toThrow('Set cleanup.policy=compact');
    await runOnce(group, { ...only('1'), logger, accept: ['twice'] });
    group.cluster.deleteTopic(resolutionsTopic);
    await runOnce(group, { logger });
    expect(valuesOf(await recordsIn(group))).toEqual(['1', '2']);
  });
  expect(group.warnings).toEqual([
    expect.stringContaining('Set cleanup.policy'),
    expect.stringContaining('was deleted'),
  ]);
});

test('a resolution is deleted once its dead letters are, and does not count in a recreated topic', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, numbers(3));
    for (const value of numbers(2)) await runOnce(group, only(value));
    const transport = group.cluster.transport();
    await transport.connect();
    const { leader } = (await transport.metadata([topic])).topics[0]!.partitions[0]!;
    const request = { topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset: 1n }] }], timeoutMs: 1_000 };
    await transport.request(leader, deleteRecords, request, { timeoutMs: 1_000, connection: 'admin' });
    await runOnce(group);
    const tombstones = (await recordsIn(group, resolutionsTopic)).filter(({ value }) => value === null);
    expect(tombstones.map(({ key }) => String(key))).toEqual([expect.stringContaining(' 0:0:')]);
    group.cluster.deleteTopic(topic);
    group.cluster.createTopic(topic);
    await deadLetter(group, numbers(4));
    expect(await runOnce(group)).toMatchObject({ returned: 4 });
  });
});

test('a foreign record in the resolutions topic stops replays until its key is deleted, as the error advises', async () => {
  const group = createGroup();
  await group.play(async () => {
    await deadLetter(group, ['a']);
    await runOnce(group);
    await deadLetter(group, ['b']);
    const producer = await group.producer();
    const write = (key: string, value: string | null) => producer.send({ topic: resolutionsTopic, key, value });
    await write('foreign', 'not JSON');
    await write('another', null);
    await expect(runOnce(group)).rejects.toMatchObject({ code: 'UNREADABLE', message: /Delete its key/ });
    await write('foreign', null);
    expect(await runOnce(group)).toEqual({ returned: 1, left: 0, withoutOrigin: 0 });
  });
});
