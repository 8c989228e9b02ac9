import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { PGlite, type Transaction } from '@electric-sql/pglite';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { pgliteStore } from '@sendonce/consumer-dedup/postgres';
import { platformRuntime } from '@sendonce/foundation';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import {
  type Consumer,
  type ConsumerMessage,
  type ConsumerOptions,
  createConsumer,
  type MessageContext,
  NotYetError,
  retryTopicsThenDeadLetter,
} from '../index.ts';
import { resolveOptions } from '../options.ts';

type Context = MessageContext & { readonly client: Transaction };
type Options = Partial<ConsumerOptions<{ readonly client: Transaction }, unknown, never, unknown>>;

let db: PGlite;
beforeAll(async () => {
  db = await PGlite.create();
  await pgliteStore({ db }).ensureSchema();
  await db.exec(`CREATE TABLE applied (id serial, run text, payment text, tx xid8 DEFAULT pg_current_xact_id());
    CREATE TABLE deferred (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)`);
}, 300_000);
afterAll(() => db.close());

let runs = 0;
const quiet = { info() {}, warn() {} };
const partition = { topic: 'payments', partition: 0 };

/** A backlog of payments, whose key is their first letter, and a consumer that books them. A message is skipped after two attempts. */
class Ledger implements AsyncDisposable {
  readonly cluster = createMemoryCluster({ topics: { payments: {}, retry: {}, failed: {} } });
  /** As `payment#attempt`. */
  readonly calls: string[] = [];
  /** Ended attempts, failure policy calls and events, in order. */
  readonly history: string[] = [];
  readonly #name = `run-${++runs}`;
  readonly #watched = new AsyncLocalStorage<bigint>();
  /** The offset that the surrounding watch is for, minus the handler's. */
  readonly watchMismatches = new Set<bigint>();
  consumer!: Consumer;

  async send(payments: readonly string[]): Promise<this> {
    await using producer = await createProducer({ transport: this.cluster.transport(), logger: quiet });
    const headersOf = (value: string) => (value === 'keyless' ? {} : { 'idempotency-key': value[0]! });
    await producer.sendBatch(payments.map((value) => ({ ...partition, value, headers: headersOf(value) })));
    return this;
  }

  async start(after: (payment: string, context: Context) => unknown, options: Options = {}, commitOffsets = true) {
    const handle = async ({ value, offset }: ConsumerMessage<unknown>, context: Context): Promise<void> => {
      const payment = String(value);
      this.calls.push(`${payment}#${context.attempt}`);
      this.watchMismatches.add(this.#watched.getStore()! - offset);
      await context.client.query('INSERT INTO applied (run, payment) VALUES ($1, $2)', [this.#name, payment]);
      await after(payment, context);
    };
    this.consumer = await createConsumer({
      transport: this.cluster.transport(),
      groupId: 'ledger',
      topics: ['payments'],
      dedup: createDeduplicator({ store: pgliteStore({ db }), namespace: this.#name, commitOffsets, logger: quiet }),
      messagesPerTransaction: 50,
      commitIntervalMs: 0,
      handle,
      onFailure: ({ message, attempt }) => {
        this.history.push(`policy ${message.value}#${attempt}`);
        return attempt < 2 ? { outcome: 'retry', afterMs: 1 } : { outcome: 'skipped' };
      },
      hooks: {
        onEvent: (event) => event.type.startsWith('message-') && this.history.push(event.type),
        onConsumerStarted: () => ({
          onAttempt: ({ messages: [message], attempt }) => ({
            run: (work) => this.#watched.run(message!.offset, work),
            onEnded: (failure) => this.history.push(`${message!.value}#${attempt} ${failure ? 'failed' : 'ok'}`),
          }),
        }),
      },
      logger: quiet,
      ...options,
    });
  }

  async committed(offset: number, topic = 'payments'): Promise<void> {
    while (this.cluster.committedOffset('ledger', topic, 0) !== offset) await delay(2);
  }

  /** The booked payments, by transaction. */
  async transactions(): Promise<string[]> {
    const { rows } = await db.query<{ payments: string }>(
      `SELECT string_agg(payment, ' ' ORDER BY id) AS payments FROM applied WHERE run = $1 GROUP BY tx::text ORDER BY min(id)`,
      [this.#name],
    );
    return rows.map(({ payments }) => payments);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.consumer.close();
  }
}

const refuse = (): never => {
  throw new Error('refused');
};

test('a backlog shares transactions up to the limit, and a lone message waits for no other', async () => {
  await using ledger = await new Ledger().send([...'abcdefg']);
  let decodes = 0;
  const decode = (value: Buffer | null) => ++decodes && String(value);
  await ledger.start(() => {}, { messagesPerTransaction: 3, maxConcurrentHandlers: 1, decode });
  await ledger.committed(7);
  await ledger.send(['h']);
  await ledger.committed(8);
  expect(await ledger.transactions()).toEqual(['a b c', 'd e f', 'g', 'h']);
  expect(ledger.history).toEqual([...'abcdefgh'].map((payment) => `${payment}#1 ok`));
  expect(decodes).toBe(8);
});

test('slow handlers get fewer keys claimed for them', async () => {
  await using ledger = await new Ledger().send([...'abcdefghijklmnopqrstuvwxyz']);
  let nowMs = 0;
  const runtime = { ...platformRuntime, monotonicMs: () => nowMs };
  const claimed: number[] = [];
  const own = createDeduplicator({ store: pgliteStore({ db }), namespace: 'slow' });
  const share = own.shareTransaction!;
  const dedup = Object.assign(own, {
    shareTransaction: ((messages, at, work) =>
      claimed.push(messages.length) && share(messages, at, work)) as typeof share,
  });
  await ledger.start(() => (nowMs += 125), { runtime, dedup });
  await ledger.committed(26);
  expect(claimed).toEqual([16, 4, 4, 4, 4, 2]);
});

describe.each([true, false])('H3: with commitOffsets %s, each message has the result that it has alone', (offsets) => {
  const sql = (text: string) => (context: Context) => context.client.query(text);
  const invalidC = (value: Buffer | null) => (String(value) === 'c' ? refuse() : String(value));
  test.for<[string, { payments?: string[]; atC?: (context: Context) => unknown; options?: Options }]>([
    ['a handler throws', { atC: refuse }],
    ['a handler throws at its first attempt', { atC: ({ attempt }) => attempt === 1 && refuse() }],
    ['a handler throws while slots are limited', { atC: refuse, options: { maxConcurrentHandlers: 1 } }],
    ['a handler swallows an SQL error', { atC: (context) => sql('SELECT 1 / 0')(context).catch(() => {}) }],
    ['the last handler does so', { payments: [...'abc'], atC: (context) => sql('oops')(context).catch(() => {}) }],
    ['a deferred constraint fails at COMMIT', { atC: sql('INSERT INTO deferred VALUES (1), (1)') }],
    ['a statement is cancelled', { atC: sql(`DO $$ BEGIN RAISE query_canceled; END $$`) }],
    ['a key comes twice', { payments: [...'abadb'] }],
    ['a key comes twice, and its handler throws', { payments: [...'acbcd'], atC: refuse }],
    ['a key conflicts with an earlier one', { payments: ['a', 'b', 'another', 'd', 'e'] }],
    ['a key is missing', { payments: ['a', 'b', 'keyless', 'd', 'e'] }],
    ['a value is invalid', { options: { decode: invalidC } }],
  ])('if %s', async ([, { payments = [...'abcde'], atC, options }]) => {
    const results = [];
    for (const messagesPerTransaction of [1, 50]) {
      await using ledger = await new Ledger().send(payments);
      const after = (payment: string, context: Context) => payment === 'c' && atC?.(context);
      await ledger.start(after, { ...options, messagesPerTransaction }, offsets);
      await ledger.committed(payments.length);
      const booked = (await ledger.transactions()).join(' ');
      results.push({ booked, history: ledger.history, calls: new Set(ledger.calls), watches: ledger.watchMismatches });
    }
    expect(results[1]).toEqual(results[0]);
  });
});

test('a failure that only sharing causes counts against no message', async () => {
  await using ledger = await new Ledger().send([...'abc']);
  await ledger.start((_, { client }) => client.query('CREATE TEMP TABLE scratch (n int) ON COMMIT DROP'));
  await ledger.committed(3);
  expect(await ledger.transactions()).toEqual([...'abc']);
  expect(ledger.calls).toEqual(['a#1', 'b#1', 'a#1', 'b#1', 'c#1']);
  expect(ledger.history).toEqual(['a#1 ok', 'b#1 ok', 'c#1 ok']);
});

test('a handler that runs again gets a newly decoded value', async () => {
  await using ledger = await new Ledger().send([...'ab']);
  const seen: string[] = [];
  const handle = ({ value }: ConsumerMessage<unknown>) =>
    seen.push(String((value as string[]).splice(0))) === 2 && refuse();
  await ledger.start(() => {}, { decode: (value) => [String(value)], handle });
  await ledger.committed(2);
  expect(seen).toEqual([...'abab']);
});

test('messages of a retry topic share a transaction, and keep their attempt numbers', async () => {
  await using ledger = await new Ledger().send([...'abcd']);
  await using producer = await createProducer({ transport: ledger.cluster.transport(), logger: quiet });
  const onFailure = retryTopicsThenDeadLetter({ producer, delays: [{ topic: 'retry', afterMs: 1 }], topic: 'failed' });
  const retry = [{ topic: 'retry', partition: 0 }];
  await ledger.start(
    (payment, { attempt }) => {
      if (attempt > 1) return;
      ledger.consumer.pause(retry);
      if (payment !== 'a') refuse();
    },
    { onFailure },
  );
  await ledger.committed(4);
  await ledger.consumer.seek({ ...retry[0]!, to: 0n });
  ledger.consumer.resume(retry);
  await ledger.committed(3, 'retry');
  expect(await ledger.transactions()).toEqual(['a', 'b c d']);
  expect(ledger.calls.slice(-3)).toEqual(['b#2', 'c#2', 'd#2']);
});

test('a pause commits what has run, and starts nothing more', async () => {
  await using ledger = await new Ledger().send([...'abcd']);
  await ledger.start((payment) => payment === 'b' && ledger.consumer.pause());
  await ledger.committed(2);
  expect(ledger.calls).toEqual(['a#1', 'b#1']);
  ledger.consumer.resume();
  await ledger.committed(4);
  expect(await ledger.transactions()).toEqual(['a b', 'c d']);
});

test('a seek while the keys are claimed runs none of the skipped messages', async () => {
  await using ledger = await new Ledger().send([...'abcdef']);
  const dedup = createDeduplicator({ store: pgliteStore({ db }), namespace: 'seek during claim', logger: quiet });
  const share = dedup.shareTransaction!.bind(dedup);
  vi.spyOn(dedup, 'shareTransaction').mockImplementationOnce((...args) => {
    void ledger.consumer.seek({ ...partition, to: 4n });
    return share(...args);
  });
  await ledger.start(() => {}, { dedup });
  await ledger.committed(6);
  expect(ledger.calls).toEqual(['e#1', 'f#1']);
});

test('a seek commits the effects that have run, but not their offsets', async () => {
  await using ledger = await new Ledger().send([...'abcdef']);
  await ledger.start((payment) => payment === 'b' && ledger.consumer.seek({ ...partition, to: 4n }), {}, false);
  await ledger.committed(6);
  expect(await ledger.transactions()).toEqual(['a b', 'e f']);
});

test.each([
  ['finishes', () => {}, 2, ['a b', 'c d']],
  ['throws', refuse, 0, ['a b c d']],
])('H5: if a handler %s during a shutdown, the next owner books the rest', async (_, end, offset, transactions) => {
  await using ledger = await new Ledger().send([...'abcd']);
  const closed = Promise.withResolvers<void>();
  await ledger.start((payment) => {
    if (payment !== 'b') return;
    closed.resolve(ledger.consumer.close());
    end();
  });
  await closed.promise;
  expect([ledger.calls, ledger.cluster.committedOffset('ledger', 'payments', 0)]).toEqual([['a#1', 'b#1'], offset]);
  expect(ledger.history).toHaveLength(2);
  await ledger.start(() => {});
  await ledger.committed(4);
  expect(await ledger.transactions()).toEqual(transactions);
});

test('X7: a handler cannot commit offsets ahead of the shared transaction', async () => {
  await using ledger = await new Ledger().send(['a']);
  const failed = Promise.withResolvers<unknown>();
  await ledger.start((_, context) => context.group, {
    onFailure: ({ error }) => {
      failed.resolve(error);
      return { outcome: 'skipped' };
    },
  });
  expect(await failed.promise).toMatchObject({ message: expect.stringContaining('messagesPerTransaction') });
});

test.for<[string, string, () => object]>([
  ['handleBatch', 'handleBatch', () => ({ handle: undefined, handleBatch() {} })],
  ['concurrency', 'concurrency', () => ({ concurrency: 2 })],
  ['transactions', 'transactions', () => ({ dedup: undefined, transactions: { transaction() {} } })],
  ['no deduplicator', 'dedup', () => ({ dedup: undefined })],
  ['a lease store', 'dedup', () => ({ dedup: createDeduplicator({ store: memoryStore(), namespace: 'n' }) })],
  ['a deduplicator that cannot share', 'dedup', () => ({ dedup: { process() {}, processBatch() {} } })],
])('messagesPerTransaction is refused with %s', ([, other, changes]) => {
  const dedup = createDeduplicator({ store: pgliteStore({ db }), namespace: 'n' });
  const required = { transport: createMemoryCluster().transport(), groupId: 'ledger', topics: ['payments'] };
  const resolve = (messagesPerTransaction: number) =>
    resolveOptions({ ...required, dedup, handle() {}, messagesPerTransaction, ...changes() });
  expect(() => resolve(2)).toThrow(`Options messagesPerTransaction and ${other} conflict`);
  expect(() => resolve(1)).not.toThrow();
});

test('a NotYetError commits the messages before it, leaves no transaction open, and uses no attempt', async () => {
  await using ledger = await new Ledger().send(['a', 'b', 'c', 'd']);
  let isOpen = false;
  await ledger.start((payment) => {
    if (payment === 'b' && !isOpen) throw new NotYetError('The bank is closed.', { delayMs: 3_600_000 });
  });
  await vi.waitUntil(() => ledger.history.includes('message-waiting'), { timeout: 20_000 });
  // PGlite has one connection, so this query would wait for an open transaction.
  expect(await ledger.transactions()).toEqual(['a']);
  isOpen = true;
  ledger.consumer.makeDue();
  await ledger.committed(4);
  expect((await ledger.transactions()).join(' ')).toBe('a b c d');
  expect([...ledger.calls, ...ledger.history].filter((each) => /#2|policy|message-failed/.test(each))).toEqual([]);
});
