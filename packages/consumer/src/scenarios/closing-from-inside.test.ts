import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import type { CloseOptions, Consumer, ConsumerMessage } from '../index.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

type Options = Parameters<SimulatedGroup['consume']>[0];
type Handle = (message: ConsumerMessage<unknown>) => Promise<void>;

const inTurn = (handle: Handle) => async (messages: readonly ConsumerMessage<unknown>[]) => {
  for (const message of messages) await handle(message);
};
const dedup = () => createDeduplicator({ store: memoryStore(), namespace: 'n', key: ({ value }) => value });
const transactional = ({ cluster, runtime }: SimulatedGroup) =>
  createProducer({ transport: cluster.transport(), runtime, transactionalId: 'one' });
const inPolicy = (handle: Handle): Options => ({
  handle: () => Promise.reject(new Error('refused')),
  onFailure: ({ message }) => handle(message).then(() => ({ outcome: 'skipped' })),
});

const callers: Record<string, (handle: Handle, group: SimulatedGroup) => Options | Promise<Options>> = {
  'a handler': (handle) => ({ handle }),
  'a retry': (handle) => ({ handle: (message, { attempt }) => (attempt === 1 ? Promise.reject() : handle(message)) }),
  'a concurrent handler': (handle) => ({ handle, concurrency: 4 }),
  'a handler behind hooks, a limit and a decoder': (handle) => ({
    handle,
    maxConcurrentHandlers: 1,
    decode: String,
    hooks: { onConsumerStarted: () => ({ onAttempt: () => ({}) }) },
  }),
  'a batch handler': (handle) => ({ handleBatch: inTurn(handle) }),
  'a batch handler with Promise.all': (handle) => ({ handleBatch: (messages) => Promise.all(messages.map(handle)) }),
  'a deduplicated handler': (handle) => ({ handle, dedup: dedup() }),
  'a deduplicated batch handler': (handle) => ({ handleBatch: inTurn(handle), dedup: dedup() }),
  'a handler in a transaction': async (handle, group) => ({ handle, transactions: await transactional(group) }),
  onFailure: inPolicy,
  'onFailure with concurrency': (handle) => ({ ...inPolicy(handle), concurrency: 4 }),
};

test.each(Object.keys(callers))(
  'close() does not wait for %s that awaits it, and commits its message',
  async (name) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await group.send(numbers(3));
      let tookMs = Number.NaN;
      const handle: Handle = async ({ offset }) => {
        if (offset !== 2n) return;
        await group.pause(10);
        const startMs = group.runtime.monotonicMs();
        await consumer.close();
        tookMs = group.runtime.monotonicMs() - startMs;
      };
      const consumer: Consumer = await group.consume(await callers[name]!(handle, group));
      await group.until(() => consumer.health().state === 'closed');
      expect(tookMs).toBeLessThan(500);
      expect(group.committed()).toBe(3);
      expect(consumer.health().incidents).toEqual([]);
    });
  },
);

test('earlier messages are committed when close() returns to a handler', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(numbers(3));
    const committed = Promise.withResolvers<number | null>();
    const consumer: Consumer = await group.consume({
      commitIntervalMs: 60_000,
      async handle({ offset }) {
        await group.pause(100);
        if (offset < 2n) return;
        await consumer.close();
        committed.resolve(group.committed());
      },
    });
    expect(await committed.promise).toBe(2);
  });
});

test.each(['its own handler, which does not wait', 'the handler of another consumer', 'a hook'])(
  'close() resolves only once the consumer is closed if it is called by %s',
  async (caller) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await group.send(['only']);
      const state = Promise.withResolvers<string>();
      const shutDown = async (): Promise<void> => {
        await consumer.close();
        state.resolve(consumer.health().state);
      };
      let isHandling = false;
      const consumer: Consumer = await group.consume({
        hooks: { onEvent: ({ type }) => (caller === 'a hook' && type === 'message-failed' ? shutDown() : undefined) },
        async handle() {
          isHandling = true;
          if (caller.startsWith('its own')) void shutDown();
          await group.pause(20_000);
          if (caller === 'a hook') throw new Error('refused');
        },
      });
      await group.until(() => isHandling);
      if (caller.endsWith('another consumer')) await group.consume({ groupId: 'other', handle: shutDown });
      expect(await state.promise).toBe('closed');
    });
  },
);

test('close() from an abort listener does not close twice', async () => {
  const group = new SimulatedGroup(1);
  let closes = 0;
  await group.play(async () => {
    await group.send(['only']);
    const consumer: Consumer = await group.consume({
      hooks: { onConsumerStarted: () => ({ onClosed: () => void closes++ }) },
      handle: (_, { signal }) => signal.addEventListener('abort', () => void consumer.close()),
    });
    await group.until(() => group.committed() === 1);
  });
  expect(closes).toBe(1);
});

test('C15 close() reports an unknown option, and closes regardless', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const consumer = await group.consume({ handle() {} });
    await consumer.close({ timeout: 5 } as CloseOptions);
    expect(consumer.health().state).toBe('closed');
    expect(group.warnings).toEqual([expect.stringContaining('no option "timeout". It has: timeoutMs')]);
  });
});
