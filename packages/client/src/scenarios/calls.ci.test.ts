import { replayDeadLetters } from '@sendonce/consumer';
import { memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { untilWith } from '@sendonce/test-services/until';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type Call, UnprocessableError } from '../index.ts';
import { billing, idsIn, order, start, useOwnSchema, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
const until = untilWith({ timeoutMs: 15_000 });
const keyed = (id: string) => ({ ...order(id), headers: { 'idempotency-key': `placed-${id}` } });
const records = async () =>
  (await db.query('SELECT name, result FROM sendonce.sendonce_dedup_v7_calls ORDER BY name')).rows;
const invoice = (client, id) => client.query('INSERT INTO invoices VALUES ($1)', [id]);
const deadLetters = (kafka) => kafka.records('billing.dlq').map(({ headers }) => String(headers['parked-error']));
const withDeadLetters = { ...billing, deadLetterTopic: 'billing.dlq', attempts: 1 };
const unavailable = () => Object.assign(new Error('503 from the provider'), { retriable: true });
const untilAborted = ({ signal }) =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('aborted'))));

async function replay({ transport }) {
  const producer = await createProducer({ transport: transport(), transactionalId: 'replay' });
  await replayDeadLetters({ transport: transport(), producer, topic: 'billing.dlq' });
  await producer.close();
}

describe('call', () => {
  it('is made once through retry topics, a replay and a duplicate, and its record goes with the commit', async () => {
    const { sendonce, kafka, warnings } = await start({ postgres: db });
    const charge = vi.fn(async () => ({ id: 'ch_1', at: new Date(0) }));
    const mail = vi.fn(async () => {});
    const seen = [];
    let isBroken = true;
    await sendonce.consume({
      ...billing,
      deadLetterTopic: 'billing.dlq',
      retryDelaysMs: [1],
      async handle(_, { call, client, publish }) {
        const [charged, mailed] = await Promise.all([call('charge', charge), call('mail', mail)]);
        seen.push([charged, mailed]);
        await invoice(client, charged.id);
        await publish({ topic: 'invoices', value: charged.id });
        if (isBroken) throw new Error('a bug');
      },
    });
    await sendonce.publish(keyed('a'));
    await until(() => expect(deadLetters(kafka)).toHaveLength(1));
    expect(await records()).toEqual([
      { name: '\x1fcharge', result: expect.stringContaining('fingerprint') },
      { name: '\x1fmail', result: expect.stringContaining('fingerprint') },
      { name: 'charge', result: '{"id":"ch_1","at":"1970-01-01T00:00:00.000Z"}' },
      { name: 'mail', result: null },
    ]);

    isBroken = false;
    await replay(sendonce);
    await sendonce.publish(keyed('a'));
    await sendonce.idle();
    expect(seen).toEqual(Array(3).fill([{ id: 'ch_1', at: '1970-01-01T00:00:00.000Z' }, undefined]));
    expect([charge.mock.calls.length, mail.mock.calls.length]).toEqual([1, 1]);
    expect(await idsIn(db, 'invoices')).toEqual(['ch_1']);
    expect(kafka.records('invoices')).toHaveLength(1);
    expect(await records()).toEqual([]);
    expect(warnings()).not.toContain('SENDONCE_CALLS_NOT_RECORDED');
  });

  it.each([
    ['Postgres', { postgres: db }, undefined, 0],
    ['a lease store', {}, { store: memoryStore() }, 0],
    ['no database', {}, undefined, 1],
    ['dedup: false', { postgres: db }, false, 1],
  ])('has the keys of every release with %s', async (_, options, dedup, warned) => {
    const { sendonce, warnings } = await start(options);
    const keys = [];
    const handle = async ({ value }, { call }) => {
      for (const name of ['charge', 'mail'])
        keys.push(`${value.id} ${name} ${await call(name, ({ idempotencyKey }) => idempotencyKey)}`);
    };
    await sendonce.consume({ ...billing, dedup, handle });
    await sendonce.publish([keyed('a'), keyed('b')]);
    await sendonce.idle();
    // Providers keep these. They must never change.
    expect(keys.sort()).toEqual([
      'a charge 0f3dec2a-b703-86ec-8a06-a774fbf21b6c',
      'a mail 9a3c5c9b-ea93-8a2d-8eb5-e8ad0464adfa',
      'b charge 839d3c2f-37dc-8070-8ee2-35fc839f3a7b',
      'b mail 8516345c-3b5b-8b2c-882c-92781908d5c8',
    ]);
    expect(warnings().filter((code) => code === 'SENDONCE_CALLS_NOT_RECORDED')).toHaveLength(warned);
  });

  it('keeps the key of a message without one through a retry topic and a replay, and differs by group', async () => {
    const { sendonce, kafka } = await start();
    const keys = { billing: [], audit: [] };
    const handlerOf =
      (group) =>
      async (_, { call }) => {
        await call('charge', ({ idempotencyKey }) => keys[group].push(idempotencyKey));
        if (group === 'billing' && keys.billing.length < 3) throw new Error('a bug');
      };
    await sendonce.consume({
      ...billing,
      deadLetterTopic: 'billing.dlq',
      retryDelaysMs: [1],
      handle: handlerOf('billing'),
    });
    await sendonce.consume({ ...billing, groupId: 'audit', handle: handlerOf('audit') });
    await sendonce.producer.send({ topic: 'orders', value: '{}' });
    await until(() => expect(deadLetters(kafka)).toHaveLength(1));
    await replay(sendonce);
    await sendonce.idle();
    expect(keys.billing).toEqual(Array(3).fill(keys.billing[0]));
    expect(keys.audit[0]).not.toBe(keys.billing[0]);
  });

  it.each([
    ['Postgres', { postgres: db }],
    ['no database', {}],
  ])('waits out retriable errors and timeouts without using attempts, with %s', async (_, options) => {
    const { sendonce, kafka } = await start(options);
    const attempts = [];
    const reasons = [];
    const work = vi.fn().mockRejectedValueOnce(unavailable()).mockImplementationOnce(untilAborted);
    const consumer = await sendonce.consume({
      ...withDeadLetters,
      async handle(_, { call, attempt }) {
        attempts.push(attempt);
        reasons.push(JSON.stringify(consumer.health()));
        await call('charge', work, { timeoutMs: 20 }).catch((cause) => {
          throw new Error('not charged', { cause });
        });
      },
    });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect(attempts).toEqual([1, 1, 1]);
    expect(reasons[1]).toMatch(/The call \\"charge\\" has to wait, and is tried again: an error without a code/);
    expect(reasons[2]).toContain('took longer than its timeoutMs (20)');
    expect(deadLetters(kafka)).toEqual([]);
  });

  it('times out under fake timers too', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const { sendonce } = await start();
    const work = vi.fn().mockImplementationOnce(untilAborted);
    await sendonce.consume({ ...billing, handle: (_, { call }) => call('charge', work, { timeoutMs: 20 }) });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect(work).toHaveBeenCalledTimes(2);
  });

  it('is left to finish by close(), and named by health() meanwhile', async () => {
    const { sendonce } = await start({ postgres: db });
    const response = Promise.withResolvers<string>();
    const signals = [];
    const consumer = await sendonce.consume({
      ...billing,
      async handle(_, { call, client, signal }) {
        await invoice(client, await call('charge', (own) => signals.push(signal, own.signal) && response.promise));
      },
    });
    await sendonce.publish(order('a'));
    await until(() => expect(JSON.stringify(consumer.health())).toContain('The call \\"charge\\" has not returned'));
    const closing = sendonce.close();
    await until(() => expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]));
    response.resolve('ch_1');
    await closing;
    expect(await idsIn(db, 'invoices')).toEqual(['ch_1']);
  });

  it('is aborted when the drain time ends, and a handler that catches that commits nothing', async () => {
    const { sendonce, logs } = await start({ postgres: db });
    const work = vi.fn(untilAborted);
    const ended = Promise.withResolvers<void>();
    const consumer = await sendonce.consume({
      ...billing,
      dedup: { hooks: { onOutcome: () => ended.resolve() } },
      handle: (_, { call, client }) => call('charge', work).catch(() => invoice(client, 'declined')),
    });
    await sendonce.publish(order('a'));
    await until(() => expect(work).toHaveBeenCalled());
    await consumer.close({ timeoutMs: 50 });
    expect(logs.find(({ code }) => code === 'SENDONCE_DRAIN_TIMEOUT').message).toContain('The call "charge" has not');
    await ended.promise;
    expect(work.mock.calls[0][0].signal.reason).toMatchObject({
      code: 'PARTITION_REVOKED',
      message: expect.stringContaining('shutdown'),
    });
    expect(await idsIn(db, 'invoices')).toEqual([]);
  });

  it.each(['thrown', 'caught'])('dead-letters misuse with advice, %s', async (how) => {
    const work = vi.fn();
    const cases: [RegExp, (context: { call: Call; client; publish }) => unknown][] = [
      [/after a write/, ({ call, client }) => invoice(client, 'a').then(() => call('x', work))],
      [/after a publish/, ({ call, publish }) => publish({ topic: 'invoices', value: 1 }).then(() => call('x', work))],
      [
        /after a write or a lock/,
        ({ call, client }) => client.query('SELECT FROM orders FOR UPDATE').then(() => call('x', work)),
      ],
      [/two calls named "x"/, ({ call }) => call('x', () => 1).then(() => call('x', work))],
      [/function of a call used the transaction/, ({ call, client }) => call('x', () => invoice(client, 'a'))],
      [/65538 bytes, and the limit is 65536/, ({ call }) => call('x', () => 'é'.repeat(32_768))],
      [/it is a Response/, ({ call }) => call('x', () => new Response())],
      [/"n" is BigInt/, ({ call }) => call('x', () => ({ n: 1n }))],
      [/name must be/, ({ call }) => call('a\0', work)],
      [/timeoutMs must be/, ({ call }) => call('x', work, { timeoutMs: 0 })],
      [/not awaited/, ({ call }) => void call('x', () => Promise.reject(new Error('not awaited')))],
      [
        /declined/,
        ({ call }) =>
          call('x', () => Promise.reject(unavailable())).catch((cause) =>
            Promise.reject(new UnprocessableError('declined', { cause })),
          ),
      ],
    ];
    const { sendonce, kafka } = await start({ postgres: db });
    await sendonce.consume({
      ...withDeadLetters,
      handle({ value }, context) {
        const running = cases[value.total][1](context);
        // The last two are the provider's errors, which a handler may catch.
        const isCaught = how === 'caught' && value.total < cases.length - 2;
        return isCaught ? running.catch(() => context.call('fallback', work)).catch(() => {}) : running;
      },
    });
    await sendonce.publish(cases.map((_, index) => order('a', index)));
    await sendonce.idle();
    expect(deadLetters(kafka)).toEqual(cases.map(([text]) => expect.stringMatching(text)));
    expect(work).not.toHaveBeenCalled();
    expect(await idsIn(db, 'invoices')).toEqual([]);
  });

  it('stops the sharing of transactions, and is made once', async () => {
    const { sendonce, warnings } = await start({ postgres: db });
    await sendonce.publish([0, 1, 2, 3].map((total) => order('a', total)));
    await sendonce.relay.flush();
    const work = vi.fn(() => 'charged');
    await sendonce.consume({
      ...withDeadLetters,
      messagesPerTransaction: 10,
      handle: async ({ value }, { call, client }) =>
        invoice(client, value.total === 0 ? 'free' : await call('charge', work).catch(() => 'declined')),
    });
    await sendonce.idle();
    expect(await idsIn(db, 'invoices')).toEqual(['charged', 'charged', 'charged', 'free']);
    expect(work).toHaveBeenCalledTimes(3);
    expect(warnings()).toContain('SENDONCE_SHARING_STOPPED');
  });

  it('is refused in a batch', async () => {
    const { sendonce, kafka } = await start({ postgres: db });
    await sendonce.consume({ ...withDeadLetters, handle: undefined, handleBatch: (_, { call }) => call('x', () => 1) });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect(deadLetters(kafka)).toEqual([expect.stringContaining('handleBatch cannot use call')]);
  });

  it('makes statements wait for running calls, and may be repeated after it has failed', async () => {
    const { sendonce } = await start({ postgres: db });
    const steps = [];
    await sendonce.consume({
      ...billing,
      async handle(_, { call, client }) {
        await call('slow', () => Promise.reject(new Error('once')), { maxWaitMs: 0 }).catch(() => {});
        const first = call('quick', () => 'a');
        await Promise.all([
          first.then((id) => invoice(client, id)).then(() => steps.push('statement')),
          call('slow', () => first.then(() => db.query('SELECT 1')).then(() => steps.push('slow')), { maxWaitMs: 0 }),
        ]);
      },
    });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect(steps).toEqual(['slow', 'statement']);
    expect(await idsIn(db, 'invoices')).toEqual(['a']);
  });

  it('waits for its table instead of calling unrecorded', async () => {
    await useOwnSchema(db);
    const { sendonce, kafka } = await start({ postgres: db });
    const work = vi.fn(() => 'ch_1');
    const consumer = await sendonce.consume({
      ...withDeadLetters,
      handle: async (_, { call, client }) => invoice(client, await call('charge', work).catch(() => 'declined')),
    });
    await db.exec(
      'DROP TABLE sendonce.sendonce_dedup_v7_calls; DELETE FROM sendonce.sendonce_dedup_versions WHERE version >= 7',
    );
    await sendonce.publish(order('a'));
    await until(() =>
      expect(JSON.stringify(consumer.health())).toMatch(/charge.*tables are missing or outdated.*ensureSchema/),
    );
    expect(work).not.toHaveBeenCalled();
    await start({ postgres: db, kafka });
    await sendonce.idle();
    expect(await idsIn(db, 'invoices')).toEqual(['ch_1']);
    expect(deadLetters(kafka)).toEqual([]);
  });
});

describe('dedup: false', () => {
  it('handles duplicates, stores no keys, and publishes through the outbox', async () => {
    const { sendonce, kafka } = await start({ postgres: db });
    const handle = vi.fn((_, { publish }) => publish({ topic: 'invoices', value: 1 }));
    await sendonce.consume({ ...billing, dedup: false, handle });
    await sendonce.publish([keyed('a'), keyed('a')]);
    await sendonce.idle();
    expect(handle.mock.calls[0][1]).not.toHaveProperty('client');
    expect(kafka.records('invoices')).toHaveLength(2);
    expect((await db.query('SELECT FROM sendonce.sendonce_dedup_keys')).rows).toEqual([]);
  });
});
