import { createDeduplicator, type LeaseStore, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import {
  type ConsumerMessage,
  createConsumer,
  type FailurePolicy,
  messagesOf,
  type RetryTopicsThenDeadLetterOptions,
  replayDeadLetters,
  retryThenDeadLetter,
  retryTopicsThenDeadLetter,
  UnprocessableError,
} from '../index.ts';
import { breakableStore } from '../testkit/breakable-store.testkit.ts';
import { recordsIn } from '../testkit/dead-letters.testkit.ts';
import { KillableProcess } from '../testkit/killable-process.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const deadLetterTopic = 'payments.failed';
const delays = [
  { topic: 'payments.retry-10s', afterMs: 10_000 },
  { topic: 'payments.retry-2min', afterMs: 120_000 },
];
const topics = {
  payments: {},
  [deadLetterTopic]: {},
  'payments.retry-10s': { partitions: 2 },
  'payments.retry-2min': {},
};
const logger = { info: () => {}, warn: () => {} };
const textOf = ({ value }: ConsumerMessage): string => String(value);
const broken = (): never => {
  throw new Error('no such account');
};

async function policyOf(
  group: SimulatedGroup,
  options: Partial<RetryTopicsThenDeadLetterOptions> = {},
): Promise<FailurePolicy> {
  return retryTopicsThenDeadLetter({ delays, producer: await group.producer(), topic: deadLetterTopic, ...options });
}

async function readAll(group: SimulatedGroup, topic: string): Promise<ConsumerMessage[]> {
  const found: ConsumerMessage[] = [];
  const { runtime } = group;
  const transport = group.cluster.transport();
  for await (const message of messagesOf({ transport, groupId: 'reader', topics: [topic], runtime, untilEnd: true }))
    found.push(message);
  return found;
}

const headersOf = ({ headers }: ConsumerMessage) =>
  Object.fromEntries(headers.map(([name, value]) => [name, `${value}`]));

test('H3: a message is retried from each retry topic when it is due, then dead-lettered; others overtake it', async () => {
  const group = new SimulatedGroup(1, { topics });
  const tries: string[] = [];
  const atMs: number[] = [];
  await group.play(async () => {
    await group.send(['bad'], 0, { key: 'k', headers: { trace: '1' }, timestamp: 5 });
    await group.send(['good']);
    const onFailure = await policyOf(group);
    const consumer = await group.consume({
      onFailure,
      handle(message, { attempt }) {
        tries.push(`${message.topic} ${textOf(message)} ${attempt}`);
        if (textOf(message) === 'good') return;
        atMs.push(group.runtime.monotonicMs());
        throw Object.assign(new Error(`failed ${attempt}`), { code: 'E_ACCOUNT' });
      },
    });
    await group.until(() => group.committed() === 2);
    expect(group.runtime.monotonicMs()).toBeLessThan(5_000);
    await group.pause(100_000);
    const { blocked, partitions, canHandle } = consumer.health();
    expect([blocked, canHandle]).toEqual([[], true]);
    expect(partitions.filter(({ state }) => state === 'waiting')).toMatchObject([
      { topic: 'payments.retry-2min', lag: 1 },
    ]);
    await group.pause(31_000);
    expect(group.warnings).toEqual(['The message at offset 0 of payments.retry-2min-0 was dead-lettered: failed 3']);
    const [deadLettered] = await readAll(group, deadLetterTopic);
    expect(headersOf(deadLettered!)).toEqual({
      trace: '1',
      'sendonce-positions': expect.stringMatching(/^payments:0:0:[\w-]+,to=[\w.-]+$/),
      'parked-topic': 'payments',
      'parked-partition': '0',
      'parked-offset': '0',
      'parked-timestamp': '5',
      'parked-group': 'ledger',
      'parked-attempts': '3',
      'parked-error': 'Error: failed 3',
      'parked-error-code': 'E_ACCOUNT',
    });
    const { runtime } = group;
    const producer = await createProducer({ transport: group.cluster.transport(), runtime, transactionalId: 'return' });
    await consumer.close();
    await replayDeadLetters({ transport: group.cluster.transport(), producer, topic: deadLetterTopic, runtime });
    await producer.close();
    expect((await recordsIn(group)).map(headersOf)).toEqual([
      { trace: '1' },
      {},
      {
        trace: '1',
        'sendonce-positions': expect.stringMatching(/^payments:0:0:/),
        'returned-times': '1',
        'sendonce-first-code': 'E_ACCOUNT',
        'sendonce-replay-for': expect.stringMatching(/:ledger$/),
        'sendonce-timestamp': expect.stringMatching(/:5$/),
      },
    ]);
  });
  expect(tries).toEqual(['payments bad 1', 'payments good 1', 'payments.retry-10s bad 2', 'payments.retry-2min bad 3']);
  const [first, second, third] = atMs as [number, number, number];
  for (const [pauseMs, dueMs] of [
    [second - first, 10_000],
    [third - second, 120_000],
  ] as const) {
    expect(pauseMs).toBeGreaterThanOrEqual(dueMs);
    expect(pauseMs).toBeLessThan(dueMs + 100);
  }
  expect(group.eventsOf('message-failed')).toMatchObject([
    { topic: 'payments', attempt: 1, retryInMs: 10_000 },
    { topic: 'payments.retry-10s', attempt: 2, retryInMs: 120_000 },
  ]);
  expect(group.eventsOf('message-parked')).toMatchObject([{ topic: 'payments.retry-2min', attempts: 3 }]);
});

test('H1, H3: while a retry topic is missing the message blocks its partition, which is reported', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, [deadLetterTopic]: {} } });
  const handled: string[] = [];
  await group.play(async () => {
    await group.send(['bad', 'good']);
    const consumer = await group.consume({
      onFailure: await policyOf(group, { delays: [delays[0]!] }),
      handle: (message, { attempt }) =>
        textOf(message) === 'bad' && attempt === 1 ? broken() : handled.push(textOf(message)),
    });
    await group.pause(100_000);
    expect([handled, group.committed()]).toEqual([[], 0]);
    expect(consumer.health().blocked.map(({ name }) => name)).toEqual([
      'topic payments.retry-10s',
      'partition payments-0',
    ]);
    group.cluster.createTopic('payments.retry-10s', {});
    await group.until(() => handled.length === 2);
    expect(consumer.health().blocked).toEqual([]);
  });
  expect(handled.toSorted()).toEqual(['bad', 'good']);
});

test('H3, H5: a message that is not due yet is not an error, and the partition’s next owner handles it', async () => {
  const group = new SimulatedGroup(1, { topics });
  const handled: string[] = [];
  await group.play(async () => {
    await group.send(numbers(100));
    const onFailure = await policyOf(group, { delays: [{ topic: 'payments.retry-2min', afterMs: 120_000 }] });
    const handle = (who: string) => (message: ConsumerMessage) =>
      message.topic === 'payments' ? broken() : handled.push(`${who} ${textOf(message)}`);
    const first = await group.consume({ onFailure, handle: handle('first') });
    await group.until(() => group.committed() === 100);
    await group.pause(100_000);
    const wokenAtMs = group.runtime.monotonicMs();
    await first.close();
    // Nothing was under way that would have to end first.
    expect(group.runtime.monotonicMs() - wokenAtMs).toBeLessThan(1_000);
    await group.consume({ onFailure, handle: handle('second') });
    await group.pause(10_000);
    expect(handled).toEqual([]);
    await group.pause(10_000);
  });
  expect(handled).toEqual(numbers(100).map((each) => `second ${each}`));
  expect(group.eventsOf('trouble')).toEqual([]);
});

test('H3: a consumer that starts at the end still reads everything in a retry topic', async () => {
  const group = new SimulatedGroup(1, { topics });
  const handled: string[] = [];
  await group.play(async () => {
    const onFailure = await policyOf(group);
    const old = await group.consume({ from: 'latest', topics: ['payments'], handle: () => {} });
    await old.ready();
    await old.close();
    const headers = { 'delayed-group': 'ledger', 'delayed-topic': 'payments' };
    await group.send(['waits'], 0, { topic: delays[0]!.topic, headers });
    await group.consume({ from: 'latest', onFailure, handle: (message) => handled.push(textOf(message)) });
    await group.until(() => handled.length === 1);
  });
  expect(handled).toEqual(['waits']);
});

test('D1, H3: a message keeps its key’s scope through a retry topic, alone and in batches', async () => {
  const group = new SimulatedGroup(1, { topics });
  const handled: string[] = [];
  const keyed = { headers: { 'idempotency-key': 'order-1' } };
  await group.play(async () => {
    const onFailure = await policyOf(group);
    for (const mode of ['handle', 'handleBatch'] as const) {
      let failures = 1;
      const work = (message: ConsumerMessage, attempt: number) => {
        if (failures-- > 0) broken();
        handled.push(`${mode} ${message.topic} ${attempt}`);
      };
      const consumer = await group.consume({
        groupId: mode,
        from: 'latest',
        dedup: createDeduplicator({ store: memoryStore(), namespace: mode }),
        onFailure,
        ...(mode === 'handle'
          ? { handle: (message, { attempt }) => work(message, attempt) }
          : { handleBatch: (messages, { attempt }) => messages.forEach((each) => void work(each, attempt)) }),
      });
      await consumer.ready();
      await group.send(['one'], 0, keyed);
      await group.pause(20_000);
      await group.send(['one'], 0, keyed);
      await group.pause(1_000);
      await consumer.close();
    }
  });
  expect(handled).toEqual(['handle payments.retry-10s 2', 'handleBatch payments.retry-10s 2']);
  const first = { topic: 'payments.retry-10s' };
  expect(group.eventsOf('message-duplicate')).toMatchObject([
    { topic: 'payments', first },
    { topic: 'payments', first },
  ]);
});

test('D1, H3: a dead-lettered message that fails again keeps its key’s scope through that consumer’s retry topics', async () => {
  const group = new SimulatedGroup(1, { topics });
  const handled: string[] = [];
  const keyed = { headers: { 'idempotency-key': 'order-1' } };
  await group.play(async () => {
    const dedup = createDeduplicator({
      store: memoryStore(),
      namespace: 'ledger',
      originalTopics: { [deadLetterTopic]: { header: 'parked-topic' } },
    });
    const producer = await group.producer();
    await group.send(['one'], 0, keyed);
    await group.consume({
      dedup,
      onFailure: retryThenDeadLetter({ attempts: 1, producer, topic: deadLetterTopic }),
      handle: broken,
    });
    await group.consume({
      groupId: 'support',
      topics: [deadLetterTopic],
      dedup,
      onFailure: await policyOf(group, { topic: 'payments.lost' }),
      handle: (message, { attempt }) => (attempt === 1 ? broken() : handled.push(message.topic)),
    });
    await group.until(() => handled.length === 1);
    await group.send(['one'], 0, keyed);
    await group.until(() => group.committed() === 2);
  });
  expect(handled).toEqual(['payments.retry-10s']);
  expect(group.eventsOf('message-duplicate')).toMatchObject([{ topic: 'payments', offset: 1n }]);
});

test('H3, X7: a failed transaction’s message is handled by a later one, from the retry topic', async () => {
  const group = new SimulatedGroup(1, { topics: { ...topics, invoices: {} } });
  await group.play(async () => {
    await group.send(['bad', 'good']);
    const { runtime } = group;
    const transport = group.cluster.transport();
    await using producer = await createProducer({ transport, runtime, transactionalId: 'billing' });
    const consumer = await group.consume({
      transactions: producer,
      onFailure: await policyOf(group),
      handleBatch: async (messages, { tx, attempt }) => {
        for (const { value } of messages) await tx.send({ topic: 'invoices', value: `for ${value}, try ${attempt}` });
        if (attempt < 3 && messages.some((each) => textOf(each) === 'bad')) broken();
      },
    });
    await group.pause(131_000);
    await consumer.close();
    expect((await readAll(group, 'invoices')).map(textOf)).toEqual(['for good, try 1', 'for bad, try 3']);
  });
});

test('H1, H3: killed between any two requests, a consumer loses nothing through a retry topic', async () => {
  const ends: string[] = [];
  while (ends.at(-1) !== 'lived') {
    const group = new SimulatedGroup(1, { topics });
    const killable = new KillableProcess(ends.length + 1);
    const store = memoryStore();
    const applied: string[] = [];
    const { runtime } = group;
    const { breakable, state } = breakableStore(store);
    /** One process: a consumer, and the producer with which it moves messages. */
    const start = async (transport: () => ProtocolTransport, keys: LeaseStore): Promise<'lived'> => {
      const producer = await createProducer({ transport: transport(), runtime, logger });
      const retry = [{ topic: 'payments.retry-10s', afterMs: 300 }];
      // The group's testkit would close it, and one that was killed has no response to wait for.
      const consumer = await createConsumer({
        transport: transport(),
        runtime,
        logger,
        groupId: 'ledger',
        topics: ['payments'],
        sessionTimeoutMs: 10_000,
        dedup: createDeduplicator({ store: keys, namespace: 'ledger' }),
        onFailure: retryTopicsThenDeadLetter({ delays: retry, producer, topic: deadLetterTopic }),
        handle: (message, { attempt }) => (attempt === 1 ? broken() : applied.push(textOf(message))),
      });
      while (applied.length < 2 || group.committed() !== 2) await group.pause(50);
      await consumer.close();
      return 'lived';
    };
    await group.play(async () => {
      for (const value of ['a', 'b']) await group.send([value], 0, { headers: { 'idempotency-key': value } });
      const killableTransport = () => killable.transport(group.cluster.transport());
      ends.push(await Promise.race([start(killableTransport, breakable), killable.death]));
      // What is dead handles nothing, though its code still runs.
      state.isAway = true;
      if (ends.at(-1) === 'killed') await start(() => group.cluster.transport(), store);
    });
    expect(applied.toSorted(), `killed at request ${ends.length}`).toEqual(['a', 'b']);
  }
  expect(ends.length).toBeGreaterThan(15);
}, 120_000);

test('H3: another group’s message in a retry topic is dead-lettered with the reason, and not handled', async () => {
  const group = new SimulatedGroup(1, { topics });
  const handled: string[] = [];
  await group.play(async () => {
    const onFailure = await policyOf(group);
    await group.send(['theirs'], 0, { topic: delays[0]!.topic, headers: { 'delayed-group': 'mailer' } });
    await group.consume({ onFailure, handleBatch: (messages) => handled.push(...messages.map(textOf)) });
    await group.until(() => group.eventsOf('message-parked').length === 1);
  });
  expect(handled).toEqual([]);
  expect(group.eventsOf('message-parked')).toMatchObject([{ error: { code: 'OTHER_GROUP' } }]);
});

test('H3: a poison message is dead-lettered without a delay', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(['{']);
    await group.consume({
      onFailure: await policyOf(group),
      handle() {
        throw new UnprocessableError('not JSON');
      },
    });
    await group.until(() => group.committed() === 1);
  });
  expect(group.eventsOf('message-parked')).toMatchObject([{ topic: 'payments', attempts: 1 }]);
});

test('H1, C15: a wrapped policy writes to no unsubscribed retry topic, and invalid options are rejected', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(['bad']);
    const policy = await policyOf(group);
    const wrapped: FailurePolicy = (failure) => policy(failure);
    const consumer = await group.consume({ onFailure: wrapped, handle: broken });
    await group.pause(10_000);
    expect(consumer.health().blocked[0]?.reason).toContain('not subscribed to retry topic "payments.retry-10s"');
    await consumer.close();
    await group.consume({ onFailure: Object.assign(wrapped, { delays: policy.delays }), handle: broken });
    await group.until(() => group.committed() === 1);
    const both = group.consume({ topics: ['payments', delays[0]!.topic], onFailure: policy, handle: broken });
    await expect(both).rejects.toThrow('retry topic');
    await expect(policyOf(group, { delays: [] })).rejects.toThrow('retryThenDeadLetter');
    await expect(policyOf(group, { delays: [delays[0]!, delays[0]!] })).rejects.toThrow('twice');
    await expect(policyOf(group, { topic: delays[0]!.topic })).rejects.toThrow('would be retried');
  });
});
