import { AsyncLocalStorage } from 'node:async_hooks';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { describe, expect, test } from 'vitest';
import { type AttemptWatch, type ConsumerHooks, combineConsumerHooks, type FailurePolicy } from '../index.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const skipAtSecond: FailurePolicy = ({ attempt }) => ({ outcome: attempt < 2 ? 'retry' : 'skipped' });

/** Notes each attempt as `values#attempt result`. */
function noting(notes: string[]): ConsumerHooks {
  return {
    onConsumerStarted: () => ({
      onAttempt: ({ messages, attempt }) => ({
        onEnded: (failure) =>
          notes.push(`${messages.map(({ value }) => value).join('')}#${attempt} ${failure === null ? 'ok' : 'failed'}`),
      }),
    }),
  };
}

const watching = (watch: AttemptWatch): ConsumerHooks => ({ onConsumerStarted: () => ({ onAttempt: () => watch }) });

const boom = (): never => {
  throw new Error('boom');
};

describe('hooks', () => {
  test('a watch follows its consumer from start to close, beside onEvent', async () => {
    const group = new SimulatedGroup(1);
    const notes: string[] = [];
    await group.play(async () => {
      const consumer = await group.consume({
        handle: () => {},
        hooks: {
          onEvent: ({ type }) => notes.push(`hook ${type}`),
          onConsumerStarted: ({ groupId, health }) => {
            notes.push(`${groupId} ${health().state}`);
            return { onEvent: ({ type }) => notes.push(type), onClosed: () => notes.push(health().state) };
          },
        },
      });
      await consumer.ready();
    });
    expect(notes).toEqual([
      'ledger joining',
      'partitions-assigned',
      'hook partitions-assigned',
      'partitions-revoked',
      'hook partitions-revoked',
      'closed',
    ]);
  });

  test('combined watches nest around the handler and the failure policy', async () => {
    const group = new SimulatedGroup(1);
    const storage = new AsyncLocalStorage<string>();
    const named = (name: string): ConsumerHooks => {
      const run = (work: () => void): void => storage.run(`${storage.getStore() ?? ''}${name}`, work);
      return watching({ run, runPolicy: run });
    };
    const seen: unknown[] = [];
    const note = (): undefined => void seen.push(storage.getStore());
    await group.play(async () => {
      await group.send(['a']);
      await group.consume({
        hooks: combineConsumerHooks(named('1'), { onConsumerStarted: boom }, watching({ run: boom }), named('2')),
        handle: () => note() ?? boom(),
        onFailure: () => note() ?? { outcome: 'skipped' },
      });
      await group.until(() => group.committed() === 1);
    });
    expect(seen).toEqual(['12', '12']);
  });

  test.for<[string, ConsumerHooks]>([
    ['onConsumerStarted throws', { onConsumerStarted: boom }],
    ['onConsumerStarted rejects', { onConsumerStarted: (async () => boom()) as never }],
    ['the watch throws', { onConsumerStarted: () => ({ onEvent: boom, onAttempt: boom, onClosed: boom }) }],
    ['the attempt’s watch throws', watching({ run: boom, onEnded: boom, runPolicy: boom })],
    ['the attempt’s watch rejects', watching({ run: async () => boom(), onEnded: async () => boom() })],
    ['run omits the work', watching({ run: () => {}, runPolicy: () => {} })],
    ['run repeats the work and throws', watching({ run: (work) => [work(), work(), boom()] })],
  ])('messages are handled as usual if %s', async ([, hooks]) => {
    const group = new SimulatedGroup(1);
    const calls: string[] = [];
    await group.play(async () => {
      await group.send(['a', 'b']);
      await group.consume({
        hooks,
        onFailure: skipAtSecond,
        handle: ({ value }) => calls.push(String(value)) && String(value) === 'a' && boom(),
      });
      await group.until(() => group.committed() === 2);
    });
    expect(calls).toEqual(['a', 'a', 'b']);
  });

  test('bisecting a deduplicated batch reports only attempts that are made', async () => {
    const group = new SimulatedGroup(1);
    const notes: string[] = [];
    await group.play(async () => {
      await group.send(['a', 'b', 'c']);
      await group.consume({
        hooks: noting(notes),
        dedup: createDeduplicator({
          store: memoryStore(),
          namespace: 'ledger',
          key: ({ value }) => String(value),
          logger: { warn: () => {} },
        }),
        onFailure: skipAtSecond,
        handleBatch: (messages) => messages.some(({ value }) => String(value) === 'b') && boom(),
      });
      await group.until(() => group.committed() === 3);
    });
    // The last half, `b` alone, only repeats the result of `bc`.
    expect(notes).toEqual(['abc#1 failed', 'a#1 ok', 'bc#1 failed', 'b#2 failed', 'c#1 ok']);
  });

  test('messages that are marked as done are in no later attempt', async () => {
    const group = new SimulatedGroup(1);
    const notes: string[] = [];
    await group.play(async () => {
      await group.send(['a', 'b']);
      await group.consume({
        hooks: noting(notes),
        handleBatch: (messages, { markDone }) => markDone(messages[0]!).then(() => messages.length > 1 && boom()),
      });
      await group.until(() => group.committed() === 2);
    });
    expect(notes).toEqual(['ab#1 failed', 'b#1 ok']);
  });
});

test('no application code runs in the context of the code that creates and controls the consumer', async () => {
  const group = new SimulatedGroup(1);
  const storage = new AsyncLocalStorage<string>();
  const seen = new Set<string>();
  const note = (what: string): undefined => void seen.add(`${what} in ${storage.getStore()}`);
  await group.play(async () => {
    await group.send(['a']);
    const { cluster, runtime } = group;
    await using transactions = await createProducer({
      transport: cluster.transport(),
      runtime,
      transactionalId: 'ledger',
      hooks: { onTransactionStarted: () => note('transaction') },
    });
    await storage.run('bootstrap', async () => {
      const consumer = await group.consume({
        transactions,
        hooks: { onEvent: () => note('event'), onConsumerStarted: () => note('start') },
        handle: () => note('handler') ?? boom(),
        onFailure: () => note('policy') ?? { outcome: 'skipped' },
      });
      await consumer.ready();
      await group.until(() => group.committed() === 1);
      consumer.pause();
      await consumer.seek({ topic: 'payments', partition: 0, to: 0n });
      await group.until(() => group.committed() === 0);
      consumer.resume();
      await group.until(() => group.committed() === 1);
      await consumer.close();
    });
  });
  expect([...seen].sort()).toEqual(
    ['event', 'handler', 'policy', 'start', 'transaction'].map((what) => `${what} in undefined`),
  );
});
