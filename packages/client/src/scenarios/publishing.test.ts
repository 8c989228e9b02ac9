/** Which transaction an event commits with, in which order, and under which idempotency key. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { memoryStore } from '@sendonce/consumer-dedup';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { currentContext, defineTopic, outside } from '../index.ts';
import { poolForPGlite } from '../testkit/joined-pool.testkit.ts';
import { idsIn, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
const invoice = (value, more = {}) => ({ topic: 'invoices', key: 'k', value, ...more });
const later = (name) => invoice(name, { idempotencyKey: name, delayMs: 3_600_000 });
const undo = () => Promise.reject('undo');
const ignore = () => {};
const codeOf = (promise) => promise.then(ignore, (error) => error.code ?? error);
const withCodec = (encode) => {
  const topic = defineTopic('invoices', { events: { made: z.object({ id: z.string() }) }, codec: { encode } });
  return (id) => topic.event('made', { id });
};

async function setUp(options = { postgres: db }) {
  const topics = { orders: { partitions: 1 }, invoices: { partitions: 1 }, dead: { partitions: 1 } };
  const service = await start({ kafka: createMemoryCluster({ brokers: 1, topics }), ...options });
  const { sendonce, kafka } = service;
  return {
    ...service,
    /** Has these orders handled. Each has its value as its idempotency key. */
    async deliver(orders, consuming) {
      await sendonce.producer.sendBatch(
        [...orders].map((value) => ({ topic: 'orders', value, headers: { 'idempotency-key': value, tenant: 't' } })),
      );
      await sendonce.consume({ groupId: 'billing', topics: ['orders'], deadLetterTopic: 'dead', ...consuming });
      await sendonce.idle();
    },
    async sent() {
      await sendonce.idle();
      return kafka.records('invoices').map(({ value }) => String(value));
    },
    keys: () => kafka.records('invoices').map(({ headers }) => headers['idempotency-key']),
    delayed: async () => (await sendonce.outbox.stats()).delayed,
  };
}

describe('O1: an event and a cancellation commit or roll back', () => {
  it.each([
    ['its function’s', (_, context) => [context]],
    ['the client’s', (sendonce) => [sendonce]],
    ['the current context’s', () => [currentContext()]],
    ['the client’s in `outside`, which name it', (sendonce, { client }) => [sendonce, { transaction: client }]],
  ])('with a transaction, if the functions are %s', async (_, choose) => {
    const { sendonce, sent, delayed, warnings } = await setUp();
    await sendonce.publish(later('reminder'));
    const work = (value) => async (context) => {
      const [{ publish, cancel }, options] = choose(sendonce, context);
      const run = options ? outside : (call) => call();
      await run(() => publish(invoice(value), options));
      return [await run(() => cancel('reminder', options)), await run(() => cancel('absent', options))];
    };
    await expect(sendonce.transaction((context) => work('undone')(context).then(undo))).rejects.toBe('undo');
    expect(await delayed()).toBe(1);
    expect(await sendonce.transaction(work('kept'))).toEqual([true, false]);
    expect([await sent(), await delayed(), warnings()]).toEqual([['kept'], 0, []]);
  });

  it('with a handler, and with its inner transactions', async () => {
    const { sendonce, deliver, sent, keys } = await setUp();
    await deliver('a', {
      async handle(_, { publish, attempt }) {
        await publish(invoice(`own ${attempt}`));
        const inner = (name) => async (context) => {
          await context.client.query('INSERT INTO invoices VALUES ($1)', [`${name} ${attempt}`]);
          await context.publish(invoice(`${name} ${attempt}`));
          await sendonce.publish(invoice(`${name} by the client`));
          await currentContext().publish(invoice(`${name} in context`));
          await publish(invoice(`${name} by the handler`));
        };
        await sendonce.transaction((context) => inner('undone')(context).then(undo)).catch(ignore);
        await sendonce.transaction(inner('kept'));
        if (attempt === 1) throw new Error('declined');
      },
    });
    expect(await sent()).toEqual(['own 2', 'kept 2', 'kept by the client', 'kept in context', 'kept by the handler']);
    expect([await idsIn(db, 'invoices'), new Set(keys()).size]).toEqual([['kept 2'], 5]);
  });

  it('with the application’s own transaction, or else have committed when the call resolves', async () => {
    const { sendonce, sent, delayed } = await setUp();
    await sendonce.publish([later('a'), later('b')]);
    expect([await sendonce.cancel('a'), await sendonce.cancel('a'), await delayed()]).toEqual([true, false, 1]);
    const work = (value) => async (transaction) => {
      await sendonce.publish(invoice(value), { transaction });
      return sendonce.cancel('b', { transaction });
    };
    await db.transaction((tx) => work('undone')(tx).then(undo)).catch(ignore);
    expect([await db.transaction(work('kept')), await sent(), await delayed()]).toEqual([true, ['kept'], 0]);
  });
});

it.each([
  ['BEGIN, publish, ROLLBACK', 'an event for "invoices"'],
  ['publish, BEGIN, cancel, ROLLBACK', 'a cancel'],
  ['BEGIN, SAVEPOINT s, pause, publish, pause, cancel, ROLLBACK TO s, COMMIT', 'an event'],
])('O1: on a connection of a joined pool, %s fails, and sends nothing', async (program, what) => {
  const { sendonce, sent } = await setUp();
  const running = sendonce.transaction(async ({ publish, cancel }) => {
    const connection = await poolForPGlite().connect();
    const steps = {
      publish: () => publish(later('a')),
      cancel: () => cancel('a'),
      pause: () => new Promise(setImmediate),
    };
    for (const step of program.split(', ')) await (steps[step]?.() ?? connection.query(step));
  });
  await expect(running).rejects.toThrow(`nothing says whether ${what}`);
  await sendonce.outbox.makeDue();
  expect(await sent()).toEqual([]);
});

describe('nothing is published, and the caller learns why,', () => {
  it.each([
    [{ transaction: undefined }, 'CONFIG'],
    [{ transaction: null }, 'CONFIG'],
    [{ tx: 'misspelt' }, 'CONFIG'],
  ])('for the options %j', async (options, code) => {
    const { sendonce, sent, delayed } = await setUp();
    await sendonce.publish(later('a'));
    const calls = () =>
      Promise.all([sendonce.publish(invoice('a'), options), sendonce.cancel('a', options)].map(codeOf));
    expect([await calls(), await sendonce.transaction(calls)]).toEqual(Array(2).fill([code, code]));
    expect([await sent(), await delayed()]).toEqual([[], 1]);
  });

  it('if the COMMIT fails', async () => {
    const { sendonce, sent } = await setUp();
    await db.exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'refused'; END $$;
      CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON sendonce.sendonce_outbox INITIALLY DEFERRED
      FOR EACH ROW EXECUTE FUNCTION refuse()`);
    await expect(sendonce.publish(invoice('a'))).rejects.toThrow('refused');
    await expect(sendonce.transaction(({ publish }) => publish(invoice('b')))).rejects.toThrow('refused');
    expect(await sent()).toEqual([]);
  });

  it('if an invalid event was not awaited, in a transaction or in an inner one', async () => {
    const { sendonce, sent } = await setUp();
    const work = async ({ publish }) => {
      await publish(invoice('valid'));
      void publish(invoice('invalid', { topic: 'no spaces' }));
    };
    expect(await codeOf(sendonce.transaction(work))).toBe('CONFIG');
    expect(await sendonce.transaction(() => codeOf(sendonce.transaction(work)))).toBe('CONFIG');
    expect(await sent()).toEqual([]);
  });

  it('if a transaction’s functions are called after its rollback', async () => {
    const { sendonce, sent } = await setUp();
    const { publish } = await sendonce.transaction((context) => Promise.reject(context)).catch((context) => context);
    expect([await codeOf(publish(invoice('late'))), await sent()]).toEqual(['TRANSACTION_CLOSED', []]);
  });

  it('if the client only reads from Kafka', async () => {
    const { sendonce, kafka } = await setUp({ readOnlyKafka: true });
    await expect(sendonce.publish(invoice('a'))).rejects.toThrow(/readOnlyKafka. Use another client/);
    const withOutbox = await setUp({ kafka, postgres: db, readOnlyKafka: true });
    await expect(withOutbox.sendonce.publish(invoice('a'))).rejects.toThrow('Pass relay: false');
  });

  it('if a delay, a cancellation or a transaction needs Postgres', async () => {
    const { sendonce, sent } = await setUp({});
    const calls = [
      sendonce.publish([invoice('a'), invoice('b', { delayMs: 0 })]),
      sendonce.publish(invoice('a', { at: 0 })),
      sendonce.publish(invoice('a'), { transaction: {} }),
      sendonce.cancel('a'),
      sendonce.transaction(ignore),
    ];
    const errors = await Promise.all(calls.map((call) => call.catch((error) => error)));
    expect([errors, await sent()]).toMatchObject([calls.map(() => ({ code: 'CONFIG', fields: ['postgres'] })), []]);
  });

  it.each([1, 2])('if Kafka refuses the last of %i events that are sent directly', async (count) => {
    const { sendonce, kafka, sent } = await setUp({});
    kafka.faults.injectError(protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, { topic: 'invoices' });
    const events = [{ topic: 'orders', value: 'a' }, invoice('b')].slice(-count);
    await expect(sendonce.publish(events)).rejects.toMatchObject({
      code: count === 1 ? 'AUTHORIZATION' : 'SEND_BATCH',
    });
    expect(await sent()).toEqual([]);
  });
});

describe('code that its function has left running', () => {
  /** Returns a function that runs `work` in the caller's async context, and resolves to its error's code. */
  function deferred(work) {
    const { promise, resolve } = Promise.withResolvers();
    const outcome = codeOf(promise.then(work));
    return () => {
      resolve(null);
      return outcome;
    };
  }

  it.each([
    ['commits by itself once the transaction has committed', ignore, [undefined, ['a', 'b'], []]],
    ['is refused once the transaction has failed', undo, ['TRANSACTION_CLOSED', [], ['SENDONCE_LATE_WORK']]],
  ])('%s', async (_, end, expected) => {
    const { sendonce, sent, warnings } = await setUp();
    const work = async () => {
      await sendonce.publish(invoice('a'));
      await sendonce.transaction(({ publish }) => publish(invoice('b')));
    };
    let runLate = ignore;
    const ending = sendonce.transaction(() => {
      runLate = deferred(work);
      return end();
    });
    await ending.catch(ignore);
    expect([await runLate(), await sent(), warnings()]).toEqual(expected);
  });

  it('cannot open a transaction once its handler has failed, whether or not that handler has opened one', async () => {
    const { sendonce, deliver, sent } = await setUp();
    const late = [];
    const publishIn = (value) => () => sendonce.transaction(({ publish }) => publish(invoice(value)));
    await deliver('a', {
      async handle(_, { attempt }) {
        await publishIn('a')();
        if (attempt > 1) return;
        late.push(deferred(publishIn('branch')));
        throw new Error('declined');
      },
    });
    await sendonce.consume({
      ...{ groupId: 'audit', topics: ['invoices'] },
      handle: () => late.length === 1 && late.push(deferred(publishIn('timer'))) && undo(),
    });
    await sendonce.idle();
    expect([await late[0](), await late[1]()]).toEqual(['TRANSACTION_CLOSED', 'TRANSACTION_CLOSED']);
    expect(await sent()).toEqual(['a']);
  });

  it('commits by itself, with a warning, once its refusals have failed two other runs', async () => {
    const { sendonce, deliver, sent, warnings } = await setUp();
    let inFailed = ignore;
    const failing = sendonce.transaction(() => {
      inFailed = AsyncLocalStorage.snapshot();
      return undo();
    });
    await failing.catch(ignore);
    const publish = (value) => inFailed(() => sendonce.publish(invoice(value)));
    let runs = 0;
    await deliver('a', { handle: () => ++runs <= 2 && publish('refused') });
    await publish('a');
    expect([await sent(), warnings().at(-1)]).toEqual([['a'], 'SENDONCE_ESCAPED_WRITE']);
  });

  it('cannot publish once the client is closing, while a running transaction still can', async () => {
    const { sendonce, kafka } = await setUp();
    let runLate = ignore;
    await sendonce.transaction(() => {
      runLate = deferred(() => sendonce.publish(invoice('late')));
    });
    await sendonce.transaction(async () => {
      await sendonce.close();
      await new Promise(setImmediate);
      expect(await runLate()).toBe('CLIENT_CLOSED');
      await sendonce.publish(invoice('running'));
    });
    await sendonce.close();
    expect(kafka.records('invoices')).toMatchObject([{ value: 'running' }]);
  });
});

describe('events with a codec', () => {
  it('keep the order of their calls, also after one that the codec has refused', async () => {
    const { sendonce, sent } = await setUp();
    const event = withCodec(async ({ id }) => {
      if (id === 'slow') await new Promise(setImmediate);
      if (id === 'bad') throw new Error('no such field');
      return id;
    });
    const codes = await sendonce.transaction(({ publish }) =>
      Promise.all([[event('slow'), event('a')], event('bad'), event('b')].map((each) => codeOf(publish(each)))),
    );
    await sendonce.publish([event('slow'), event('alone')]);
    expect([codes[1], await sent()]).toEqual(['CONFIG', ['slow', 'a', 'b', 'slow', 'alone']]);
  });

  it.each([
    ['an outage makes the handler wait', 'ECONNREFUSED', ['a'], 0],
    ['any other error leaves it its own failure', 'INVALID', [], 1],
  ])('may fail under a handler that throws its own error: %s', async (_, code, values, deadLetters) => {
    const { kafka, deliver, sent } = await setUp({});
    const encode = vi.fn(({ id }) => id).mockRejectedValueOnce(Object.assign(new Error('codec'), { code }));
    const event = withCodec(encode)('a');
    const handle = (_, { publish }) => publish(event).catch(() => Promise.reject(new Error('billing failed')));
    await deliver('a', { handle, attempts: 1 });
    const reasons = kafka.records('dead').map(({ headers }) => JSON.stringify(headers));
    expect([await sent(), reasons]).toEqual([
      values,
      Array(deadLetters).fill(expect.stringContaining('billing failed')),
    ]);
  });

  describe('that are still being encoded at a rollback to a savepoint', () => {
    /** An object of an ORM, which hides its connection. */
    const hiding = (client) => ({ query: (...args) => client.query(...args) });

    /** Publishes an event, and runs `meanwhile` during its encoding. Resolves to the code of the error of `publish`. */
    async function publishDuring(publish, meanwhile) {
      const { promise, resolve } = Promise.withResolvers();
      const outcome = codeOf(publish(withCodec(({ id }) => promise.then(() => id))('a')));
      await meanwhile();
      resolve(null);
      return outcome;
    }

    it.each([
      ['a SQL client', (client) => client],
      ['an ORM’s transaction', hiding],
    ])('are refused, and the transaction goes on, with %s', async (_, transactionOf) => {
      const { sendonce, sent } = await setUp();
      const code = await sendonce.transaction(async ({ client, publish }) => {
        await publish(invoice('kept'));
        await client.query('SAVEPOINT s');
        const publishing = (event) => publish(event, { transaction: transactionOf(client) });
        return publishDuring(publishing, () => client.query('ROLLBACK TO s'));
      });
      expect([code, await sent()]).toEqual(['TRANSACTION_MISUSED', ['kept']]);
    });

    it('are published if that was a parallel transaction’s, or fail the outer one if that is unknown', async () => {
      const { sendonce, sent } = await setUp();
      const run = (transactionOf, inner = ignore) =>
        sendonce.transaction(() => {
          const [begun, failed] = [Promise.withResolvers(), Promise.withResolvers()];
          const publishing = sendonce.transaction(({ client, publish }) =>
            publishDuring(
              (event) => publish(event, { transaction: transactionOf(client) }),
              () => {
                begun.resolve(null);
                return failed.promise.then(() => inner(client));
              },
            ),
          );
          const failing = sendonce.transaction(() => begun.promise.then(undo)).catch(failed.resolve);
          return Promise.all([publishing.catch(ignore), failing]);
        });
      expect(await codeOf(run(hiding))).toBe('TRANSACTION_MISUSED');
      const same = (client) => client;
      const [ownRollback] = await run(same, (client) => client.exec('SAVEPOINT s; ROLLBACK TO s'));
      expect([ownRollback, await sent()]).toEqual(['TRANSACTION_MISUSED', []]);
      await run(same);
      expect(await sent()).toEqual(['a']);
    });
  });
});

describe('O4: idempotency keys', () => {
  it.each([
    ['through the outbox', { postgres: db }],
    ['directly', {}],
  ])('of a batch’s events that go %s are those of their own messages, on every run', async (_, options) => {
    const { deliver, keys } = await setUp(options);
    await deliver('ab', {
      dedup: false,
      async handleBatch(messages, { publish }) {
        // After the failure, each message is handled alone.
        if (messages.length === 1) return publish(invoice('same'), { message: messages[0] });
        await publish([invoice('same'), invoice('same')], { message: messages.toReversed() });
        throw new Error('declined');
      },
    });
    const [b, a] = keys();
    expect([keys(), new Set(keys()).size]).toEqual([[b, a, a, b], 2]);
  });

  it('of direct events are their own, or the producer’s choice, or else all different', async () => {
    const idempotencyKey = ({ value }) => (value === 'chosen' ? 'by the option' : undefined);
    const { sendonce, sent, keys } = await setUp({ producer: { idempotencyKey }, generatedKeys: 'time-ordered' });
    await sendonce.publish([
      invoice('chosen', { idempotencyKey: 'own' }),
      invoice('chosen'),
      invoice('a'),
      invoice('a'),
    ]);
    expect(await sent()).toEqual(['chosen', 'chosen', 'a', 'a']);
    const generated = expect.stringMatching(/^.{14}7/);
    expect([keys(), new Set(keys()).size]).toEqual([['own', 'by the option', generated, generated], 4]);
  });

  it('are the producer’s choice in a handler too, instead of derived ones', async () => {
    const { deliver, keys } = await setUp({ producer: { idempotencyKey: () => 'chosen' } });
    await deliver('a', { handle: (_, { publish }) => publish(invoice('a')) });
    expect(keys()).toEqual(['chosen']);
  });

  it('stay the same if a transaction in a handler without one runs again after a deadlock', async () => {
    const { sendonce, deliver, keys } = await setUp({ postgres: db });
    let runs = 0;
    await deliver('a', {
      dedup: false,
      async handle(_, { attempt }) {
        await sendonce.transaction(async ({ client, publish }) => {
          await publish(invoice('a'));
          if (++runs === 1) await client.query("DO $$ BEGIN RAISE USING ERRCODE = 'deadlock_detected'; END $$");
        });
        if (attempt === 1) throw new Error('declined');
      },
    });
    expect([runs, keys().length, new Set(keys()).size]).toEqual([3, 2, 1]);
  });

  it('are not copied from the handled message, even if a shared queue runs the job in another handler', async () => {
    const { sendonce, deliver, keys } = await setUp({});
    const copy = (headers) => invoice('a', { headers: [...headers].map(([name, value]) => [name, String(value)]) });
    const [job, done] = [Promise.withResolvers(), Promise.withResolvers()];
    await sendonce.consume({
      ...{ groupId: 'worker', topics: ['dead'], dedup: { store: memoryStore() } },
      handle: () => job.promise.then((run) => run()).then(done.resolve),
    });
    await sendonce.publish({ topic: 'dead', value: 'work' });
    await deliver('a', {
      dedup: { store: memoryStore() },
      async handle({ headers }, { publish }) {
        await sendonce.publish(copy(headers));
        job.resolve(() => publish(copy(headers)));
        await done.promise;
      },
    });
    expect([new Set(keys()).size, keys().includes('a')]).toEqual([2, false]);
  });
});

it.each([
  [(run) => ({ topic: ['orders', 'invoices'][run], key: null }), 'published to "invoices" only'],
  [(run) => ({ key: Uint8Array.of(0xfe + run) }), 'with key "ÿ" only'],
  [(run) => ({ idempotencyKey: `€${run}` }), 'with key "k" and with idempotency key "€1" only'],
])('rerunHandlers notices an event whose topic or keys differ in the second run (%#)', async (fieldsOf, text) => {
  const { deliver } = await setUp({ postgres: db, rerunHandlers: true });
  let runs = 0;
  const handle = (_, { publish }) => publish(invoice('a', fieldsOf(runs++)));
  await expect(deliver('a', { handle })).rejects.toThrow(text);
});
