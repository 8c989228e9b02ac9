import { PGlite } from '@electric-sql/pglite';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { pgliteStore } from '@sendonce/consumer-dedup/postgres';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import {
  type ConsumerMessage,
  createConsumer,
  type DedupOutcome,
  type MessageDeduplicator,
  type ReadPosition,
  retryThenDeadLetter,
  UnprocessableError,
} from '../index.ts';
import { breakableStore } from '../testkit/breakable-store.testkit.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const textOf = ({ value }: ConsumerMessage): string => String(value);
const keyed = (key: string) => ({ headers: { 'idempotency-key': key } });

// A Postgres in the process takes long to start on a machine that has much to do.
const pollOptions = { timeout: 300_000 };

test(
  'H1: the handler writes in the transaction that holds the key, and a payment that was sent twice is applied once',
  pollOptions,
  async () => {
    await using db = await PGlite.create();
    await db.exec('CREATE TABLE applied (payment text)');
    const store = pgliteStore({ db });
    await store.ensureSchema();
    const cluster = createMemoryCluster({ topics: { payments: {} } });
    await using producer = await createProducer({ transport: cluster.transport() });
    for (const value of ['one', 'one', 'two']) await producer.send({ topic: 'payments', value, ...keyed(value) });
    const duplicates: bigint[] = [];
    const end = Promise.withResolvers<void>();
    await using _consumer = await createConsumer({
      transport: cluster.transport(),
      groupId: 'ledger',
      topics: ['payments'],
      dedup: createDeduplicator({ store, namespace: 'ledger' }),
      async handle(message, { client, attempt }) {
        await client.query('INSERT INTO applied VALUES ($1)', [textOf(message)]);
        // What a try that failed has written is gone.
        if (attempt < 3) throw new Error('not yet');
        if (textOf(message) === 'two') end.resolve();
      },
      hooks: {
        onEvent(event) {
          if (event.type !== 'message-duplicate') return;
          expect(event.first).toEqual({ topic: 'payments', partition: 0, offset: 0n });
          duplicates.push(event.offset);
        },
      },
      logger: { info: () => {}, warn: () => {} },
    });
    await end.promise;
    await _consumer.close();
    expect((await db.query('SELECT payment FROM applied')).rows).toEqual([{ payment: 'one' }, { payment: 'two' }]);
    expect(duplicates).toEqual([1n]);
    expect(cluster.committedOffset('ledger', 'payments', 0)).toBe(3);
  },
);

test('H4: messages with a conflicting or missing key are dead-lettered at the first attempt', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, failed: {} } });
  const handled: string[] = [];
  const deadLetters: ConsumerMessage[] = [];
  await group.play(async () => {
    await group.send(['pays 5'], 0, keyed('order-1'));
    await group.send(['pays 5,000'], 0, keyed('order-1'));
    await group.send(['no key']);
    await group.send(['last'], 0, keyed('order-2'));
    const producer = await group.producer();
    await group.consume({
      dedup: createDeduplicator({ store: memoryStore(), namespace: 'ledger' }),
      handle: (message) => void handled.push(textOf(message)),
      onFailure: retryThenDeadLetter({ producer, topic: 'failed' }),
    });
    await group.until(() => group.committed() === 4);
    await group.consume({ groupId: 'support', topics: ['failed'], handle: (message) => deadLetters.push(message) });
    await group.until(() => deadLetters.length === 2);
  });
  expect(handled).toEqual(['pays 5', 'last']);
  expect(deadLetters.map((message) => [textOf(message), String(message.headers.get('parked-error-code'))])).toEqual([
    ['pays 5,000', 'CONFLICT'],
    ['no key', 'MISSING_KEY'],
  ]);
  expect(group.eventsOf('message-parked').map(({ attempts }) => attempts)).toEqual([1, 1]);
});

test('the deduplicator gets the topic ID, to which offsets are scoped', async () => {
  const group = new SimulatedGroup(1);
  const positions: Pick<ReadPosition, 'topic' | 'partition' | 'topicId'>[] = [];
  const note = ({ topic, partition, topicId }: ReadPosition): { readonly status: 'processed' } => {
    positions.push({ topic, partition, topicId });
    return { status: 'processed' };
  };
  const dedup: MessageDeduplicator<unknown, unknown> = {
    process: async (_message, _handler, at) => note(at),
    processBatch: async (messages, _handler, { at }) => messages.map(() => note(at)),
  };
  await group.play(async () => {
    await group.send(['one']);
    await group.consume({ dedup, handle: () => {}, metadataMaxAgeMs: 1_000 });
    await group.consume({ dedup, handleBatch: () => {}, metadataMaxAgeMs: 1_000, groupId: 'batches' });
    await group.until(() => positions.length === 2);
    group.cluster.deleteTopic('payments');
    group.cluster.createTopic('payments', {});
    await group.until(() => group.eventsOf('topic-recreated').length === 2);
    await group.send(['two']);
    await group.until(() => positions.length === 4);
  });
  const [first, second, third, fourth] = positions;
  expect(first).toEqual({ topic: 'payments', partition: 0, topicId: expect.any(String) });
  expect(third).toEqual({ topic: 'payments', partition: 0, topicId: expect.any(String) });
  expect([second, fourth]).toEqual([first, third]);
  expect(third!.topicId).not.toBe(first!.topicId);
});

test('H1: a database that never returns its offsets blocks the partition, and is retried', async () => {
  const group = new SimulatedGroup(1);
  let isSilent = true;
  const dedup: MessageDeduplicator<unknown, unknown> = {
    process: async () => ({ status: 'processed' }),
    processBatch: async () => [],
    commitsOffsets: true,
    offsets: () => (isSilent ? new Promise(() => {}) : Promise.resolve([])),
  };
  await group.play(async () => {
    const consumer = await group.consume({ dedup, handle: () => {} });
    await group.pause(20_000);
    expect(consumer.health()).toMatchObject({
      canHandle: false,
      reason: expect.stringContaining('no response within'),
    });
    isSilent = false;
    await consumer.ready();
  });
});

test('a batch is claimed together, and only its poison message is dead-lettered', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, failed: {} } });
  const batches: string[][] = [];
  await group.play(async () => {
    for (const value of ['a', 'b', 'a', 'c']) await group.send([value], 0, keyed(value));
    await group.send(['another b'], 0, keyed('b'));
    await group.send(['d'], 0, keyed('d'));
    const producer = await group.producer();
    const { breakable, state } = breakableStore();
    state.isAway = true;
    const consumer = await group.consume({
      dedup: createDeduplicator({ store: breakable, namespace: 'ledger' }),
      handleBatch(messages, { fences, attempt }) {
        expect([fences.length, attempt]).toEqual([messages.length, 1]);
        batches.push(messages.map(textOf));
      },
      onFailure: retryThenDeadLetter({ producer, topic: 'failed' }),
    });
    await group.pause(100_000);
    expect([batches, group.committed()]).toEqual([[], 0]);
    expect(consumer.health().blocked[0]!.reason).toContain('do not commit the offset');
    state.isAway = false;
    await group.until(() => group.committed() === 6);
  });
  expect(batches.flat()).toEqual(['a', 'b', 'c', 'd']);
  expect(group.eventsOf('message-duplicate')).toMatchObject([{ offset: 2n, first: { offset: 0n } }]);
  expect(group.eventsOf('message-parked')).toMatchObject([{ offset: 4n, attempts: 1, error: { code: 'CONFLICT' } }]);
});

test('H4: without a dead-letter topic, a conflicting key blocks its partition and is reported', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    await group.send(['pays 5'], 0, keyed('order-1'));
    await group.send(['pays 5,000'], 0, keyed('order-1'));
    await group.send(['last'], 0, keyed('order-2'));
    const consumer = await group.consume({
      dedup: createDeduplicator({ store: memoryStore(), namespace: 'ledger' }),
      handle: (message) => void handled.push(textOf(message)),
    });
    await group.pause(100_000);
    expect([handled, group.committed()]).toEqual([['pays 5'], 1]);
    expect(consumer.health().partitions[0]).toMatchObject({ state: 'blocked', offset: '1' });
    expect(group.warnings[0]).toContain('the same idempotency key but a different payload');
  });
});

test('D6: while the store is unavailable nothing is handled, dead-lettered or committed, and no attempt is counted', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, failed: {} } });
  const { breakable, state } = breakableStore();
  const attempts: number[] = [];
  await group.play(async () => {
    await group.send(['one'], 0, keyed('order-1'));
    state.isAway = true;
    const producer = await group.producer();
    const consumer = await group.consume({
      dedup: createDeduplicator({ store: breakable, namespace: 'ledger' }),
      handle(_, { attempt }) {
        attempts.push(attempt);
        throw new Error('no such account');
      },
      onFailure: retryThenDeadLetter({ attempts: 3, producer, topic: 'failed' }),
    });
    await group.pause(100_000);
    expect([attempts, group.committed()]).toEqual([[], 0]);
    expect(consumer.health().blocked[0]!.reason).toContain('do not commit the offset');
    state.isAway = false;
    await group.until(() => group.committed() === 1);
  });
  expect(attempts).toEqual([1, 2, 3]);
});

test('a message whose key another consumer has is waited for', async () => {
  const group = new SimulatedGroup(1);
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger', onInProgress: 'report' });
  const other = Promise.withResolvers<void>();
  const handled: string[] = [];
  await group.play(async () => {
    await group.send(['one'], 0, keyed('order-1'));
    const claimed = Promise.withResolvers<void>();
    const message = { topic: 'payments', value: 'one', ...keyed('order-1') };
    const elsewhere = dedup.process(message, () => {
      claimed.resolve();
      return other.promise;
    });
    await claimed.promise;
    await group.consume({
      dedup,
      handle: (each) => void handled.push(textOf(each)),
      onFailure: () => ({ outcome: 'skipped' }),
    });
    await group.pause(50_000);
    expect(group.committed()).toBe(0);
    other.resolve();
    await elsewhere;
    await group.until(() => group.committed() === 1);
  });
  expect(handled).toEqual([]);
  expect(group.eventsOf('message-duplicate')).toMatchObject([{ offset: 0n }]);
});

test('a handler under a lease is signalled when its partition is revoked', async () => {
  const group = new SimulatedGroup(1);
  const reasons: unknown[] = [];
  await group.play(async () => {
    await group.send(['one'], 0, keyed('order-1'));
    const hasStarted = Promise.withResolvers<void>();
    const consumer = await group.consume({
      dedup: createDeduplicator({ store: memoryStore(), namespace: 'ledger' }),
      handle: (_, { signal, fence }) => {
        expect(fence).toBeGreaterThan(0);
        hasStarted.resolve();
        return new Promise<void>((resolve) => {
          signal.addEventListener('abort', () => {
            reasons.push(signal.reason.code);
            resolve();
          });
        });
      },
    });
    await hasStarted.promise;
    await consumer.close();
  });
  expect(reasons).toEqual(['PARTITION_REVOKED']);
  expect(group.committed()).toBe(1);
});

test('H3: a handler can declare a poison message, which is dead-lettered at once', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, failed: {} } });
  await group.play(async () => {
    await group.send(['{']);
    const producer = await group.producer();
    await group.consume({
      handle() {
        throw new UnprocessableError('not JSON');
      },
      onFailure: retryThenDeadLetter({ producer, topic: 'failed' }),
    });
    await group.until(() => group.committed() === 1);
  });
  expect(group.eventsOf('message-parked')).toMatchObject([{ attempts: 1, error: { code: 'UNPROCESSABLE' } }]);
});

test('a message that was handled from the dead-letter topic is a duplicate when it comes again', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, failed: {} } });
  const handled: string[] = [];
  const dedup = createDeduplicator({
    store: memoryStore(),
    namespace: 'ledger',
    originalTopics: { failed: { header: 'parked-topic' } },
  });
  await group.play(async () => {
    await group.send(['one'], 0, keyed('order-1'));
    const producer = await group.producer();
    const onFailure = retryThenDeadLetter({ attempts: 1, producer, topic: 'failed' });
    await group.consume({
      dedup,
      onFailure,
      handle() {
        throw new Error('no such account');
      },
    });
    await group.consume({
      topics: ['failed'],
      groupId: 'support',
      dedup,
      handle: (message) => handled.push(textOf(message)),
    });
    await group.until(() => handled.length === 1);
    await group.send(['one'], 0, keyed('order-1'));
    await group.until(() => group.committed() === 2);
  });
  expect(handled).toEqual(['one']);
  expect(group.eventsOf('message-duplicate')).toMatchObject([{ topic: 'payments', offset: 1n }]);
});

test('a handler under a deduplicator can commit its offsets in a transaction, too', async () => {
  const cluster = createMemoryCluster({ topics: { payments: {}, booked: {} } });
  await using producer = await createProducer({ transport: cluster.transport(), transactionalId: 'booking-1' });
  const end = Promise.withResolvers<void>();
  await using consumer = await createConsumer({
    transport: cluster.transport(),
    groupId: 'ledger',
    topics: ['payments'],
    dedup: createDeduplicator({ store: memoryStore(), namespace: 'ledger' }),
    async handle(message, { group }) {
      await producer.transaction(async (tx) => {
        await tx.send({ topic: 'booked', value: message.value });
        tx.consumed(group, [message]);
      });
      end.resolve();
    },
    logger: { info: () => {}, warn: () => {} },
  });
  await using sender = await createProducer({ transport: cluster.transport() });
  await sender.send({ topic: 'payments', value: 'one', ...keyed('one') });
  await end.promise;
  expect(cluster.committedOffset('ledger', 'payments', 0)).toBe(1);
  await consumer.close();
});

test.each(['handle', 'handleBatch'])(
  'what a key function does to a message reaches %s, and neither the offset nor onFailure',
  async (kind) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const key = (message: object): string => {
        const body = JSON.parse(textOf(message as ConsumerMessage));
        Object.assign(message, { body, value: body, offset: 50n });
        if (body.id === undefined) throw null;
        return body.id;
      };
      const seen: unknown[] = [];
      const failed: unknown[] = [];
      await group.send(['{}', '{"id":"a"}']);
      const consumer = await group.consume({
        dedup: createDeduplicator({ store: memoryStore(), namespace: 'n', key, fingerprint: false }),
        [kind]: (given: unknown) => void seen.push(...[given].flat()),
        onFailure: ({ message, error }) => {
          failed.push([message.offset, textOf(message), error instanceof UnprocessableError]);
          return { outcome: 'skipped' };
        },
      });
      await group.pause(10_000);
      await consumer.close();
      expect(seen).toMatchObject([{ body: { id: 'a' }, value: { id: 'a' } }]);
      expect([failed, group.committed()]).toEqual([[[0n, '{}', true]], 2]);
    });
  },
);

test(
  'a message that waits for its database transaction does not start its handler after close()',
  pollOptions,
  async () => {
    await using db = await PGlite.create();
    const store = pgliteStore({ db });
    await store.ensureSchema();
    const cluster = createMemoryCluster({ topics: { payments: { partitions: 2 } } });
    await using producer = await createProducer({ transport: cluster.transport() });
    for (const partition of [0, 1])
      await producer.send({ topic: 'payments', partition, ...keyed(`${partition}`), value: 'pay' });
    const [bothArrived, started, mayEnd] = [0, 1, 2].map(() => Promise.withResolvers<void>());
    let arrived = 0;
    let calls = 0;
    const onMessage = (): undefined => void (++arrived === 2 && bothArrived!.resolve());
    const dedup = createDeduplicator({ store, namespace: 'ledger', hooks: { onMessage } });
    const consumer = await createConsumer({
      transport: cluster.transport(),
      groupId: 'ledger',
      topics: ['payments'],
      dedup,
      handle: () => {
        calls++;
        started!.resolve();
        return mayEnd!.promise;
      },
    });
    await Promise.all([bothArrived!.promise, started!.promise]);
    await consumer.close({ timeoutMs: 0 });
    mayEnd!.resolve();
    await dedup.close();
    expect(calls).toBe(1);
  },
);

test('messages that are retried one at a time under leases stop at close()', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    for (const value of ['a', 'b', 'c', 'd']) await group.send([value], 0, keyed(value));
    const calls: string[] = [];
    const consumer = await group.consume({
      dedup: createDeduplicator({ store: memoryStore(), namespace: 'n', logger: { warn: () => {} } }),
      async handleBatch(messages) {
        if (calls.push(messages.map(textOf).join('')) === 1) throw new Error('once');
        await group.pause(1_000);
      },
    });
    await group.until(() => calls.length === 2);
    await consumer.close();
    expect(calls).toEqual(['abcd', 'a']);
  });
});

test('a handler call that fails alone is an attempt, also while an earlier message of its batch waits', async () => {
  const group = new SimulatedGroup(1);
  const calls: string[] = [];
  let isHeld = true;
  const dedup: MessageDeduplicator<unknown, object> = {
    process: async () => ({ status: 'processed' }),
    async processBatch(messages, handler) {
      const outcomes: DedupOutcome[] = [];
      for (const message of messages) {
        try {
          const waits = isHeld && message.offset === 0n;
          if (!waits) await handler([message], {});
          outcomes.push(waits ? { status: 'in-progress', error: new Error('held') } : { status: 'processed' });
        } catch (error) {
          outcomes.push({ status: 'failed', reason: 'handler', error });
        }
      }
      isHeld = false;
      return outcomes;
    },
  };
  await group.play(async () => {
    await group.send(['waits', 'fails']);
    await group.consume({
      dedup,
      handleBatch([message]) {
        calls.push(textOf(message!));
        if (message!.offset === 1n) throw new Error('refused');
      },
      onFailure: () => ({ outcome: 'skipped' }),
    });
    await group.until(() => group.committed() === 2);
  });
  expect(calls).toEqual(['fails', 'waits']);
});
