/** Every way to the handler passes every step that the options ask for, and the steps come in an order that users can rely on. */
import { getEventListeners } from 'node:events';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { type ConsumerMessage, retryThenDeadLetter, retryTopicsThenDeadLetter } from '../index.ts';
import { startHosted } from '../internal.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import type { HandlerRun } from './handler-run.ts';

type Options = Parameters<SimulatedGroup['consume']>[0];
type Message = ConsumerMessage<unknown>;

const newGroup = () => new SimulatedGroup(1, { topics: { payments: { partitions: 2 }, retry: {}, failed: {} } });
const newDedup = (options: object = {}) =>
  createDeduplicator({ store: memoryStore(), namespace: 'ledger', logger: { warn() {} }, ...options });
const keyed = (key: string) => ({ key: 'account', headers: { 'idempotency-key': key } });
const onAttempt = (watch: (attempt: { messages: readonly Message[] }) => object): Options => ({
  hooks: { onConsumerStarted: () => ({ onAttempt: watch }) },
});
async function host(group: SimulatedGroup, dedup: unknown, runHandler: Parameters<typeof startHosted>[1]) {
  const { cluster, runtime } = group;
  const options = { transport: cluster.transport(), runtime, groupId: 'ledger', topics: ['payments'], handle() {} };
  group.consumers.push(await startHosted({ ...options, dedup }, runHandler));
}
const skip = () => ({ outcome: 'skipped' }) as const;

test.each<[string, Options]>([
  ['no other option', {}],
  ['decode', { decode: String }],
  ['maxConcurrentHandlers', { maxConcurrentHandlers: 1 }],
  ['concurrency', { concurrency: 4 }],
  ['holdKeys', { holdKeys: true }],
  ['an onAttempt hook', onAttempt(() => ({}))],
  ['a topic pattern', { topics: [/^pay/], onFailure: () => ({ outcome: 'retry' }) }],
])('H1: with %s, first attempts and retries both pass through the deduplicator', async (_, options) => {
  const group = newGroup();
  const calls: string[] = [];
  await group.play(async () => {
    for (const key of 'aabb') await group.send([key], 0, keyed(key));
    const handle = ({ value }: Message) => calls.push(String(value)) === 1 && Promise.reject(new Error('declined'));
    await group.consume({ ...options, dedup: newDedup(), handle });
    await group.pause(20_000);
  });
  expect([calls, group.committed()]).toEqual([['a', 'a', 'b'], 4]);
});

test.each([
  ['without a deduplicator', () => undefined, ['a', 'a']],
  ['with a deduplicator', newDedup, ['a']],
])('%s, the client’s runner makes each call of the handler', async (_, dedup, expected) => {
  const group = newGroup();
  const run: string[] = [];
  await group.play(async () => {
    await group.send(['a', 'a'], 0, keyed('a'));
    const runHandler = async (_: unknown, message: unknown) => run.push(String((message as Message).value));
    await host(group, dedup(), runHandler);
    await group.pause(10_000);
  });
  expect(run).toEqual(expected);
});

test('H2: without any option, an offset is committed only after its handler has returned', async () => {
  const group = newGroup();
  await group.play(async () => {
    await group.send(['a']);
    await group.consume({ handle: () => group.pause(20_000) });
    await group.pause(15_000);
    expect(group.committed()).toBe(0);
    await group.pause(15_000);
    expect(group.committed()).toBe(1);
  });
});

test('an event that the decoder skips or refuses claims no key, so a consumer that understands it can handle it later', async () => {
  const group = newGroup();
  const handled: string[] = [];
  await group.play(async () => {
    for (const value of ['unknown', 'invalid']) await group.send([value], 0, keyed(value));
    const options = { dedup: newDedup(), handle: ({ value }: Message) => handled.push(String(value)), onFailure: skip };
    const decode = (bytes: Buffer | null) => {
      throw Object.assign(new Error('refused'), String(bytes) === 'unknown' && { code: 'UNKNOWN_EVENT_TYPE' });
    };
    const old = await group.consume({ ...options, decode, unknownTypes: 'skip' });
    await group.pause(10_000);
    await old.close();
    expect([handled, group.committed()]).toEqual([[], 2]);
    for (const value of ['unknown', 'invalid']) await group.send([value], 0, keyed(value));
    await group.consume({ ...options, decode: String });
    await group.pause(10_000);
  });
  expect(handled).toEqual(['unknown', 'invalid']);
});

test.each<[string, (text: string) => unknown]>([
  ['its value', (text) => text],
  ['a promise', async (text) => text],
  // biome-ignore lint/suspicious/noThenProperty: the promise of another library is such an object.
  ['a thenable', (text) => ({ then: (resolve: (value: string) => void) => resolve(text) })],
])('a decoder may return %s', async (_, wrap) => {
  const group = newGroup();
  const handled: unknown[] = [];
  await group.play(async () => {
    for (const key of 'aab') await group.send([key], 0, keyed(key));
    const decode = (bytes: Buffer | null) => wrap(String(bytes));
    await group.consume({ dedup: newDedup(), decode, handle: ({ value }: Message) => handled.push([value]) });
    await group.pause(10_000);
  });
  expect(handled).toEqual([['a'], ['b']]);
});

test('each run of a batch handler gets freshly decoded values, whatever an earlier run has done to them', async () => {
  const group = newGroup();
  const amounts: number[][] = [];
  await group.play(async () => {
    for (const key of 'ab') await group.send(['{"amount":5}'], 0, keyed(key));
    await group.consume({
      dedup: newDedup(),
      decode: (bytes) => JSON.parse(String(bytes)) as { amount: number },
      handleBatch(messages) {
        if (amounts.push(messages.map(({ value }) => value.amount++)) === 1) throw new Error('declined');
      },
    });
    await group.pause(10_000);
  });
  expect(amounts).toEqual([[5, 5], [5], [5]]);
});

test.each([
  ['without a deduplicator', () => undefined],
  ['with a lease store', newDedup],
])('%s, an event that a failed batch handler has marked as done is committed, and not repeated', async (_, dedup) => {
  const group = newGroup();
  const effects: string[] = [];
  await group.play(async () => {
    for (const key of 'ab') await group.send([key], 0, keyed(key));
    await group.consume({
      dedup: dedup(),
      async handleBatch(messages, { markDone }) {
        if (String(messages[0]!.value) === 'a') {
          effects.push('a');
          await markDone(messages[0]!);
        }
        throw new Error('declined');
      },
    });
    await group.pause(10_000);
  });
  expect([effects, group.committed()]).toEqual([['a'], 1]);
});

test('under a lease, marked events are committed while their batch handler still runs', async () => {
  const group = newGroup();
  await group.play(async () => {
    for (const key of 'ab') await group.send([key], 0, keyed(key));
    const consumer = await group.consume({
      dedup: newDedup(),
      handleBatch: (messages, { markDone }) => markDone(messages[0]!).then(() => group.pause(60_000)),
    });
    await group.pause(10_000);
    await consumer.close({ timeoutMs: 2_000 });
    expect(group.committed()).toBe(1);
    await group.pause(60_000);
  });
});

test('an event that waits for a handler slot has no attempt yet, and holds no key', async () => {
  const group = newGroup();
  const steps: string[] = [];
  await group.play(async () => {
    for (const partition of [0, 1]) await group.send(['pay'], partition, keyed(`${partition}`));
    await group.consume({
      ...onAttempt(() => {
        steps.push('attempt');
        return { onEnded: () => steps.push('end') };
      }),
      maxConcurrentHandlers: 1,
      dedup: newDedup({ hooks: { onMessage: () => void steps.push('claim') } }),
      handle: () => group.pause(1_000),
    });
    await group.pause(10_000);
  });
  expect(steps).toEqual(['attempt', 'claim', 'end', 'attempt', 'claim', 'end']);
});

test('the onAttempt hook also sees the attempts that end before the handler', async () => {
  const group = newGroup();
  const ends: boolean[] = [];
  await group.play(async () => {
    await group.send(['1', '1', '{'], 0, keyed('a'));
    await group.consume({
      ...onAttempt(() => ({ onEnded: (failure: unknown) => ends.push(failure === null) })),
      dedup: newDedup(),
      decode: (bytes) => JSON.parse(String(bytes)),
      handle() {},
      onFailure: skip,
    });
    await group.pause(10_000);
  });
  expect(ends).toEqual([true, true, false]);
});

test('H3: another group’s event in a retry topic is refused before it is decoded or claims a key', async () => {
  const group = newGroup();
  const steps: string[] = [];
  await group.play(async () => {
    const headers = { 'delayed-group': 'mailer', 'delayed-topic': 'payments', 'idempotency-key': 'a' };
    await group.send(['theirs'], 0, { topic: 'retry', headers });
    const delays = [{ topic: 'retry', afterMs: 1_000 }];
    await group.consume({
      dedup: newDedup({ hooks: { onMessage: () => void steps.push('claim') } }),
      decode: () => steps.push('decode'),
      handle: () => steps.push('handle'),
      onFailure: retryTopicsThenDeadLetter({ delays, producer: await group.producer(), topic: 'failed' }),
    });
    await group.pause(10_000);
  });
  expect([steps, group.eventsOf('message-parked')]).toMatchObject([[], [{ error: { code: 'OTHER_GROUP' } }]]);
});

test('H3: a consumer whose pattern matches its own dead-letter topic neither decodes nor moves an event twice', async () => {
  const group = newGroup();
  let decoded = 0;
  await group.play(async () => {
    await group.send(['{']);
    const policy = retryThenDeadLetter({ attempts: 1, producer: await group.producer(), topic: 'failed' });
    await group.consume({
      topics: [/^(payments|failed)$/],
      decode: (bytes) => ++decoded && JSON.parse(String(bytes)),
      handle() {},
      onFailure: (failure) => (decoded > 1 ? skip() : policy(failure)),
    });
    await group.pause(10_000);
  });
  expect([decoded, group.eventsOf('message-parked').length]).toEqual([1, 1]);
});

test('X7: with transactions, the handler writes in a transaction, and the failure policy can move an event in one', async () => {
  const group = newGroup();
  const steps: string[] = [];
  await group.play(async () => {
    const { cluster, runtime } = group;
    await using producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'one' });
    await group.send(['1', '{']);
    const consumer = await group.consume({
      transactions: producer,
      decode: (bytes) => JSON.parse(String(bytes)),
      handle: (_, { tx }) => tx.send({ topic: 'retry', value: 'booked' }),
      onFailure({ move }) {
        steps.push(typeof move);
        return skip();
      },
    });
    await group.consume({ groupId: 'reader', topics: ['retry'], handle: ({ value }) => steps.push(String(value)) });
    await group.pause(10_000);
    await consumer.close();
  });
  expect([steps.toSorted(), group.committed()]).toEqual([['booked', 'function'], 2]);
});

test('a deduplicated handler that gets a rounded number causes a warning', async () => {
  const group = newGroup();
  await group.play(async () => {
    await group.send(['{"id":9007199254740993}'], 0, keyed('a'));
    await group.consume({ dedup: newDedup(), decode: (bytes) => JSON.parse(String(bytes)), handle() {} });
    await group.pause(10_000);
  });
  expect(group.warnings).toEqual([expect.stringContaining('rounded')]);
});

test('maxConcurrentHandlers limits first attempts without any other option', async () => {
  const group = newGroup();
  const steps: string[] = [];
  await group.play(async () => {
    for (const partition of [0, 1]) await group.send(['pay'], partition);
    const handle = () => steps.push('start') && group.pause(1_000).then(() => steps.push('end'));
    await group.consume({ maxConcurrentHandlers: 1, handle });
    await group.pause(10_000);
  });
  expect(steps).toEqual(['start', 'end', 'start', 'end']);
});

test('the onAttempt hook sees first attempts without any other option', async () => {
  const group = newGroup();
  const seen: string[] = [];
  await group.play(async () => {
    await group.send(['a']);
    await group.consume({ ...onAttempt(({ messages }) => [seen.push(String(messages[0]!.value))]), handle() {} });
    await group.pause(10_000);
  });
  expect(seen).toEqual(['a']);
});

test.each<[string, Options]>([
  ['no option', {}],
  ['a decoder', { decode: String }],
  ['an onAttempt hook that follows nothing', onAttempt(() => undefined as never)],
])('with %s, events whose handler does not wait follow each other without a promise', async (_, options) => {
  const group = newGroup();
  const steps: string[] = [];
  await group.play(async () => {
    await group.send(['a', 'b']);
    const handle = ({ value }: Message) => {
      steps.push(String(value));
      queueMicrotask(() => steps.push('microtask'));
    };
    await group.consume({ ...options, handle });
    await group.pause(10_000);
  });
  expect(steps).toEqual(['a', 'b', 'microtask', 'microtask']);
});

test.each([
  ['no option', 'x'],
  ['onFailure', 'a'],
  ['dedup', 'a'],
  ['transactions', 'a'],
])('with %s, the retry of a handler that has overwritten "a" with "x" gets "%s"', async (option, expected) => {
  const group = newGroup();
  const values: string[] = [];
  await group.play(async () => {
    const { cluster, runtime } = group;
    await using producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'one' });
    const all: Record<string, unknown> = {
      onFailure: () => ({ outcome: 'retry' }),
      dedup: newDedup(),
      transactions: producer,
    };
    await group.send(['a'], 0, keyed('a'));
    const consumer = await group.consume({
      ...(option in all && { [option]: all[option] }),
      handle({ value }: Message) {
        if (values.push(String(value)) > 1) return;
        (value as Buffer).fill('x');
        throw new Error('declined');
      },
    });
    await group.pause(10_000);
    await consumer.close();
  });
  expect(values).toEqual(['a', expected]);
});

test('a handler that the deduplicator runs again within one attempt waits for freshly decoded values', async () => {
  const group = newGroup();
  const amounts: number[] = [];
  await group.play(async () => {
    await group.send(['{"amount":5}'], 0, keyed('a'));
    const real = newDedup();
    const process: typeof real.process = (message, handler, at) =>
      real.process(message, (...given) => Promise.resolve(handler(...given)).then(() => handler(...given)), at);
    await group.consume({
      dedup: { process, processBatch: real.processBatch } as never,
      decode: (bytes) => group.pause(10).then(() => JSON.parse(String(bytes)) as { amount: number }),
      handle: ({ value }) => amounts.push(value.amount++),
    });
    await group.pause(10_000);
  });
  expect(amounts).toEqual([5, 5]);
});

test('a handler that has read its signal under a lease leaves no listener on the partition’s signal', async () => {
  const group = newGroup();
  const counts: number[] = [];
  await group.play(async () => {
    for (const key of 'abc') await group.send([key], 0, keyed(key));
    const runHandler: Parameters<typeof startHosted>[1] = (_, __, context, { revoked }) =>
      (context as { signal: AbortSignal }).signal.aborted || counts.push(getEventListeners(revoked, 'abort').length);
    await host(group, newDedup(), runHandler);
    await group.pause(10_000);
  });
  expect(counts).toEqual([counts[0], counts[0], counts[0]]);
});

test('a partition waits for the deduplicator’s store during a claim, but not during a handler', async () => {
  const group = newGroup();
  const waits: string[] = [];
  await group.play(async () => {
    for (const key of 'ab') await group.send([key], 0, keyed(key));
    let run: HandlerRun | undefined;
    const note = (step: string) => void (run?.delivery.partition.handling.isWaitingForStore && waits.push(step));
    const runHandler: Parameters<typeof startHosted>[1] = (_, __, ___, host) => {
      run = host as HandlerRun;
      note('handler');
    };
    const dedup = newDedup({ hooks: { onMessage: () => note('claim') } });
    await host(group, dedup, runHandler);
    await group.pause(10_000);
  });
  expect(waits).toEqual(['claim']);
});
