import { createDeduplicator, type DeduplicatorOptions, type LeaseStore, memoryStore } from '@sendonce/consumer-dedup';
import { expect, test } from 'vitest';
import { type ConsumerMessage, retryThenDeadLetter, retryTopicsThenDeadLetter } from '../index.ts';
import { returnFrom } from '../testkit/dead-letters.testkit.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const names = ['payments', 'refunds', 'retry-1', 'retry-2', 'failed', 'failed.retry', 'lost'];
const byHeader = { header: 'parked-topic' };

/** Consumers that share a deduplicator. `seen` has the topic and the stored key of each claim. */
function setUp(options: Partial<DeduplicatorOptions<LeaseStore>> = {}) {
  const group = new SimulatedGroup(1, { topics: Object.fromEntries(names.map((name) => [name, {}])) });
  const seen: { topic: string | null; key: string }[] = [];
  const store = memoryStore();
  const claim = store.claim.bind(store);
  store.claim = (namespace, requests, times) => {
    for (const { key, source, note } of requests) {
      if (note !== 'sendonce:alias') seen.push({ topic: source.topic, key: String(key) });
    }
    return claim(namespace, requests, times);
  };
  const dedup = createDeduplicator({ store, namespace: 'n', onMissingKey: 'use-position', ...options });
  /** A group that fails every message of `topics`, and moves it through `retries` to `deadLetters`. */
  const fail = async (topics: string[], retries: string[], deadLetters: string) => {
    const producer = await group.producer();
    const delays = retries.map((topic) => ({ topic, afterMs: 10 }));
    const deadLetterTo = { producer, topic: deadLetters };
    const onFailure =
      delays.length > 0
        ? retryTopicsThenDeadLetter({ ...deadLetterTo, delays })
        : retryThenDeadLetter({ ...deadLetterTo, attempts: 1 });
    return group.consume({
      groupId: topics[0]!,
      topics,
      dedup,
      onFailure,
      handle: () => Promise.reject(new Error('no')),
    });
  };
  const untilDeadLettered = (count: number) => group.until(() => group.eventsOf('message-parked').length === count);
  return { group, dedup, seen, fail, untilDeadLettered };
}

test.each([
  ['a position key', {}, {}],
  ['a position key in the scope of the namespace', { scope: 'namespace' }, {}],
  ['a business key', {}, { 'idempotency-key': 'order-1' }],
] as const)(
  '%s stays the same through retry topics, two dead-letter topics and replays',
  async (_, options, headers) => {
    const { group, seen, fail, untilDeadLettered } = setUp({
      ...options,
      originalTopics: { failed: byHeader, lost: byHeader },
    });
    await group.play(async () => {
      await group.send(['one'], 0, { headers });
      await fail(['payments'], ['retry-1', 'retry-2'], 'failed');
      await untilDeadLettered(1);
      await returnFrom(group, 'failed', () => false);
      await returnFrom(group, 'failed');
      await untilDeadLettered(2);
      await returnFrom(group, 'failed');
      await untilDeadLettered(3);
      await fail(['failed'], ['failed.retry'], 'lost');
      await untilDeadLettered(6);
      await returnFrom(group, 'lost');
      await untilDeadLettered(9);
      await fail(['lost'], [], 'refunds');
      await untilDeadLettered(15);
    });
    expect(new Set(seen.map(({ topic }) => topic))).toEqual(new Set(names.filter((name) => name !== 'refunds')));
    expect(new Set(seen.map(({ key }) => key))).toEqual(new Set([seen[0]!.key]));
  },
);

test('a message that a group without a deduplicator dead-letters is a duplicate when replayed, even to a recreated topic', async () => {
  const { group, dedup } = setUp();
  const handled: string[] = [];
  await group.play(async () => {
    await group.send(['old']);
    await group.consume({ dedup, metadataMaxAgeMs: 1_000, handle: ({ value }) => void handled.push(String(value)) });
    const onFailure = retryThenDeadLetter({ producer: await group.producer(), topic: 'failed', attempts: 1 });
    const other = await group.consume({ groupId: 'other', onFailure, handle: () => Promise.reject(new Error('no')) });
    await group.until(() => group.eventsOf('message-parked').length === 1 && group.committed() === 1);
    await other.close();
    group.cluster.deleteTopic('payments');
    group.cluster.createTopic('payments', {});
    await returnFrom(group, 'failed', undefined, { forGroup: 'ledger' });
    await group.until(() => group.eventsOf('message-duplicate').length === 1);
  });
  expect(handled).toEqual(['old']);
});

test('a producer can’t claim the position of another topic or of a later message, not even through a retry topic', async () => {
  const { group, seen, fail, untilDeadLettered } = setUp();
  const digest = 'e3b0c44298fc1c14';
  const forged = [
    'refunds:0:0:',
    `payments:0:9:;${digest}`,
    'payments:0:0:;another',
    'payments:0:9:,refunds:0:9:',
    ',;:',
  ];
  await group.play(async () => {
    for (const positions of forged) await group.send([''], 0, { headers: { 'sendonce-positions': positions } });
    await fail(['payments'], ['retry-1'], 'failed');
    await untilDeadLettered(forged.length);
  });
  const expected = forged.map((_, offset) => expect.stringMatching(`^payments//position:0:${offset}:payments:`));
  for (const topic of ['payments', 'retry-1'])
    expect(seen.filter((each) => each.topic === topic).map(({ key }) => key)).toEqual(expected);
});

test('a dead-letter topic that originalTopics does not name has keys of its own', async () => {
  const { group, seen, fail, untilDeadLettered } = setUp();
  await group.play(async () => {
    await group.send(['one']);
    await fail(['payments'], [], 'failed');
    await fail(['failed'], ['failed.retry'], 'lost');
    await untilDeadLettered(2);
  });
  expect(seen.map(({ key }) => key.split(':').slice(0, 4).join(':'))).toEqual([
    'payments//position:0:0:payments',
    'failed//position:0:0:failed',
    'failed//position:0:0:failed',
  ]);
});

test('a new message that copies the headers of a replayed one has its own key', async () => {
  const { group, dedup, fail, untilDeadLettered } = setUp();
  const handled: ConsumerMessage[] = [];
  await group.play(async () => {
    await group.send(['one']);
    const failing = await fail(['payments'], [], 'failed');
    await untilDeadLettered(1);
    await failing.close();
    await returnFrom(group, 'failed');
    await group.consume({ groupId: 'payments', dedup, handle: (message) => void handled.push(message) });
    await group.until(() => handled.length === 1);
    await group.send(['two'], 0, { headers: handled[0]!.headers });
    await group.until(() => handled.length === 2);
  });
  expect(handled.map(({ value }) => String(value))).toEqual(['one', 'two']);
});
