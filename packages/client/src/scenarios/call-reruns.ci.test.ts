/** What a handler that catches and branches gets when it runs again, and what is reported. */

import { callSummaries } from '@sendonce/consumer-dedup/internal';
import { platformRuntime } from '@sendonce/foundation';
import { untilWith } from '@sendonce/test-services/until';
import { describe, expect, it, vi } from 'vitest';
import { UnprocessableError } from '../index.ts';
import { billing, idsIn, order, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
const table = 'sendonce.sendonce_dedup_v7_calls';
const until = untilWith({ timeoutMs: 15_000 });
const keyed = (total = 20) => ({ ...order('a', total), idempotencyKey: 'placed-a' });
const invoice = (client, id) => client.query('INSERT INTO invoices VALUES ($1)', [id]);
const records = async () =>
  callSummaries((await db.query(`TABLE ${table}`)).rows).map(({ name, outcome }) => `${name} ${outcome}`);
const fail = (error) => () => Promise.reject(error);

class Unavailable extends Error {
  retriable = true;
  status = 429;
  request = { authorization: 'secret' };
}

async function serve(handle, options = {}, clientOptions = { postgres: db }) {
  const service = await start(clientOptions);
  const { sendonce, kafka, logs } = service;
  const failures = [];
  const hooks = { onEvent: (event) => event.type === 'message-failed' && failures.push(event) };
  const limit = options.retryDelaysMs ? {} : { attempts: 2 };
  await sendonce.consume({ ...billing, deadLetterTopic: 'billing.dlq', ...limit, hooks, handle, ...options });
  return {
    ...service,
    failures,
    deliver: (events = keyed()) => sendonce.publish(events).then(() => sendonce.idle()),
    deadLetters: () => kafka.records('billing.dlq').map(({ headers }) => String(headers['parked-error'])),
    reports: () => logs.filter(({ code }) => code === 'SENDONCE_CALL_UNSETTLED').map(({ message }) => message),
  };
}

describe('a caught failure', () => {
  const withFallback =
    (first, isBroken, options = {}) =>
    async (_, { call, client }) => {
      const provider = await call('first', first, options).catch((error) => {
        if (!(error instanceof Unavailable && error.status === 429)) throw error;
        return call('second', () => 'second');
      });
      if (isBroken()) throw new UnprocessableError('a bug');
      await invoice(client, provider);
    };

  it('is replayed, with its class and without nested objects', async () => {
    const first = vi.fn(() => 'first').mockRejectedValueOnce(new Unavailable());
    const { deliver, reports } = await serve(withFallback(first, vi.fn().mockReturnValueOnce(true)));
    await deliver();
    expect(JSON.stringify((await db.query(`TABLE ${table}`)).rows)).not.toContain('secret');
    await deliver();
    expect([await idsIn(db, 'invoices'), first.mock.calls.length, await records(), reports()]).toEqual([
      ['second'],
      1,
      [],
      [],
    ]);
  });

  it('may have text that jsonb refuses, as may a result', async () => {
    const text = `a\0b\ud83d`;
    const seen = [];
    const { deliver } = await serve(async (_, { call }) => {
      const { message } = await call('first', fail(new Error(text)), { maxWaitMs: 0 }).catch((error) => error);
      if (seen.push(message, await call('second', () => text)) === 2) throw new Error('once');
    });
    await deliver();
    expect(seen).toEqual([text, text, text, text]);
  });

  it('is not tried again if another process fails to recognise it', async () => {
    const first = vi.fn(() => 'first').mockRejectedValueOnce(new Unavailable());
    const { deliver, deadLetters } = await serve(withFallback(first, vi.fn().mockReturnValueOnce(true)));
    await deliver();
    await db.query(`UPDATE ${table} SET result = replace(result, '"class":"', '"class":"other-')`);
    await deliver();
    expect(deadLetters()[1]).toContain('branch on its name, code or status');
    expect(first).toHaveBeenCalledOnce();
  });

  it('is tried again once rethrown, and a compensation that is then skipped is reported', async () => {
    const ship = vi.fn().mockRejectedValueOnce(new Unavailable());
    const { deliver, reports } = await serve((_, { call }) =>
      call('ship', ship).catch((cause) => call('refund', () => 1).then(fail(new Error('not shipped', { cause })))),
    );
    await deliver();
    expect([ship.mock.calls.length, await records()]).toEqual([2, ['refund succeeded']]);
    expect(reports()).toEqual([expect.stringMatching(/"placed-a".*without reaching the call "refund"/)]);
  });

  it('stays although rethrown while the fallback may have acted', async () => {
    const first = vi.fn().mockRejectedValueOnce(new Unavailable());
    const second = vi.fn().mockRejectedValueOnce(Object.assign(new Unavailable(), { code: 'ECONNRESET' }));
    const { deliver, reports, failures } = await serve((_, { call }) =>
      call('first', first).catch((one) =>
        call('second', second).catch((two) => Promise.reject(new AggregateError([one, two]))),
      ),
    );
    await deliver();
    expect([first.mock.calls.length, second.mock.calls.length, reports()]).toEqual([1, 2, []]);
    expect(failures[0].error.message).toMatch(/"second" has to wait.*may have had an effect/);
  });

  it.each([
    ['is withheld while an earlier request may have acted', undefined, 'first', 0],
    ['is then delivered after maxWaitMs, and reported', 0, 'second', 1],
  ])('%s', async (_, maxWaitMs, booked, reported) => {
    const reset = Object.assign(new Error('reset'), { code: 'ECONNRESET' });
    const first = vi
      .fn(() => 'first')
      .mockRejectedValueOnce(reset)
      .mockRejectedValueOnce(new Unavailable());
    const { deliver, reports, failures } = await serve(withFallback(first, () => false, { maxWaitMs }));
    await deliver();
    expect([await idsIn(db, 'invoices'), reports().length]).toEqual([[booked], reported]);
    expect(failures.some(({ error }) => error.message.includes('may have had an effect'))).toBe(booked === 'first');
  });

  it('of a call that is made again after another is replayed before its result', async () => {
    const charge = vi.fn(() => 'paid').mockRejectedValueOnce(new Unavailable());
    const { deliver, reports } = await serve(async (_, { call, client, attempt }) => {
      const state = await call('charge', charge).catch(() =>
        call('top up', () => 1).then(() => call('charge', charge)),
      );
      if (attempt === 1) throw new Error('once');
      await invoice(client, state);
    });
    await deliver();
    expect([await idsIn(db, 'invoices'), charge.mock.calls.length, reports()]).toEqual([['paid'], 2, []]);
  });

  it.each([
    [
      'conflicts, beyond the store’s maxAttempts',
      1,
      (client) => client.query("DO $$ BEGIN RAISE SQLSTATE '40001'; END $$"),
    ],
    ['another provider’s outage', 1, (_, charging) => charging],
    ['an error of the handler', 2, fail(new Error('a bug'))],
  ])('as the last call, followed by %s, costs %i requests', async (_, requests, interrupt) => {
    const mail = vi.fn(fail(new Error('Connection closed unexpectedly')));
    const charge = vi.fn().mockRejectedValueOnce(new Unavailable()).mockRejectedValueOnce(new Unavailable());
    let runs = 0;
    const handle = async (_, { call, client }) => {
      const charging = call('charge', charge);
      await Promise.allSettled([charging, call('mail', mail)]);
      if (++runs <= (requests === 1 ? 2 : 1)) await interrupt(client, charging);
      await invoice(client, 'a');
    };
    const { deliver, reports } = await serve(handle, {}, { postgres: db, store: { maxAttempts: 2 } });
    await deliver();
    expect([await idsIn(db, 'invoices'), mail.mock.calls.length, reports().length]).toEqual([['a'], requests, 1]);
  });

  it('is tried again while the event waits, if waiting can cure it', async () => {
    const second = vi.fn(() => 'second').mockRejectedValueOnce(new Unavailable());
    const { deliver } = await serve(async (_, { call, client }) => {
      const first = call('first', fail(new Unavailable()));
      const [, other] = await Promise.allSettled([first, call('second', second)]);
      await invoice(client, other.value ?? (await first));
    });
    await deliver();
    expect(await idsIn(db, 'invoices')).toEqual(['second']);
  });

  it.each([
    [{}, 1],
    [{ status: 402 }, 0],
    [{ hadEffect: false }, 0],
    [{ status: 402, hadEffect: true }, 1],
  ])('with the fields %j has %i reports', async (fields, count) => {
    const error = Object.assign(new Error('from the provider'), fields);
    const { deliver, reports, failures } = await serve((_, { call }) => call('charge', fail(error)).catch(() => {}));
    await deliver();
    expect([reports().length, (await records()).length, failures]).toEqual([count, count, []]);
  });

  it('is reported if it was a timeout', async () => {
    const slow = ({ signal }) =>
      new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('no'))));
    const countUnsettledCall = vi.fn();
    const telemetry = { producerHooks: {}, consumerHooks: {}, dedupHooks: {}, outboxHooks: {}, countUnsettledCall };
    const handle = (_, { call }) => call('charge', slow, { timeoutMs: 1 }).catch(() => {});
    const { deliver, reports } = await serve(handle, {}, { postgres: db, telemetry });
    await deliver();
    expect([await records(), countUnsettledCall.mock.calls]).toEqual([['charge unknown'], [['billing']]]);
    expect(reports()).toEqual([
      expect.stringMatching(/"placed-a".*"charge" is unknown.*0f3dec2a-b703-86ec-8a06-a774fbf21b6c/),
    ]);
  });
});

describe('a record', () => {
  const chargeAndFail = (_, { call }) => call('charge', () => 1).then(fail(new UnprocessableError('a bug')));

  it.each([1, 10])(
    'stops its event in a new deployment that makes no call, with messagesPerTransaction %i',
    async (messagesPerTransaction) => {
      const old = await serve(chargeAndFail);
      await old.deliver();
      await old.sendonce.close();
      const { deliver, deadLetters } = await serve(
        () => {},
        { messagesPerTransaction },
        { postgres: db, kafka: old.kafka },
      );
      await deliver([order('a'), keyed(), order('a')]);
      expect(await records()).toEqual(['charge succeeded']);
      expect(deadLetters().slice(1)).toEqual([expect.stringContaining('"charge" may have had an effect')]);
    },
  );

  it('of format 1 is used and removed', async () => {
    const work = vi.fn();
    const { deliver } = await serve(async (_, { call, client }) => invoice(client, await call('charge', work)));
    await db.query(`INSERT INTO ${table} VALUES ('billing', 'orders//placed-a', 'charge', '"ch_1"', now())`);
    await deliver();
    expect([await idsIn(db, 'invoices'), work.mock.calls, await records()]).toEqual([['ch_1'], [], []]);
  });

  it('is stored under the idempotency key of an event in which dedup.key finds nothing', async () => {
    const { deliver } = await serve(chargeAndFail, {
      dedup: { key: { header: 'event-id' }, onMissingKey: 'use-position' },
    });
    await deliver();
    const { rows } = await db.query(`SELECT encode(key, 'escape') AS key FROM ${table} WHERE name = 'charge'`);
    expect(rows).toEqual([{ key: 'orders//placed-a' }]);
  });

  it('is not used for another payload, but for the same JSON in another order', async () => {
    const { deliver, deadLetters } = await serve(chargeAndFail);
    await deliver([keyed(2_000), keyed(20), { ...keyed(), value: { total: 2_000, id: 'a' } }]);
    expect(deadLetters()).toEqual([/a bug/, /different payload/, /a bug/].map((text) => expect.stringMatching(text)));
  });

  it.each([
    ['a refusal lets the corrected event through', { status: 400 }, ['20'], []],
    ['a lost response stops the corrected event', { code: 'ECONNRESET' }, [], ['charge unknown']],
    ['an error that is not understood does too', {}, [], ['charge unknown']],
  ])('of %s', async (_, fields, booked, kept) => {
    const invalid = Object.assign(new UnprocessableError('invalid amount'), fields);
    const charge = ({ total }) => (total > 0 ? total : Promise.reject(invalid));
    const { deliver, reports } = await serve(async ({ value }, { call, client }) =>
      invoice(client, await call('charge', () => charge(value))),
    );
    await deliver([keyed(-20), keyed(20)]);
    expect([await idsIn(db, 'invoices'), await records()]).toEqual([booked, kept]);
    expect(reports()).toEqual([]);
  });

  it.each([
    ['isOnlyUnclear', () => Promise.reject(Object.assign(new Error('declined'), { status: 402 })), 'unpaid', 'unknown'],
    ['hadOtherPayload', () => 'paid', 'paid', 'succeeded'],
  ])('with %s, as 0.12.0 stored it, stays in doubt and is reported', async (field, work, booked, kept) => {
    const { deliver, reports } = await serve(async (_, { call, client }) =>
      invoice(client, await call('charge', work).catch(() => 'unpaid')),
    );
    const common = { startedAtMs: 1, startStep: 1, failures: [], fingerprint: null, note: null };
    await db.query(`INSERT INTO ${table} VALUES ('billing', 'orders//placed-a', $1, $2, now())`, [
      '\x1fcharge',
      JSON.stringify({ ...common, isInDoubt: true, isOnlyUnclear: true, [field]: true }),
    ]);
    await deliver();
    expect([await idsIn(db, 'invoices'), await records()]).toEqual([[booked], [`charge ${kept}`]]);
    expect(reports()).toEqual([expect.stringContaining('"charge"')]);
  });

  it('with a result stands, although an old owner on release b19a2fe1 has put a failure before it', async () => {
    const work = vi.fn();
    const { deliver, reports } = await serve(async (_, { call, client }) => {
      const state = await call('charge', work).catch(() => 'unpaid');
      await invoice(client, await call(`mail ${state}`, () => state));
    });
    const common = { startedAtMs: 1, isInDoubt: true, fingerprint: null, note: null };
    const failures = [{ step: 2, error: { class: 'Error', fields: { code: 'ECONNRESET' } } }];
    for (const [name, row] of [
      ['charge', 'paid'],
      ['\x1fcharge', { ...common, startStep: 1, failures }],
      ['mail unpaid', 'sent'],
      ['\x1fmail unpaid', { ...common, startStep: 3, failures: [] }],
    ])
      await db.query(`INSERT INTO ${table} VALUES ('billing', 'orders//placed-a', $1, $2, now())`, [
        name,
        JSON.stringify(row),
      ]);
    await deliver();
    expect([await idsIn(db, 'invoices'), work.mock.calls]).toEqual([['paid'], []]);
    expect(reports()).toEqual([expect.stringContaining('"mail unpaid"')]);
  });

  it('is kept for the delay of a retry topic as well', async () => {
    const handle = (_, { call }) => call('charge', () => 1).then(fail(new Error('out of stock')));
    const { sendonce, failures } = await serve(handle, { retryDelaysMs: [3 * 86_400_000] });
    await sendonce.publish(keyed());
    await until(() => expect(failures).toHaveLength(1));
    expect((await db.query(`SELECT FROM ${table} WHERE recorded_at > now() + interval '71 hours'`)).rows).toHaveLength(
      1,
    );
  });

  it('has the getters and errors of its result', async () => {
    class Payment {
      get isApproved() {
        return true;
      }
    }
    const hidden = Object.defineProperties({}, { id: { value: 'req_1' }, raw: { value: { key: 'secret' } } });
    const given = [new Payment(), new TypeError('Declined.'), { response: new Response('{}') }, hidden];
    const seen = [];
    const { deliver } = await serve(async (_, { call }) => seen.push(...(await call('charge', () => given))));
    await deliver();
    expect(seen).toEqual([
      { isApproved: true },
      { name: 'TypeError', message: 'Declined.' },
      { response: expect.objectContaining({ ok: true, status: 200 }) },
      { id: 'req_1' },
    ]);
  });
});

it.each([
  ['loses a race', 1, (charging, write) => Promise.race([charging, 'timed out']).then(write).then(write)],
  ['loses a race, and nothing is written', 1, (charging) => Promise.race([charging, 'timed out'])],
  ['runs beside a write', 0, (charging, write) => Promise.all([charging, write()])],
  ['is only started', 0, (charging, write) => charging.catch(() => {}) && write()],
])('a call that %s has %i reports', async (_, count, use) => {
  const { deliver, reports, failures } = await serve((_, { call, client }) =>
    use(
      call('charge', () => 1),
      () => invoice(client, 'a'),
    ),
  );
  await deliver();
  expect([reports().length, (await records()).length, failures]).toEqual([count, count, []]);
});

it('one consumer runs one of the copies that arrive together', async () => {
  const handle = vi.fn((_, { call }) => call('mail', () => 1));
  const { deliver } = await serve(handle, { concurrency: 4 });
  await deliver(
    Array.from({ length: 12 }, (_, index) => ({ topic: 'orders', value: 1, idempotencyKey: `mail-${index >> 2}` })),
  );
  expect(handle).toHaveBeenCalledTimes(3);
});

describe('a function that ignores its signal', () => {
  /** Shortens the two seconds that such a function is given. */
  const runtime = { ...platformRuntime, schedule: (ms, then) => platformRuntime.schedule(ms === 2_000 ? 5 : ms, then) };

  /** The handler waits for `afterTimeout`, which gets the means to end the first request. */
  async function serveHung(afterTimeout, clientOptions = { postgres: db }) {
    const response = Promise.withResolvers();
    const work = vi.fn(() => 'second request').mockReturnValueOnce(response.promise);
    const booked = [];
    const handle = async (_, { call, client }) => {
      const result = await call('charge', work, { timeoutMs: 1 }).catch((error) => afterTimeout(error, response));
      booked.push(result);
      if (client) await invoice(client, result);
    };
    return { ...(await serve(handle, { runtime }, clientOptions)), response, work, booked };
  }

  it('fails with a timeout and is tried again, and its late rejection is handled', async () => {
    const { deliver, response, failures } = await serveHung((error) => Promise.reject(error));
    await deliver();
    response.reject(new Error('late'));
    expect(failures.map(({ error }) => error.cause.code)).toEqual(['CALL_TIMEOUT']);
    expect([await idsIn(db, 'invoices'), await records()]).toEqual([['second request'], []]);
  });

  it('has its late result recorded, also after the commit', async () => {
    const { deliver, response, reports } = await serveHung(() => 'unpaid');
    await deliver();
    expect([await records(), reports().length]).toEqual([['charge unknown'], 1]);
    response.resolve('paid');
    await until(async () => expect(await records()).toEqual(['charge succeeded']));
  });

  it('makes a handler that is about to commit without its late result run again', async () => {
    const { deliver, work, reports } = await serveHung(async (_, response) => {
      response.resolve('paid');
      await until(async () => expect(await records()).toEqual(['charge succeeded']));
      return 'unpaid';
    });
    await deliver();
    expect([await idsIn(db, 'invoices'), work.mock.calls.length, reports()]).toEqual([['paid'], 1, []]);
  });

  it('has its late result used instead of its fallback, and the failure of a parallel call is still tried again', async () => {
    const response = Promise.withResolvers();
    const mail = vi.fn().mockRejectedValueOnce(new Unavailable());
    const fallBack = async (call) => {
      await call('second', () => 'second');
      response.resolve('first');
      await until(async () => expect(await records()).toContain('first succeeded'));
    };
    const handle = async (_, { call, client }) => {
      const mailing = call('mail', mail);
      const charging = call('first', () => response.promise, { timeoutMs: 1, maxWaitMs: 0 }).catch(() => fallBack(call));
      await Promise.allSettled([mailing, charging]);
      await Promise.all([call('log', () => 1), mailing]);
      await invoice(client, await charging);
    };
    const { deliver, deadLetters, reports } = await serve(handle, { runtime });
    await deliver();
    expect([deadLetters(), await idsIn(db, 'invoices'), mail.mock.calls.length]).toEqual([[], ['first'], 2]);
    expect(reports()).toEqual([expect.stringContaining('"second"')]);
  });

  it('has its late result used without a database too', async () => {
    const { deliver, booked } = await serveHung(
      (error, response) => response.resolve('paid') ?? Promise.reject(error),
      {},
    );
    await deliver();
    expect(booked).toEqual(['paid']);
  });
});

describe('waiting', () => {
  it('finds retriable and retryAfterMs in causes and aggregates, and reports that error', async () => {
    const limited = Object.assign(new Unavailable('429'), { retryAfterMs: 60_000 });
    const error = new Error('failed', { cause: new AggregateError([new Error('other'), limited]) });
    const { sendonce, failures } = await serve((_, { call }) => Promise.any([call('charge', fail(error))]));
    await sendonce.publish(keyed());
    await until(() => expect(failures).toHaveLength(1));
    expect(failures[0].error).toMatchObject({ code: 'CALL_WAITING', cause: limited });
    expect(failures[0].retryInMs).toBeGreaterThanOrEqual(60_000);
  });

  it.each([
    ['Postgres', { postgres: db }],
    ['no database', {}],
  ])('ends after maxWaitMs, with %s', async (_, clientOptions) => {
    const handle = (_, { call }) => call('charge', fail(new Unavailable('down')), { maxWaitMs: 200 });
    const { deliver, deadLetters } = await serve(handle, {}, clientOptions);
    await deliver();
    expect(deadLetters()).toEqual([expect.stringContaining('down')]);
  });

  it('does not hide a permanent error that comes after the timeout', async () => {
    const closed = Object.assign(new Error('The account is closed.'), { retriable: false });
    const late = ({ signal }) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(closed)));
    const { deliver, deadLetters } = await serve((_, { call }) => call('payout', late, { timeoutMs: 1 }));
    await deliver();
    expect(deadLetters()).toEqual([expect.stringContaining(closed.message)]);
  });
});
