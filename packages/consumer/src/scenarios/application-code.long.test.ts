import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer, TransactionError } from '@sendonce/producer-core';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { messagesOf, retryThenDeadLetter, UnprocessableError } from '../index.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const withDeadLetters = (seed = 1) => new SimulatedGroup(1, { topics: { payments: {}, failed: {} } }, seed);

async function deadLetters({ cluster, runtime }: SimulatedGroup) {
  const found = [];
  const options = { transport: cluster.transport(), runtime, groupId: 'reader', topics: ['failed'], untilEnd: true };
  for await (const message of messagesOf(options)) found.push(message);
  return found;
}

const refuse = (): never => {
  throw new Error('refused');
};

function circularError() {
  const error = new Error('circular');
  return Object.assign(error, { cause: error });
}

const unknownCommit = () =>
  new TransactionError('no response', { code: 'COMMIT_UNKNOWN', outcome: 'unknown', transactionalId: 'other' });

const thrown = fc.oneof(
  fc.anything({ withBigInt: true, withNullPrototype: true, withMap: true }).map((value) => () => value),
  fc.anything().map((message) => () => Object.assign(new Error(), { message, name: message })),
  fc.constantFrom<() => unknown>(
    () => Symbol('thrown'),
    () => Object.assign(new Error('gateway timed out'), { outcome: 'unknown' }),
    () => new Proxy(new Error(), { get: refuse }),
    () => Object.defineProperty(new Error(), 'message', { get: refuse }),
    () => ({ toString: 1, code: Symbol('code') }),
    () => new UnprocessableError('invalid'),
    circularError,
    unknownCommit,
  ),
);

const mutateMessage = fc.constantFrom<(message: object) => unknown>(
  () => {},
  (message) => Object.assign(message, { offset: 1_000_000n, partition: 7, topic: 'other' }),
  (message) => Object.assign(message, { value: { parsed: true }, key: 7, headers: {} }),
  (message) => Object.keys(message).map((field) => Reflect.deleteProperty(message, field)),
  (message) => Reflect.get(message, 'value').fill(0),
  (message) => Reflect.get(message, 'headers').get('idempotency-key').fill(0),
  (message) => Reflect.get(message, 'headers').splice(0),
);

const mutateArray = fc.constantFrom<(messages: unknown[]) => unknown>(
  () => {},
  (messages) => messages.reverse(),
  (messages) => messages.splice(0),
  (messages) => messages.push(null),
);

const invalidAction = fc.oneof(
  fc.anything(),
  fc.constantFrom('retry', 'skipped', { outcome: 'skip' }, new Proxy({}, { get: refuse })),
  fc.constantFrom(0, -1, Number.NaN, '5', null).map((afterMs) => ({ outcome: 'retry', afterMs })),
  fc.constantFrom(0, Number.NaN, 'x').map((retryBackoffMs) => ({ outcome: 'retry', retryBackoffMs })),
);

test('H3: whatever application code throws, returns or mutates, each record is handled or dead-lettered intact', async () => {
  const scenario = fc.record({
    mode: fc.constantFrom('handle', 'concurrency', 'batch'),
    around: fc.constantFrom('nothing', 'dedup', 'transactions'),
    poison: fc.subarray(numbers(8), { minLength: 1, maxLength: 3 }),
    isAsync: fc.boolean(),
    thrown,
    mutateMessage,
    mutateArray,
    invalidAction,
  });
  const property = fc.asyncProperty(scenario, async ({ mode, around, poison, isAsync, ...does }) => {
    fc.pre(!(mode === 'concurrency' && around === 'transactions'));
    const group = withDeadLetters();
    const handled = new Set<string>();
    await group.play(async () => {
      for (const value of numbers(8))
        await group.send([value], 0, { key: value, headers: { 'idempotency-key': value } });
      const work = (messages: readonly { value: unknown }[]) => {
        const values = messages.map(({ value }) => String(value));
        for (const message of messages) does.mutateMessage(message);
        does.mutateArray(messages as unknown[]);
        if (values.some((value) => poison.includes(value))) throw does.thrown();
        for (const value of values) handled.add(value);
      };
      const run = isAsync ? async (messages: readonly { value: unknown }[]) => work(messages) : work;
      const deadLetter = retryThenDeadLetter({ producer: await group.producer(), topic: 'failed', attempts: 2 });
      const judged = new Set<bigint>();
      const { cluster, runtime } = group;
      await using transactions =
        around === 'transactions'
          ? await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'ledger' })
          : undefined;
      await group.consume({
        ...(mode === 'batch' ? { handleBatch: run } : { handle: (message) => run([message]) }),
        concurrency: mode === 'concurrency' ? 3 : 1,
        dedup: around === 'dedup' ? createDeduplicator({ store: memoryStore(), namespace: 'ledger' }) : undefined,
        transactions,
        onFailure(failure) {
          if (judged.has(failure.message.offset)) return deadLetter(failure);
          judged.add(failure.message.offset);
          does.mutateMessage(failure.message);
          return does.invalidAction as never;
        },
      });
      await group.until(() => (group.committed() ?? 0) >= 8);
      const dead = (await deadLetters(group)).map(({ key, value, headers }) =>
        [key, value, headers.get('idempotency-key'), headers.get('parked-offset')].map(String),
      );
      expect(dead.toSorted()).toEqual(poison.map((value) => [value, value, value, value]));
    }, 60_000);
    expect([...handled].toSorted()).toEqual(numbers(8).filter((value) => !poison.includes(value)));
    expect(group.committed()).toBe(8);
  });
  await fc.assert(property, { seed: 26, numRuns: 150, endOnFailure: true });
});

test.each([
  [undefined],
  ['retry'],
  ['skipped'],
  [{ outcome: 'skip' }],
  [{ outcome: 'parked' }],
  [{ outcome: 'retry', afterMs: '1s' }],
])('H3: when onFailure returns %j, the record is retried and the report says what to return', async (action) => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(['one']);
    await group.consume({ handle: (_, { attempt }) => attempt < 3 && refuse(), onFailure: () => action as never });
    await group.until(() => group.committed() === 1);
  });
  expect(group.eventsOf('message-failed')).toHaveLength(2);
  expect([...group.eventsOf('message-skipped'), ...group.eventsOf('message-parked')]).toEqual([]);
  expect(group.eventsOf('trouble')).toMatchObject([{ error: { code: 'INVALID_VERDICT' } }]);
  expect(group.warnings[0]).toMatch(/refused.*onFailure returned .*outcome: 'retry'/);
});

test('the hook events of an ongoing error name its source', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(['one']);
    await group.consume({ handle: (_, { attempt }) => attempt < 2 && refuse() });
    await group.until(() => group.committed() === 1);
  });
  const source = 'partition payments-0';
  expect(group.eventsOf('trouble')).toMatchObject([{ source }]);
  expect(group.eventsOf('trouble-ended')).toEqual([{ type: 'trouble-ended', source, lastedMs: expect.any(Number) }]);
});

test('H3: retries without a pause let timers run', async () => {
  const group = new SimulatedGroup(1);
  let attempts = 0;
  await group.play(async () => {
    await group.send(['one']);
    let isFixed = false;
    await group.consume({
      handle() {
        if (++attempts === 1) group.runtime.schedule(5, () => (isFixed = true));
        if (!isFixed && attempts < 1_000) refuse();
      },
      onFailure: () => ({ outcome: 'retry', afterMs: 0 }),
    });
    await group.until(() => group.committed() === 1);
  });
  expect(attempts).toBeLessThan(10);
});

test('H2: a batch handler that returns its promises without Promise.all is awaited, and their failure counts', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    await group.send(['one']);
    await group.consume({
      handleBatch: async (messages, { attempt }) =>
        messages.map(async ({ value }) => {
          await group.pause(5_000);
          if (attempt === 1) refuse();
          handled.push(String(value));
        }),
    });
    await group.until(() => group.committed() === 1);
    expect(handled).toEqual(['one']);
  });
});

test('a generator function is refused as a handler, since calling it runs nothing', async () => {
  const group = new SimulatedGroup(1);
  async function* handle() {}
  await expect(group.consume({ handle })).rejects.toThrow(/handle is a generator function/);
});

test('X7: an unknown commit of the handler’s own offset transaction is resolved by the group, also when wrapped', async () => {
  const group = new SimulatedGroup(1);
  let calls = 0;
  await group.play(async () => {
    await group.send(['one', 'two']);
    const { cluster, runtime } = group;
    await using producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'own' });
    await group.consume({
      async handle(message, context) {
        await producer.transaction((tx) => tx.consumed(context.group, [message]));
        if (++calls === 1) throw new Error('billing failed', { cause: unknownCommit() });
      },
    });
    await group.until(() => group.committed() === 2);
  });
  expect(calls).toBe(2);
});

test('a wrapper can derive its own context from a batch handler’s', async () => {
  const group = new SimulatedGroup(1);
  const seen: unknown[] = [];
  await group.play(async () => {
    await group.send(['one']);
    await group.consume({
      handleBatch: (_, context) => seen.push(Object.create(context).group, new Proxy(context, {}).group),
      onFailure: () => ({ outcome: 'skipped' }),
    });
    await group.pause(10_000);
  });
  expect(seen).toMatchObject([{ groupId: 'ledger' }, { groupId: 'ledger' }]);
});
