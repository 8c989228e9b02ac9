/** `onGiveUp` refunds once, and nothing pays after it. test/giving-up-kills.ci.test.ts has the crashes. */
import { memoryStore } from '@sendonce/consumer-dedup';
import { until } from '@sendonce/test-services/until';
import { describe, expect, it, vi } from 'vitest';
import { currentContext, NotYetError } from '../index.ts';
import { fail, refusal, usePayouts } from '../testkit/payouts.testkit.ts';

const start = usePayouts();
const entry = (value) => ({ topic: 'ledger', value });
const refund = ({ value }, { publish }) => publish(entry(`refunded ${value}`));
const timedOut = () => Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' });

/** A handler whose call the bank refuses, until the account exists. */
function bank() {
  const state = {
    hasAccount: false,
    paid: [] as string[],
    handle: ({ value }, { call }) =>
      call('bank', () => {
        if (!state.hasAccount) throw refusal();
        state.paid.push(String(value));
      }),
  };
  return state;
}

describe.each(['Postgres', 'Redis'])('on %s', (store) => {
  it('a refused payout is refunded once, and no copy or rewind pays it', async () => {
    const service = await start(store);
    const payouts = bank();
    const onGiveUp = vi.fn(refund);
    const consumer = await service.consume({ handle: payouts.handle, onGiveUp });
    await service.deliver('p1', { partition: 0 });
    payouts.hasAccount = true;
    await service.deliver('p1', { partition: 1 });
    await consumer.seek({ topic: 'payouts', partition: 0, to: 0n });
    await service.deliver('p2', { partition: 0 });
    expect([service.ledger(), payouts.paid, service.deadLetters()]).toEqual([['refunded p1'], ['p2'], []]);
    expect(onGiveUp).toHaveBeenCalledTimes(1);
    const error = expect.objectContaining({ code: 'REFUSED' });
    expect(onGiveUp.mock.calls[0]![1]).toMatchObject({ error });
    expect(service.givenUp()).toEqual([
      { type: 'message-given-up', topic: 'payouts', partition: 0, offset: 0n, attempts: 1, error },
    ]);
    expect(service.events.map(({ type }) => type)).not.toContain('message-skipped');
  });

  it.each([
    ['attempts', { attempts: 3 }],
    ['retry topics', { retryDelaysMs: [1, 1] }],
    ['attempts and concurrency', { attempts: 3, concurrency: 4 }],
  ])('with %s, the hook runs after the last attempt', async (_, options) => {
    const service = await start(store);
    const runs: unknown[] = [];
    await service.consume({
      ...options,
      handle(_, { attempt }) {
        runs.push(attempt);
        throw new Error('a bug');
      },
      onGiveUp: () => runs.push('hook'),
    });
    await service.deliver();
    await service.deliver();
    expect([runs, service.deadLetters(), service.givenUp()[0].attempts]).toEqual([[1, 2, 3, 'hook'], [], 3]);
  });

  it('a hook that declines leaves the handler’s dead letter, whose replay runs the handler', async () => {
    const service = await start(store);
    const payouts = bank();
    await service.consume({ handle: payouts.handle, onGiveUp: (_, { error }) => Promise.reject(error) });
    await service.deliver();
    payouts.hasAccount = true;
    await service.replay();
    expect([service.deadLetters(), payouts.paid, service.givenUp()]).toEqual([['REFUSED'], ['p1'], []]);
    expect(service.warnings()).toEqual(['SENDONCE_PUT_ASIDE']);
  });

  it('a hook with a bug is logged, and does not run again while the dead letter cannot be written', async () => {
    const service = await start(store);
    const onGiveUp = vi.fn(fail(new Error('a bug for ann@example.com')));
    const redact = (text) => text.replaceAll(/\S+@\S+/g, '[address]');
    await service.consume({ handle: bank().handle, onGiveUp, redact });
    const topicAuthorizationFailed = 29;
    service.kafka.faults.injectError(topicAuthorizationFailed, { api: 'Produce', topic: 'payouts.dlq', times: 1 });
    await service.deliver();
    expect([service.deadLetters(), onGiveUp.mock.calls.length]).toEqual([['REFUSED'], 1]);
    const { message } = service.logs.find(({ code }) => code === 'SENDONCE_GIVE_UP_FAILED');
    expect(message).toMatch(/onGiveUp has failed.*a bug for \[address\]$/);
  });

  it('after a hook has refunded by a call and thrown, a replay runs the hook, even without the option', async () => {
    const service = await start(store);
    const payouts = bank();
    const refundAtBank = vi.fn(() => 'r1');
    const errors: unknown[] = [];
    let hasBug = true;
    const onGiveUp = async (_, { call, publish, error, earlierCalls }) => {
      errors.push(error.code);
      if (earlierCalls().length > 0) throw error;
      const id = await call('refund', refundAtBank);
      if (hasBug) throw new Error('a bug');
      await publish(entry(id));
    };
    let consumer = await service.consume({ handle: payouts.handle, onGiveUp });
    await service.deliver();
    payouts.hasAccount = true;
    await consumer.close();
    consumer = await service.consume({ handle: payouts.handle });
    await service.replay();
    await consumer.close();
    hasBug = false;
    await service.consume({ handle: payouts.handle, onGiveUp });
    await service.replay();
    expect(service.deadLetters()).toEqual(['GIVE_UP_UNFINISHED', 'GIVE_UP_UNFINISHED']);
    expect([payouts.paid, service.ledger(), errors]).toEqual([[], ['r1'], ['REFUSED', 'REFUSED']]);
    expect(refundAtBank).toHaveBeenCalledTimes(1);
    expect(service.givenUp()[0].error.code).toBe('REFUSED');
  });

  it('a hook that a shutdown has cut off in its call gets the first error again, and the handler no further attempt', async () => {
    const service = await start(store);
    const handle = vi.fn(fail(Object.assign(new Error('a bug'), { code: 'BUG' })));
    // A static member's successor need not wait for its session to expire.
    const member = { groupInstanceId: 'only', attempts: 2, handle };
    const running = Promise.withResolvers();
    const hangs = () => new Promise(() => running.resolve());
    const other = await service.start();
    await service.consume(
      { ...member, onGiveUp: (_, { call }) => call('refund', hangs), dedup: { leaseMs: 1_000 } },
      other,
    );
    await service.send();
    await running.promise;
    await other.close({ timeoutMs: 10 }).catch(() => {});
    const onGiveUp = vi.fn((_, { error }) => Promise.reject(error));
    await service.consume({ ...member, onGiveUp });
    await service.idle();
    expect([handle.mock.calls.length, onGiveUp.mock.calls[0][1].error.code]).toEqual([2, 'BUG']);
    expect(service.deadLetters()).toEqual(['GIVE_UP_UNFINISHED']);
  });

  it('a hook whose refund was refused has had no effect, so a replay may pay', async () => {
    const service = await start(store);
    const payouts = bank();
    await service.consume({ handle: payouts.handle, onGiveUp: (_, { call }) => call('refund', fail(refusal('NO'))) });
    await service.deliver();
    payouts.hasAccount = true;
    await service.replay();
    expect([service.deadLetters(), payouts.paid]).toEqual([['REFUSED'], ['p1']]);
  });

  it('a hook that runs again cannot go past its own refund to another', async () => {
    const service = await start(store);
    const refunds: string[] = [];
    let provider = 'bank';
    await service.consume({
      handle: fail(refusal()),
      async onGiveUp(_, { call, earlierCalls }) {
        earlierCalls();
        await call(provider, () => refunds.push(provider));
        throw new Error('a bug');
      },
    });
    await service.deliver();
    provider = 'card';
    await service.replay();
    expect([refunds, service.deadLetters()]).toEqual([['bank'], ['GIVE_UP_UNFINISHED', 'GIVE_UP_UNFINISHED']]);
  });

  it('the hook’s calls and events do not share keys or results with the handler’s of the same name', async () => {
    const service = await start(store);
    const keys: string[] = [];
    const seen: unknown[] = [];
    const act = async (result, { call, publish }) => {
      seen.push(await call('bank', ({ idempotencyKey }) => keys.push(idempotencyKey) && result));
      await publish(entry('the same'));
    };
    await service.consume({
      handle: (_, context) => act('paid', context).then(fail(refusal())),
      onGiveUp(_, { earlierCalls }) {
        seen.push(earlierCalls());
        return act('reversed', currentContext());
      },
    });
    await service.deliver();
    const earlier = { name: 'bank', idempotencyKey: keys[0], outcome: 'succeeded', result: 'paid' };
    expect([seen, new Set(keys).size]).toEqual([['paid', [earlier], 'reversed'], 2]);
    // Providers hold this key, so it must never change.
    expect(keys[1]).toBe('cd996380-dee6-8f48-8129-f72fb1287149');
    const eventKeys = service.kafka.records('ledger').map(({ headers }) => headers['idempotency-key']);
    expect(new Set(eventKeys).size).toBe(store === 'Redis' ? 2 : 1);
    expect(service.warnings()).not.toContain('SENDONCE_CALL_UNSETTLED');
  });

  it.each([
    ['publishes', refund],
    ['makes a call', (_, { call, publish }) => call('refund', () => {}).then(() => publish(entry('refunded')))],
    ['catches the refusal', (...args) => refund(args[0], args[1]).catch(() => {})],
  ])('a hook that %s without asking for a call in doubt has no effect', async (_, onGiveUp) => {
    const service = await start(store);
    const handle = (_, { call }) => call('pay', fail(timedOut()), { maxWaitMs: 0 });
    await service.consume({ attempts: 1, handle, onGiveUp });
    await service.deliver();
    expect([service.ledger(), service.deadLetters().length, service.givenUp()]).toEqual([[], 1, []]);
    const { message } = service.logs.find(({ code }) => code === 'SENDONCE_GIVE_UP_FAILED');
    expect(message).toMatch(/"pay" may have had an effect.*earlierCalls/);
  });

  it('a call that has timed out and still runs is unknown, and is reported if the hook finishes the event', async () => {
    const service = await start(store);
    const response = Promise.withResolvers<string>();
    const outcomes: string[] = [];
    await service.consume({
      attempts: 1,
      handle: (_, { call }) => call('pay', () => response.promise, { timeoutMs: 10, maxWaitMs: 0 }),
      onGiveUp: (_, { earlierCalls }) => outcomes.push(...earlierCalls().map(({ outcome }) => outcome)),
    });
    await service.deliver();
    expect([outcomes, service.warnings()]).toEqual([['unknown'], expect.arrayContaining(['SENDONCE_CALL_UNSETTLED'])]);
  });

  it('a hook waits through an outage and a NotYetError, and holds only its key', async () => {
    const service = await start(store);
    const unavailable = Object.assign(new Error('busy'), { status: 429, retriable: true });
    const atBank = vi.fn().mockRejectedValueOnce(unavailable).mockResolvedValue('r1');
    const handled: string[] = [];
    let isClosed = true;
    const consumer = await service.consume({
      holdKeys: true,
      handle({ value }) {
        handled.push(String(value));
        if (String(value) === 'p1') throw refusal();
      },
      async onGiveUp(_, { call, publish }) {
        if (isClosed) throw new NotYetError('The bank is closed.', { delayMs: 3_600_000 });
        await publish(entry(await call('refund', atBank)));
      },
    });
    await service.send('p1', { partition: 0 });
    await service.send('p2', { partition: 0, key: 'p1' });
    await service.deliver('p3', { partition: 0 });
    await until(() => expect(handled).toEqual(['p1', 'p3']));
    isClosed = false;
    consumer.makeDue();
    await until(() => expect(handled).toEqual(['p1', 'p3', 'p2']));
    await service.idle();
    expect([service.ledger(), service.deadLetters(), atBank.mock.calls.length]).toEqual([['r1'], [], 2]);
  });

  it('undecodable and conflicting events never reach the hook', async () => {
    const service = await start(store);
    const onGiveUp = vi.fn();
    await service.consume({
      decode: (bytes) => JSON.parse(bytes),
      async handle({ value }, { call }) {
        await call('pay', () => {});
        if (value === 3) throw refusal();
      },
      onGiveUp: (event, { error }) => (event.value === 3 ? Promise.reject(error) : onGiveUp()),
    });
    await service.deliver('undecodable');
    for (const value of ['1', '2']) await service.deliver('done', { value });
    for (const value of ['3', '4']) await service.deliver('paid', { value });
    expect(service.deadLetters()).toEqual(['INVALID_VALUE', 'CONFLICT', 'REFUSED', 'CONFLICT']);
    expect(onGiveUp).not.toHaveBeenCalled();
    expect(service.warnings()).not.toContain('SENDONCE_GIVE_UP_FAILED');
  });
});

describe('on Redis, where nothing is rolled back,', () => {
  it('a hook that has published and thrown runs again for a replay, and repeats its event’s key', async () => {
    const service = await start('Redis');
    const payouts = bank();
    const afterwards = vi.fn().mockRejectedValueOnce(new Error('a bug'));
    const onGiveUp = async (event, context) => {
      await refund(event, context);
      await context.call('mail', () => {});
      await afterwards();
    };
    await service.consume({ handle: payouts.handle, onGiveUp });
    await service.deliver();
    payouts.hasAccount = true;
    await service.replay();
    const keys = service.kafka.records('ledger').map(({ headers }) => headers['idempotency-key']);
    expect([payouts.paid, keys, service.givenUp().length]).toEqual([[], [keys[0], keys[0]], 1]);
  });

  it.each([
    ['has published', (...args) => refund(args[0], args[1]).then(fail(new Error('a bug')))],
    ['was interrupted after its own write', fail(new NotYetError('Closed.', { delayMs: 3_600_000 }))],
  ])('the next instance does not pay if the hook %s', async (_, onGiveUp) => {
    const service = await start('Redis');
    const payouts = bank();
    const consumer = await service.consume({ handle: payouts.handle, onGiveUp });
    await service.deliver();
    await consumer.close();
    payouts.hasAccount = true;
    await service.consume({ handle: payouts.handle, onGiveUp() {} });
    await service.deliver();
    expect([payouts.paid, service.givenUp().length]).toEqual([[], 1]);
  });
});

describe('on Postgres', () => {
  const book =
    (id) =>
    (_, { client }) =>
      client.query('INSERT INTO invoices VALUES ($1)', [id]);
  const rows = async ({ pool }) => (await pool.query('TABLE invoices')).rows.map(({ id }) => id);

  it('the hook’s writes commit with the key and the offset, or not at all, and leave no record', async () => {
    const service = await start('Postgres');
    await service.consume({
      handle: bank().handle,
      async onGiveUp(event, context) {
        await book(`refunded ${event.value}`)(event, context);
        if (String(event.value) === 'p1') throw new Error('a bug');
      },
    });
    await service.deliver('p1', { partition: 0 });
    await service.deliver('p2', { partition: 0 });
    expect([await rows(service), service.deadLetters()]).toEqual([['refunded p2'], ['REFUSED']]);
    const select = async (sql) => (await service.pool.query({ text: sql, rowMode: 'array' })).rows.flat();
    expect(await select('SELECT next_offset::int FROM sendonce.sendonce_dedup_offsets WHERE partition = 0')).toEqual([
      2,
    ]);
    expect(await select("SELECT name FROM sendonce.sendonce_dedup_v7_calls WHERE key LIKE '%p2'")).toEqual([]);
  });

  /** Two instances each get a copy of one event. The first stops in its handler, while the second gives the event up. */
  it.each([
    [
      'a call',
      (paid) =>
        (_, { call }) =>
          call('pay', () => paid.push('paid')),
    ],
    ['its own SQL', () => book('paid')],
  ])('a second consumer that is still running the handler cannot pay by %s', async (_, payBy) => {
    const service = await start('Postgres');
    const [paid, started, resume, refunding, finish] = [[], ...[1, 2, 3, 4].map(() => Promise.withResolvers())];
    const refundAtBank = vi.fn(() => {
      refunding.resolve();
      return finish.promise;
    });
    const onGiveUp = (_, { call }) => call('refund', refundAtBank);
    const shared = { dedup: { namespace: 'payouts', scope: 'namespace' }, onGiveUp };
    service.kafka.createTopic('copies');
    const slow = async (event, context) => {
      started.resolve();
      await resume.promise;
      await payBy(paid)(event, context);
    };
    const other = await service.start();
    const waits = () => {
      finish.resolve();
      throw new NotYetError('Later.', { delayMs: 3_600_000 });
    };
    await service.consume({ ...shared, groupId: 'slow', topics: ['copies'], handle: slow, onGiveUp: waits }, other);
    await service.send('p1', { topic: 'copies' });
    await started.promise;
    await service.consume({ ...shared, handle: fail(refusal()) });
    await service.send();
    await refunding.promise;
    resume.resolve();
    await until(() => expect(service.givenUp()).toHaveLength(1));
    expect([paid, await rows(service), refundAtBank.mock.calls.length]).toEqual([[], [], 1]);
  });

  /** As above, but the first instance has begun its transaction, and has handled an event before, so it looks no records up. */
  it.each([
    ['read committed', 'its own SQL', 'refunded'],
    ['read committed', 'a call', 'refunded'],
    ['repeatable read', 'its own SQL', 'paid'],
    ['repeatable read', 'a call', 'refunded'],
    ['serializable', 'its own SQL', 'paid'],
  ])(
    'at %s, a handler with an open transaction that pays by %s excludes the hook',
    async (isolationLevel, by, effect) => {
      const service = await start('Postgres', { store: { isolationLevel } });
      const [effects, started, resume] = [[], Promise.withResolvers(), Promise.withResolvers()];
      const onGiveUp = (_, { call }) => call('refund', () => effects.push('refunded'));
      const shared = { dedup: { namespace: 'payouts', scope: 'namespace' }, onGiveUp };
      service.kafka.createTopic('copies');
      const slow = async (event, context) => {
        if (String(event.value) === 'p0') return;
        await context.client.query('SELECT 1');
        started.resolve();
        await resume.promise;
        await (by === 'a call' ? context.call('pay', () => effects.push('paid')) : book('paid')(event, context));
      };
      // The second instance must fail before the first has claimed the key.
      const failed = Promise.withResolvers();
      const redact = async (text) => {
        failed.resolve();
        await started.promise;
        return text;
      };
      await service.consume({ ...shared, handle: fail(refusal()), redact });
      await service.send('p1');
      await failed.promise;
      const other = await service.start();
      await service.consume({ ...shared, groupId: 'slow', topics: ['copies'], handle: slow }, other);
      for (const id of ['p0', 'p1']) await service.send(id, { topic: 'copies', partition: 0 });
      await until(async () => {
        const { rowCount } = await service.pool.query(
          "SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = current_database()",
        );
        expect(rowCount + effects.length).toBeGreaterThan(0);
      });
      resume.resolve();
      await Promise.all([service.idle(), other.idle({ failFast: false, timeoutMs: 30_000 })]);
      expect([...effects, ...(await rows(service))]).toEqual([effect]);
    },
  );

  it('a hook does not run for an event that a copy has finished since its last attempt', async () => {
    const service = await start('Postgres');
    const onGiveUp = vi.fn();
    const copyIsDone = () => until(async () => expect(await rows(service)).toEqual(['paid']));
    await service.consume({
      handle: (event, context) => (event.partition === 0 ? fail(refusal())() : book('paid')(event, context)),
      // The error is redacted between the last attempt and the hook.
      redact: (text) =>
        service
          .send('p1', { partition: 1 })
          .then(copyIsDone)
          .then(() => text),
      onGiveUp,
    });
    await service.deliver('p1', { partition: 0 });
    expect([onGiveUp.mock.calls, service.givenUp(), service.deadLetters()]).toEqual([[], [], []]);
  });

  it('rerunHandlers runs the hook twice with one effect, and reports a hook that differs', async () => {
    const service = await start('Postgres', { rerunHandlers: true });
    const atBank = vi.fn();
    let runs = 0;
    await service.consume({
      handle: bank().handle,
      async onGiveUp({ value }, { call, publish }) {
        await call('refund', atBank);
        await publish({ ...entry('refunded'), key: String(value) === 'p2' ? String(runs) : null });
        runs++;
      },
    });
    await service.deliver();
    expect([runs, atBank.mock.calls.length, service.ledger(), service.givenUp().length]).toEqual([
      2,
      1,
      ['refunded'],
      1,
    ]);
    await expect(service.deliver('p2')).rejects.toThrow(/onGiveUp for payouts-\d at offset \d published/);
  });
});

it.for([
  ['no deadLetterTopic', { deadLetterTopic: undefined }, 'deadLetterTopic'],
  ['handleBatch', { handle: undefined, handleBatch() {} }, 'handleBatch'],
  ['onFailure', { deadLetterTopic: undefined, onFailure: () => ({ outcome: 'skipped' }) }, 'onFailure'],
  ['dedup: false', { dedup: false }, 'dedup'],
  ['messagesPerTransaction', { messagesPerTransaction: 10 }, 'messagesPerTransaction'],
  ['a store that records no calls', { dedup: { store: { kind: 'lease' } } }, 'dedup'],
] as const)('onGiveUp is refused with %s', async ([_, options, field]) => {
  const service = await start('Redis');
  await expect(service.consume({ handle() {}, onGiveUp() {}, ...options })).rejects.toMatchObject({
    name: 'ConfigError',
    fields: ['onGiveUp', field],
  });
});

it('onGiveUp must be a function, and needs a store, which may be the consumer’s own', async () => {
  const service = await start('Redis', { redis: undefined });
  const options = { handle: fail(refusal()), onGiveUp: refund };
  await expect(service.consume({ ...options, onGiveUp: 'refund' })).rejects.toThrow(/onGiveUp/);
  await expect(service.consume(options)).rejects.toThrow(/needs deduplication/);
  await service.consume({ ...options, dedup: { store: memoryStore() } });
  await service.deliver();
  expect(service.ledger()).toEqual(['refunded p1']);
});
