import { getEventListeners } from 'node:events';
import { ConfigError } from '@sendonce/foundation';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Producer } from '../api/abstract-producer.ts';
import { createProducer } from '../producer/create-producer.ts';
import { createSimulatedRuntime } from '../testing/index.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';
import { createProducerPool, type ProducerPoolOptions } from './producer-pool.ts';

interface SetUp extends Partial<Omit<ProducerPoolOptions, 'create' | 'runtime'>> {
  /** Replaces how the nth producer, from 0, is made. */
  readonly create?: (made: number, usual: () => Promise<Producer>) => unknown;
}

function setUp({ create, ...options }: SetUp = {}) {
  const runtime = createSimulatedRuntime({ seed: 3 });
  const transports: ScriptedTransport[] = [];
  const stored: string[] = [];
  const usual = (): Promise<Producer> => {
    const transport = new ScriptedTransport({ payments: [1, 1, 1, 1] });
    transport.nextProducerId = BigInt(transports.push(transport) - 1);
    transport.onProduce = (request) => {
      for (const { values } of request.batches) stored.push(...values);
      request.respond();
    };
    return createProducer({ transport, runtime, logger: { info: () => {}, warn: () => {} } });
  };
  let made = 0;
  const pool = createProducerPool({
    runtime,
    ...options,
    create: () => (create === undefined ? usual() : (create(made++, usual) as Promise<Producer>)),
  });
  onTestFinished(async () => {
    const closed = pool.close({ timeoutMs: 0 });
    await runtime.advance(1);
    await closed;
  });
  return { runtime, transports, stored, pool };
}

const record = (value: string) => ({ topic: 'payments', partition: 0, value });
const never = new Promise<never>(() => {});

/** A create that waits until the test lets it continue. */
function gate() {
  const { promise, resolve } = Promise.withResolvers<void>();
  const create = async (_made: number, usual: () => Promise<Producer>): Promise<Producer> => {
    await promise;
    return await usual();
  };
  return { create, open: resolve };
}

describe('C16: a producer pool', () => {
  test('waits for its producer without limit when maxBlockMs is Infinity', async () => {
    const { create, open } = gate();
    const { pool, runtime, stored, transports } = setUp({ create, maxBlockMs: Number.POSITIVE_INFINITY });
    watch(pool.send(record('a')));
    await runtime.advance(2 ** 32);
    open();
    await runtime.advance(10);
    expect(stored).toEqual(['a']);
    expect(transports).toHaveLength(1);
  });

  test('refuses the option size, since it has one producer', () => {
    expect(() => setUp({ size: 4 } as never)).toThrow(/size/);
  });

  test('is an instance of Producer, so it type-checks as one and can be injected by class', async () => {
    const { pool, runtime } = setUp();
    const producer: Producer = pool;
    expect(producer).toBeInstanceOf(Producer);
    const sent = watch(producer.sendBatch([record('a'), record('b')]));
    await runtime.advance(10);
    expect(sent.value).toHaveLength(2);
  });

  test('start() creates one producer even if called twice, and can be called again after a failed start', async () => {
    const { pool, runtime, transports } = setUp();
    expect(pool.stats()).toMatchObject({ state: 'initializing', producerId: null, recordsAcknowledged: 0 });
    expect(() => pool.guarantees).toThrow('start()');
    const started = watch(Promise.all([pool.start(), pool.start()]));
    await runtime.advance(100);
    expect(started.value).toEqual([undefined, undefined]);
    expect(transports).toHaveLength(1);
    expect(pool.state).toBe('ready');
    expect(pool.stats()).toMatchObject({ state: 'ready', producerId: '0' });
    expect(pool.guarantees.exactlyOncePerSession).toBe(true);
    await pool.close();
    expect(pool.state).toBe('closed');
    await expect(pool.start()).rejects.toThrow('The pool is closed.');

    const failing = setUp({ create: (made) => Promise.reject(new Error(`try ${made}`)) });
    await expect(failing.pool.start()).rejects.toThrow('try 0');
    await expect(failing.pool.start()).rejects.toThrow('try 1');
  });

  test('makes a new producer in place of one that was fenced', async () => {
    const { pool, runtime, transports } = setUp();
    expect(transports).toHaveLength(0);
    const first = watch(pool.send(record('a')));
    await runtime.advance(10);
    expect(first.value).toBeDefined();
    transports[0]!.onProduce = (request) => request.refuse('INVALID_PRODUCER_EPOCH');
    const fenced = watch(pool.send(record('b')));
    await runtime.advance(10);
    expect(fenced.error).toMatchObject({ name: 'ProducerFencedError' });
    expect(pool.state).toBe('initializing');
    const next = watch(pool.send(record('c')));
    await runtime.advance(10);
    expect(next.value).toBeDefined();
    expect(transports).toHaveLength(2);
  });
});

describe('C16: while a producer pool has no producer yet', () => {
  test('sends wait for the producer, and are stored in the order in which they were called', async () => {
    const { create, open } = gate();
    const { pool, runtime, stored } = setUp({ create });
    const sends = [
      pool.send(record('0')),
      pool.sendBatch([record('1'), record('2')]),
      pool.partitionFor({ topic: 'payments', key: 'k', value: '' }),
      pool.send(record('3')),
    ];
    const all = watch(Promise.all(sends));
    await runtime.advance(10);
    expect(all).toEqual({});
    open();
    await runtime.settle();
    watch(pool.send(record('4')));
    await runtime.advance(10);
    expect(all.value).toHaveLength(4);
    expect(stored).toEqual(['0', '1', '2', '3', '4']);
  });

  test('when the caller changes a record’s buffers after calling send, the pool still sends the original bytes', async () => {
    const { pool, runtime, transports } = setUp();
    const buffers = ['key', 'value', 'header'].map((text) => Buffer.from(text));
    const [key, value, header] = buffers;
    const headers = { header: header! };
    const sent = watch(pool.send({ topic: 'payments', key: key!, value: value!, headers }));
    for (const buffer of buffers) buffer.fill('X');
    headers.header = Buffer.from('Y');
    await runtime.advance(10);
    expect(sent.value).toBeDefined();
    const text = Buffer.from(transports[0]!.only().batch.hex, 'hex').toString('latin1');
    for (const field of ['key', 'value', 'header']) expect(text).toContain(field);
    expect(text).not.toMatch(/X|Y/);
  });

  test('when a record is a class instance whose topic and value are getters, the pool still delivers it once the producer exists', async () => {
    class Payment {
      get topic(): string {
        return 'payments';
      }
      get value(): string {
        return '20.00 EUR';
      }
    }
    const { pool, runtime, stored } = setUp();
    watch(pool.send(new Payment()));
    await runtime.advance(10);
    expect(stored).toEqual(['20.00 EUR']);
  });

  test('enqueue throws BUFFER_FULL instead of waiting, and ready() resolves once the producer exists', async () => {
    const { pool, runtime, stored } = setUp();
    expect(() => pool.enqueue(record('a'))).toThrow(expect.objectContaining({ code: 'BUFFER_FULL' }));
    const ready = watch(pool.ready());
    await runtime.advance(10);
    expect(ready).toHaveProperty('value');
    expect(pool.enqueue(record('a'))).toBe(true);
    await runtime.advance(10);
    expect(stored).toEqual(['a']);
  });

  test("when the `create` function fails, waiting sends reject with deliveryStatus: 'not-stored', and the next send calls `create` again", async () => {
    const noBroker = new Error('no broker');
    const { pool, runtime } = setUp({ create: (made, usual) => (made === 0 ? Promise.reject(noBroker) : usual()) });
    const sent = watch(pool.send(record('a')));
    const batch = watch(pool.sendBatch([record('b')]));
    await runtime.settle();
    const expected = {
      name: 'DeliveryError',
      code: 'NO_PRODUCER',
      deliveryStatus: 'not-stored',
      retriable: true,
      topic: 'payments',
      partition: 0,
      cause: noBroker,
    };
    expect(sent.error).toMatchObject(expected);
    expect(batch.error).toMatchObject({ code: 'SEND_BATCH', results: [{ error: expected }] });
    const second = watch(pool.send(record('b')));
    await runtime.advance(10);
    expect(second.value).toBeDefined();
  });

  test.each([
    ['nothing', undefined, 'undefined'],
    ['an object', {}, 'an object (Object)'],
  ])(
    'when the `create` function returns %s instead of a producer, send rejects with an error that blames `create`',
    async (_what, made, named) => {
      const { pool, runtime } = setUp({ create: () => made });
      const sent = watch(pool.send(record('a')));
      await runtime.advance(1);
      expect(sent.error).toMatchObject({ code: 'NO_PRODUCER', retriable: false, cause: { fields: ['create'] } });
      expect((sent.error as Error).message).toContain(named);
      await pool.close();
    },
  );

  test('waiting sends reject if the `create` function throws or returns a closed producer, and the pool does not retry in a loop', async () => {
    const throwing = setUp({
      create: () => {
        throw new Error('no configuration');
      },
    });
    const sent = watch(throwing.pool.send(record('a')));
    await throwing.runtime.advance(1);
    expect((sent.error as Error).message).toContain('no configuration');
    let creates = 0;
    const closed = setUp({
      create: async (_made, usual) => {
        creates++;
        const producer = await usual();
        await producer.close();
        return producer;
      },
    });
    const refused = watch(closed.pool.send(record('a')));
    await closed.runtime.advance(10);
    expect((refused.error as Error).message).toContain('one that is closed');
    expect(creates).toBe(1);
  });

  test('C14: a send fails with NO_PRODUCER after waiting maxBlockMs', async () => {
    const { pool, runtime } = setUp({ create: () => never, maxBlockMs: 500 });
    const sent = watch(pool.send(record('a')));
    await runtime.advance(400);
    const later = watch(pool.send(record('b')));
    await runtime.advance(99);
    expect(sent).toEqual({});
    await runtime.advance(1);
    expect(sent.error).toMatchObject({ code: 'NO_PRODUCER', deliveryStatus: 'not-stored', retriable: true });
    expect(later).toEqual({});
    await runtime.advance(400);
    expect(later.error).toMatchObject({ code: 'NO_PRODUCER' });
  });

  test('a send keeps waiting for the producer after the process was paused for longer than maxBlockMs', async () => {
    const { create, open } = gate();
    const { pool, runtime, stored } = setUp({ create });
    watch(pool.send(record('a')));
    runtime.stall(600_000);
    await runtime.advance(100);
    open();
    await runtime.advance(10);
    expect(stored).toEqual(['a']);
  });

  test('the onPoolRefused hook can resend a record that the pool rejected, and the hook’s own errors count in hookFailures', async () => {
    const reported: unknown[] = [];
    const { pool, runtime, stored } = setUp({
      create: (made, usual) => (made === 0 ? Promise.reject(new Error('no broker')) : usual()),
      hooks: {
        onPoolRefused(refused, { name }) {
          reported.push([refused?.value ?? null, name]);
          if (refused === null) return Promise.reject(new Error('an async hook failed'));
          watch(pool.send(refused));
          throw new Error('a hook failed');
        },
      },
    });
    const sends = [pool.send(null as never), pool.send(record('a'))].map(watch);
    await runtime.advance(100);
    expect(sends).toMatchObject([{ error: { code: 'CONFIG' } }, { error: { code: 'NO_PRODUCER' } }]);
    expect(reported).toEqual([
      [null, 'ConfigError'],
      ['a', 'DeliveryError'],
    ]);
    expect(stored).toEqual(['a']);
    expect(pool.stats().hookFailures).toBe(2);
  });

  test('a send rejects with the abort reason when its signal is aborted', async () => {
    const { pool, runtime } = setUp({ create: () => never });
    const abort = new AbortController();
    const sent = watch(pool.send(record('a'), { signal: abort.signal }));
    await runtime.advance(10);
    expect(sent).toEqual({});
    abort.abort(new Error('enough'));
    await runtime.settle();
    expect(sent.error).toMatchObject({ message: 'enough' });
    await expect(pool.send(record('a'), { signal: abort.signal })).rejects.toThrow('enough');
  });
});

describe('C16: closing and flushing a producer pool', () => {
  test('close resolves after timeoutMs, and fails the sends that still wait for a producer', async () => {
    const { pool, runtime } = setUp({ create: () => never });
    const sent = watch(pool.send(record('a')));
    const closed = watch(pool.close({ timeoutMs: 100 }));
    await runtime.advance(99);
    expect(sent).toEqual({});
    await runtime.advance(2);
    expect(sent.error).toMatchObject({ code: 'PRODUCER_CLOSED', deliveryStatus: 'not-stored' });
    expect(closed).toHaveProperty('value');
  });

  test('close does not wait for a producer that no call waits for', async () => {
    const { pool, runtime } = setUp({ create: () => never, maxBlockMs: 60_000 });
    const sent = watch(pool.send(record('a')));
    await runtime.advance(59_000);
    const closed = watch(pool.close());
    await runtime.advance(999);
    expect([sent, closed]).toStrictEqual([{}, {}]);
    await runtime.advance(2);
    expect([sent, closed]).toMatchObject([{ error: { code: 'NO_PRODUCER' } }, { value: undefined }]);
    expect(closed).toHaveProperty('value');
  });

  test('C14: once 16 MiB have waited five seconds for a producer, further sends are refused at once', async () => {
    const { pool, runtime } = setUp({ create: () => never });
    const large = record('x'.repeat(1_000_000));
    const waiting = Array.from({ length: 17 }, () => watch(pool.send(large)));
    await runtime.advance(4_000);
    waiting.push(watch(pool.send(large)));
    await runtime.advance(1_100);
    await expect(pool.send(record('a'))).rejects.toMatchObject({ code: 'BUFFER_FULL' });
    expect(waiting).toEqual(waiting.map(() => ({})));
  });

  test('close delivers the records that were already waiting, and later sends are rejected', async () => {
    const { pool, runtime, stored } = setUp();
    const sent = watch(pool.send(record('a')));
    const closed = watch(pool.close());
    await runtime.advance(100);
    expect(sent.value).toBeDefined();
    expect(closed).toHaveProperty('value');
    expect(stored).toEqual(['a']);
    await expect(pool.send(record('b'))).rejects.toMatchObject({ code: 'PRODUCER_CLOSED' });
  });

  test('when the `create` function returns a producer after the pool has closed, the pool closes that producer at once', async () => {
    const { create, open } = gate();
    const { pool, runtime, transports } = setUp({ create });
    watch(pool.start());
    const closed = watch(pool.close({ timeoutMs: 10 }));
    await runtime.advance(10);
    expect(closed).toHaveProperty('value');
    open();
    await runtime.advance(10);
    expect(transports.map(({ isClosed }) => isClosed)).toEqual([true]);
  });

  test('flush and close resolve even if the pool has failed to create its producer', async () => {
    const { pool, runtime } = setUp({ create: () => Promise.reject(new Error('no broker')) });
    const sent = watch(pool.send(record('a')));
    await runtime.advance(1);
    expect(sent.error).toMatchObject({ code: 'NO_PRODUCER' });
    await pool.flush();
    await pool.close();
  });

  test('flush waits for records that are still waiting for the pool’s producer', async () => {
    const { pool, runtime, stored } = setUp();
    watch(pool.send(record('a')));
    const flushed = watch(pool.flush());
    await runtime.settle();
    await runtime.advance(100);
    expect(flushed).toHaveProperty('value');
    expect(stored).toEqual(['a']);
  });
});

describe('C16: calls to a producer pool before and after it has a producer', () => {
  test('once the producer exists, partitionFor answers at once, and sendBatch keeps its place among the sends', async () => {
    const { pool, runtime, stored, transports } = setUp();
    await runtime.runUntilSettled(pool.send(record('a')));
    expect(pool.partitionFor({ ...record('b'), partition: 2 })).toBe(2);
    watch(pool.sendBatch([record('b'), record('c')]));
    pool.enqueue(record('d'));
    await runtime.runUntilSettled(Promise.all([pool.start(), pool.ready(), pool.flush()]));
    expect(stored).toEqual(['a', 'b', 'c', 'd']);
    expect(transports).toHaveLength(1);
    expect(pool.health()).toMatchObject({ state: 'ready', canSend: true });
  });

  test('a send that is made while the pool hands its waiting calls to the producer does not overtake them', async () => {
    const { pool, runtime, stored } = setUp({
      create: async (_made, usual) => {
        const producer = await usual();
        const send = producer.send.bind(producer);
        // Like an instrumentation that writes an audit record through the same pool.
        producer.send = (sent, options) => {
          if (sent.value === 'a') watch(pool.send(record('audit')));
          return send(sent, options);
        };
        return producer;
      },
    });
    for (const value of ['a', 'b']) watch(pool.send(record(value)));
    await runtime.advance(10);
    expect(stored).toEqual(['a', 'b', 'audit']);
  });

  test('flush does not resolve while a record waits for the producer', async () => {
    const { create, open } = gate();
    const { pool, runtime, stored } = setUp({ create });
    watch(pool.send(record('a')));
    const flushed = watch(pool.flush().then(() => [...stored]));
    await runtime.advance(100);
    open();
    await runtime.advance(10);
    expect(flushed.value).toEqual(['a']);
  });

  test('a waiting call gets the producer’s answer, and an invalid record is refused without waiting', async () => {
    const { pool, runtime } = setUp();
    expect(() => pool.partitionFor({ topic: 7 } as never)).toThrow(ConfigError);
    const invalid = watch(pool.send({ topic: 7, value: 'a' } as never));
    expect(pool.health().pendingRecords).toBe(0);
    const asked = Promise.resolve(pool.partitionFor({ ...record('a'), partition: 2 }));
    const [partition, batch] = await runtime.runUntilSettled(Promise.all([asked, pool.sendBatch([record('a')])]));
    expect([partition, batch]).toMatchObject([2, [{ partition: 0, offset: 0n }]]);
    expect(invalid.error).toBeInstanceOf(ConfigError);
  });

  test('a record that waits keeps the time of its call, or its own timestamp', async () => {
    const { create, open } = gate();
    const { pool, runtime } = setUp({ create });
    const calledAtMs = runtime.wallClockMs();
    const sends = [pool.send(record('a')), pool.send({ ...record('b'), timestamp: calledAtMs - 5 })];
    await runtime.advance(1_000);
    open();
    const results = await runtime.runUntilSettled(Promise.all(sends));
    expect(results.map(({ timestamp }) => timestamp)).toEqual([calledAtMs, calledAtMs - 5]);
  });

  test('a signal still aborts a send after the pool has handed it to the producer', async () => {
    const { pool, runtime } = setUp();
    const abort = new AbortController();
    const sent = watch(pool.send({ topic: 'missing', value: 'a' }, { signal: abort.signal }));
    await runtime.advance(10);
    abort.abort(new Error('enough'));
    await runtime.settle();
    expect(sent.error).toMatchObject({ message: 'enough' });
  });

  test('a send that has stopped waiting leaves no listener or timer, and one that was aborted is never sent', async () => {
    const { pool, runtime, stored } = setUp();
    const [abort, unused] = [new AbortController(), new AbortController()];
    watch(pool.send(record('a'), { signal: abort.signal }));
    watch(pool.send(record('b'), { signal: unused.signal }));
    abort.abort();
    await runtime.advance(10);
    expect(stored).toEqual(['b']);
    expect(getEventListeners(unused.signal, 'abort')).toEqual([]);
    expect(runtime.pendingTasks).toBe(0);
  });

  test('onPoolRefused gets each record that the pool fails, and how long it waited', async () => {
    const refused: unknown[] = [];
    const { pool, runtime } = setUp({
      create: () => never,
      maxBlockMs: 500,
      hooks: { onPoolRefused: (own, _error, waitedMs) => void refused.push([own?.value ?? null, waitedMs]) },
    });
    await runtime.advance(100);
    expect(() => pool.enqueue(record('a'))).toThrow('ready()');
    watch(pool.send({ topic: 7, value: 'b' } as never));
    const sent = watch(pool.send({ topic: 'payments', value: 'c' }));
    const asked = watch(Promise.resolve(pool.partitionFor(record('d'))));
    await runtime.advance(500);
    expect(refused).toEqual([
      ['a', 0],
      [null, 0],
      ['c', 500],
    ]);
    expect(sent.error).toMatchObject({ partition: -1, message: expect.stringContaining('maxBlockMs (500 ms)') });
    expect(asked.error).toMatchObject({ code: 'NO_PRODUCER' });
  });

  test('without hooks, a refused record is no hook failure', async () => {
    const { pool } = setUp();
    expect(() => pool.enqueue(record('a'))).toThrow();
    expect(() => pool.guarantees).toThrow(expect.objectContaining({ code: 'NOT_STARTED', retriable: true }));
    expect(pool.stats().hookFailures).toBe(0);
  });

  test('health checks try to create the producer at most every five seconds, and not after close', async () => {
    let attempts = 0;
    const { pool, runtime } = setUp({ create: () => Promise.reject(new Error(`attempt ${++attempts}`)) });
    const counts = [];
    for (const waitMs of [1_000, 4_999, 1]) {
      await runtime.advance(waitMs);
      pool.health();
      await runtime.settle();
      counts.push(attempts);
    }
    expect(counts).toEqual([1, 1, 2]);
    await pool.close();
    await runtime.advance(5_000);
    expect(pool.health()).toMatchObject({
      state: 'closed',
      canSend: false,
      blocked: [],
      reason: expect.stringContaining('closed'),
    });
    await pool.ready();
    expect(attempts).toBe(2);
  });

  test('a fenced producer is closed when it is replaced', async () => {
    const { pool, runtime, transports } = setUp();
    await runtime.runUntilSettled(pool.start());
    transports[0]!.onProduce = (request) => request.refuse('INVALID_PRODUCER_EPOCH');
    watch(pool.send(record('a')));
    await runtime.advance(10);
    await runtime.runUntilSettled(pool.send(record('b')));
    expect(transports.map(({ isClosed }) => isClosed)).toEqual([true, false]);
  });

  test('while it closes, the pool refuses every call, and timeoutMs includes the wait for the producer', async () => {
    const { create, open } = gate();
    const { pool, runtime } = setUp({ create });
    await runtime.advance(1_000);
    const sent = watch(pool.send({ topic: 'missing', value: 'a' }));
    const closed = watch(pool.close({ timeoutMs: 100 }));
    await runtime.advance(60);
    expect(pool.state).toBe('closing');
    const refusal = expect.objectContaining({ code: 'PRODUCER_CLOSED' });
    expect(() => pool.enqueue(record('b'))).toThrow(refusal);
    expect(() => pool.partitionFor(record('b'))).toThrow(refusal);
    open();
    await runtime.advance(39);
    expect([sent, closed]).toStrictEqual([{}, {}]);
    await runtime.advance(1);
    expect([sent, closed]).toStrictEqual([{ error: refusal }, { value: undefined }]);
  });

  test('without timeoutMs, close waits for a slow broker to acknowledge the pending records', async () => {
    const { pool, runtime, transports } = setUp();
    await runtime.runUntilSettled(pool.start());
    transports[0]!.onProduce = (request) => runtime.schedule(20_000, () => request.respond());
    const sent = watch(pool.send(record('a')));
    await runtime.runUntilSettled(pool.close());
    expect(sent).toHaveProperty('value');
  });
});

describe('C15: a producer pool reports invalid input as a ConfigError', () => {
  const unreadable = {
    get topic(): string {
      throw new Error('boom');
    },
    value: 'a',
  };

  test.each([false, true])(
    'send, sendBatch and close reject invalid arguments, whether or not the pool has started (started: %s)',
    async (isUp) => {
      const { pool, runtime } = setUp();
      if (isUp) await Promise.all([pool.start(), runtime.advance(10)]);
      for (const options of [null, { timeoutMs: 1 }, { signal: 'x' }]) {
        await expect(pool.send(record('a'), options as never)).rejects.toBeInstanceOf(ConfigError);
      }
      for (const options of [null, { timeoutMs: 'x' }, { timeout: 1 }]) {
        await expect(pool.close(options as never)).rejects.toBeInstanceOf(ConfigError);
      }
      await expect(pool.send(unreadable)).rejects.toMatchObject({ code: 'CONFIG', fields: ['record'] });
      await expect(pool.send(null as never)).rejects.toMatchObject({ code: 'CONFIG' });
      await expect(pool.sendBatch('a' as never)).rejects.toMatchObject({ code: 'CONFIG' });
    },
  );

  test.each([
    [{}, 'create'],
    [{ create: () => never, size: 0 }, 'size'],
    [{ create: () => never, maxBlockMs: -1 }, 'maxBlockMs'],
    [{ create: () => never, maxBlockMs: 'x' }, 'maxBlockMs'],
    [{ create: () => never, hooks: { onPoolRefused: 1 } }, 'hooks.onPoolRefused'],
    [{ create: () => never, runtime: null }, 'runtime'],
    [{ create: () => never, runtime: {} }, 'runtime'],
  ])("when given the options %j, createProducerPool throws an error that names '%s' as invalid", (options, field) => {
    expect(() => createProducerPool(options as never)).toThrow(expect.objectContaining({ fields: [field] }));
  });
});
