/** No run goes past a call that may have paid, on any store, and healthy handlers are not refused for it. */

import { redisStore } from '@sendonce/consumer-dedup/redis';
import { platformRuntime } from '@sendonce/foundation';
import { startRedis } from '@sendonce/test-services/databases';
import { until } from '@sendonce/test-services/until';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { NotYetError, outside, UnprocessableError } from '../index.ts';
import { isGateWait } from '../testkit/call-clock.testkit.ts';
import { billing, idsIn, order, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
let server: Awaited<ReturnType<typeof startRedis>>;
let redis: Redis;
beforeAll(async () => {
  server = await startRedis({ own: true });
  redis = new Redis(server.url);
});
afterAll(() => redis.quit().then(() => server.close()));

const stores = {
  Postgres: () => ({ postgres: db }),
  Redis: () => ({ redis }),
  'no store': () => ({}),
};
const errorWith = (fields) => Object.assign(new Error('from the provider'), fields);
const lost = { code: 'ECONNRESET', retriable: true };
const limited = { status: 429, retriable: true };
const notice = (topic = 'invoices', type = 'started') => ({ topic, value: { type } });
const soon = (options = {}) => new NotYetError('The bank is closed.', { delayMs: 0, ...options });

/** A call's function that fails with each of these errors in turn, and then succeeds. */
function provider(...failures) {
  const work = vi.fn((_context) => 'paid');
  for (const each of failures) work.mockRejectedValueOnce(each instanceof Error ? each : errorWith(each));
  return work;
}

/** Holds the waits for parallel branches, so that a test decides when they run out. */
function heldWaits() {
  const waits = new Set<{ delayMs: number; end(): void }>();
  const runtime = {
    ...platformRuntime,
    schedule(delayMs, callback) {
      if (!isGateWait()) return platformRuntime.schedule(delayMs, callback);
      const wait = { delayMs, end: callback };
      waits.add(wait);
      return wait;
    },
    cancel: (handle) => (handle?.end ? void waits.delete(handle) : platformRuntime.cancel(handle)),
  };
  return { runtime, next: () => until(() => [...waits][0] ?? false) };
}
/** Ends those waits after one turn of the event loop. */
const impatient = {
  ...platformRuntime,
  schedule: (delayMs, callback) => platformRuntime.schedule(isGateWait() ? 0 : delayMs, callback),
};

/** `handle` gets the handler's context, and the number of its run. */
async function serve(store, handle, options = {}) {
  await redis.flushall();
  const { sendonce, kafka, warnings } = await start(stores[store]());
  const codes = [];
  let runs = 0;
  await sendonce.consume({
    ...billing,
    deadLetterTopic: 'billing.dlq',
    attempts: 2,
    runtime: impatient,
    hooks: { onEvent: ({ type, error }) => type === 'message-failed' && codes.push(error.code) },
    handle: (_, context) => handle({ ...context, sendonce }, ++runs),
    ...options,
  });
  async function deliver() {
    await sendonce.publish({ ...order('a'), idempotencyKey: 'placed-a' });
    await sendonce.idle({ failFast: false });
  }
  return {
    deliver,
    idle: () => sendonce.idle(),
    codes,
    warnings,
    runs: () => runs,
    published: () => kafka.records('invoices').map(({ value }) => JSON.parse(value).type),
    deadLetters: () => kafka.records('billing.dlq').map(({ headers }) => String(headers['parked-error'])),
  };
}

async function served(store, handle, options = {}) {
  const service = await serve(store, handle, options);
  await service.deliver();
  return service;
}

const unsettled = (name) => [expect.stringMatching(new RegExp(`call "${name}" may have had an effect`))];

describe.each(Object.keys(stores))('with %s', (store) => {
  describe.each([
    ['is in doubt', (call) => call('pay', provider(lost))],
    ['has a result', (call) => call('pay', provider()).then(() => Promise.reject(new Error('a bug')))],
  ])('a run that has not reached a call that %s', (_, first) => {
    it.each([
      ['commit', () => {}],
      ['make another call', ({ call }, other) => call('other rail', other)],
      ['catch that refusal', ({ call }, other) => call('other rail', other).catch(() => call('third rail', other))],
      ['publish', ({ publish }) => publish(notice())],
      ['publish through the client', ({ sendonce }) => sendonce.publish(notice())],
    ])('may not %s', async (_, second) => {
      const other = provider();
      const { deadLetters, published } = await served(store, (context, run) =>
        run === 1 ? first(context.call) : second(context, other),
      );
      expect([deadLetters(), other.mock.calls, published()]).toEqual([unsettled('pay'), [], []]);
    });
  });

  it('a call that was once refused may not go past another either', async () => {
    const instant = provider(limited);
    const { deadLetters } = await served(store, ({ call }, run) =>
      run === 2 ? call('standard', provider(lost)) : call('instant', instant),
    );
    expect([deadLetters(), instant.mock.calls.length]).toEqual([unsettled('standard'), 1]);
  });

  it('a call that was only refused may be skipped', async () => {
    const { deadLetters, published } = await served(store, ({ call, publish }, run) =>
      run === 1 ? call('pay', provider(limited)) : publish(notice()),
    );
    expect([deadLetters(), published()]).toEqual([[], ['started']]);
  });

  it.each([
    ['a lost response', lost, 'CALL_WAITING'],
    ['a 503', { status: 503, retriable: true }, 'CALL_WAITING'],
    ['an error that waiting cannot cure', { status: 500 }, 'CALL_UNSETTLED'],
  ])('a fallback does not follow %s, and the first call is repeated', async (_, failure, code) => {
    const [first, second] = [provider(failure), provider()];
    const { codes, deadLetters } = await served(store, ({ call }) =>
      call('first', first).catch(() => call('second', second)),
    );
    expect([first.mock.calls.length, second.mock.calls, codes, deadLetters()]).toEqual([2, [], [code], []]);
  });

  it.each([
    ['a 402', [{ status: 402 }], {}],
    ['a 402 for a repeat', [lost, { status: 402 }], {}],
    ['a doubt whose maxWaitMs is used up', [lost], { maxWaitMs: 0 }],
  ])('a fallback follows %s, and is not left again', async (_, failures, options) => {
    const [first, second] = [provider(...failures), provider(lost)];
    const { deadLetters } = await served(store, ({ call }) =>
      call('first', first, options).catch(() => call('second', second)),
    );
    expect([first.mock.calls.length, second.mock.calls.length, deadLetters()]).toEqual([failures.length, 2, []]);
  });

  it('a fallback in doubt is repeated before the first call, although waiting cannot cure its error', async () => {
    const [first, second] = [provider({ status: 402 }), provider({ status: 500 })];
    const { deadLetters } = await served(store, ({ call }) =>
      call('first', first).catch((one) =>
        call('second', second).catch((two) => Promise.reject(new AggregateError([one, two]))),
      ),
    );
    expect([first.mock.calls.length, second.mock.calls.length, deadLetters()]).toEqual([1, 2, []]);
  });

  it.each([
    [limited, 'CALL_WAITING'],
    [{ status: 503, retriable: true, hadEffect: true }, 'CALL_WAITING'],
    [{ status: 403 }, 'CALL_UNSETTLED'],
  ])('the response %j to a repeat is withheld', async (refusal, code) => {
    const pay = provider(lost, refusal);
    const { codes, published } = await served(store, ({ call, publish }) =>
      call('pay', pay).catch((error) => (error.status ? publish(notice('invoices', 'unpaid')) : Promise.reject(error))),
    );
    expect([codes, published(), pay.mock.calls.length]).toEqual([['CALL_WAITING', code], [], 3]);
  });

  it('a call that was made beside one in doubt goes on, but does not let a fallback pass', async () => {
    const [first, mail, second] = [provider(lost, lost), provider(limited), provider()];
    const handle = async ({ call }) => {
      const [paid] = await Promise.allSettled([call('first', first), call('mail', mail)]);
      if (paid.status === 'rejected') await call('second', second);
    };
    await served(store, handle);
    expect([first, mail, second].map(({ mock }) => mock.calls.length)).toEqual([3, 2, 0]);
  });

  it('a handler that has caught a doubt commits, and is reported', async () => {
    const { runs, warnings } = await served(store, ({ call }) => call('sms', provider(lost)).catch(() => {}));
    expect([runs(), warnings()]).toEqual([1, expect.arrayContaining(['SENDONCE_CALL_UNSETTLED'])]);
  });

  describe('a finished call that followed a rethrown failure', () => {
    const declined = { status: 402 };

    it('may be skipped once the failed call succeeds', async () => {
      const pay = provider(declined);
      const { deadLetters } = await served(store, ({ call }) =>
        call('pay', pay).catch((error) => call('alert', provider()).then(() => Promise.reject(error))),
      );
      expect([deadLetters(), pay.mock.calls.length]).toEqual([[], 2]);
    });

    it.each([
      ['the run has skipped the failed call too', 2, false],
      ['it has followed that call’s success too', 3, true],
    ])('may not be skipped if %s', async (_, closedFrom, checksFirst) => {
      const check = provider(declined);
      const handle = async ({ call }, run) => {
        if (run >= closedFrom && !checksFirst) return;
        const checked = await call('check', check).catch((error) => error);
        if (run >= closedFrom) return;
        await call('pay', provider());
        throw checked instanceof Error ? checked : new Error('a bug');
      };
      const { deadLetters } = await served(store, handle, { attempts: 3 });
      expect(deadLetters()).toEqual(unsettled('pay'));
    });
  });

  describe('NotYetError', () => {
    /** The event's second run skips the call. `first` is the first run. */
    async function skippedAfter(first) {
      const service = await serve(store, ({ call }, run) => run === 1 && first(call), { attempts: 1 });
      await service.deliver();
      await until(() => expect(service.runs()).toBe(2));
      return service;
    }

    it('inside a call leaves no doubt, and cannot be caught', async () => {
      const other = provider();
      const service = await skippedAfter((call) => call('pay', provider(soon())).catch(() => call('other', other)));
      await service.idle();
      expect([service.deadLetters(), other.mock.calls, service.runs()]).toEqual([[], [], 2]);
    });

    it.each([
      ['its cause shows no refusal', (call) => call('pay', provider(soon({ cause: errorWith(lost) })))],
      [
        'an earlier request is in doubt',
        (call) => call('pay', provider(lost)).catch(() => call('pay', provider(soon()))),
      ],
      [
        'fetchJson has sent a request',
        (call) => {
          const stub = vi.spyOn(globalThis, 'fetch').mockResolvedValue(new Response('{}', { status: 502 }));
          onTestFinished(() => stub.mockRestore());
          return call('pay', ({ fetchJson }) =>
            fetchJson('http://127.0.0.1/pay', { body: {} }).catch(() => Promise.reject(soon())),
          );
        },
      ],
    ])('inside a call leaves it in doubt if %s', async (_, first) => {
      const { deadLetters } = await skippedAfter(first);
      await until(() => expect(deadLetters()).toEqual(unsettled('pay')));
    });

    it('does not start the time of maxWaitMs', async () => {
      let skippedMs = 0;
      const runtime = { ...impatient, wallClockMs: () => Date.now() + skippedMs };
      const [first, second] = [provider(soon(), lost), provider()];
      const handle = ({ call }, run) => {
        if (run === 2) skippedMs = 120_000;
        return call('first', first, { maxWaitMs: 60_000 }).catch(() => call('second', second));
      };
      await served(store, handle, { runtime });
      await until(() => expect(first).toHaveBeenCalledTimes(3));
      expect(second).not.toHaveBeenCalled();
    });

    it('after a caught failure has the request sent again', async () => {
      const pay = provider({ status: 423 });
      await served(store, ({ call }) => call('pay', pay).catch(() => Promise.reject(soon())), { attempts: 1 });
      await until(() => expect(pay).toHaveBeenCalledTimes(2));
    });

    it('waits although a call is unreached, and a parallel one waits for that', async () => {
      const pay = provider(lost);
      const handle = ({ call }, run) =>
        run === 2 ? Promise.all([call('mail', provider()), Promise.reject(soon())]) : call('pay', pay);
      const { deadLetters } = await served(store, handle, { attempts: 1 });
      await until(() => expect(pay).toHaveBeenCalledTimes(2));
      expect(deadLetters()).toEqual([]);
    });
  });

  it.skipIf(store === 'no store')(
    'earlierCalls lists what may have had an effect, each time, and lets onGiveUp go on',
    async () => {
      const lists = [];
      const handle = async ({ call }) => {
        await call('reserve', () => ({ id: 7 }));
        await Promise.allSettled([call('pay', provider(lost)), call('mail', provider(limited))]);
        throw new UnprocessableError('a bug');
      };
      async function onGiveUp(_, { earlierCalls, call, publish }) {
        lists.push(earlierCalls());
        await call('release', provider());
        lists.push(earlierCalls());
        await publish(notice('invoices', 'given up'));
      }
      const { deadLetters, published } = await served(store, handle, { onGiveUp });
      const listed = [
        { name: 'reserve', idempotencyKey: expect.any(String), outcome: 'succeeded', result: { id: 7 } },
        { name: 'pay', idempotencyKey: expect.any(String), outcome: 'unknown' },
      ];
      expect([lists, deadLetters(), published()]).toEqual([[listed, listed], [], ['given up']]);
    },
  );
});

it('without a store, a fallback after a refusal is refused, unless the first call is optional', async () => {
  const second = provider();
  const fallBack = (options) => (context) =>
    context.call('first', provider({ status: 400 }), options).catch(() => context.call('second', second));
  const { deadLetters } = await served('no store', fallBack({}));
  expect([deadLetters(), second.mock.calls]).toEqual([[expect.stringMatching(/Postgres or Redis.*maxWaitMs/)], []]);
  await served('no store', fallBack({ maxWaitMs: 0 }));
  expect(second).toHaveBeenCalledOnce();
});

describe.each(Object.keys(stores))('with %s, a healthy rerun', (store) => {
  it('skips the calls inside a call that has a result', async () => {
    const [pay, mail] = [provider(), provider(lost)];
    const { deadLetters, warnings } = await served(store, async ({ call }) => {
      await call('order', () => call('payment', () => call('pay', pay)));
      await call('mail', mail);
      await call('text', provider());
    });
    expect([deadLetters(), pay.mock.calls.length, mail.mock.calls.length]).toEqual([[], 1, 2]);
    expect(warnings()).not.toContain('SENDONCE_CALL_UNSETTLED');
  });

  it('repeats a refused call to reach the calls inside it', async () => {
    const [pay, mail] = [provider(), provider(limited)];
    const { deadLetters } = await served(store, ({ call }) =>
      call('order', async (request) => [await call('pay', pay), await mail(request)]),
    );
    expect([deadLetters(), pay.mock.calls.length, mail.mock.calls.length]).toEqual([[], 1, 2]);
  });

  it.each([
    ['GET', 404, []],
    ['GET', 403, unsettled('user')],
    ['POST', 404, unsettled('user')],
  ])(
    'gets the response to a %s that was in doubt only if a lookup finds nothing, here with %i',
    async (method, status, dead) => {
      const fetch = vi.spyOn(globalThis, 'fetch').mockImplementation(async () => new Response('', { status }));
      onTestFinished(() => fetch.mockRestore());
      fetch.mockResolvedValueOnce(new Response('', { status: 503 }));
      const { deadLetters, warnings } = await served(store, ({ call }) =>
        call('user', ({ fetchJson }) => fetchJson('http://127.0.0.1/user', { method })).catch((error) => {
          if (error.status !== status) throw error;
        }),
      );
      expect(deadLetters()).toEqual(dead);
      expect(warnings()).not.toContain('SENDONCE_CALL_UNSETTLED');
    },
  );
});

describe('a publish without a transaction', () => {
  it.each([
    ['may repeat one that came before the call', notice(), ['started', 'started'], []],
    ['may not take its place', notice('invoices', 'postponed'), ['started'], unsettled('pay')],
  ])('%s', async (_, second, sent, dead) => {
    const pay = provider(lost);
    const { published, deadLetters } = await served('Redis', async ({ call, publish }, run) => {
      await publish(run === 1 ? notice() : second);
      await call('pay', pay);
    });
    expect([published(), deadLetters()]).toEqual([sent, dead]);
  });

  it('waits after a caught doubt, as a call does', async () => {
    const pay = provider(lost);
    const { published } = await served('Redis', async ({ call, publish }) =>
      publish(notice('invoices', await call('pay', pay).catch(() => 'unpaid'))),
    );
    expect(published()).toEqual(['paid']);
  });

  it('keeps later runs on the branch of the refusal that it has announced', async () => {
    const pay = provider(limited);
    const { published } = await served('Redis', async ({ call, publish }, run) => {
      await publish(notice('invoices', await call('pay', pay).catch(() => 'unpaid')));
      if (run === 1) throw new Error('a bug');
    });
    expect([published(), pay.mock.calls.length]).toEqual([['unpaid', 'unpaid'], 1]);
  });

  it('is not held back in outside, or in a call’s function', async () => {
    const { published, deadLetters } = await served('Redis', async ({ call, sendonce }, run) => {
      if (run === 2) await outside(() => sendonce.publish(notice('invoices', 'outside')));
      await call('pay', () =>
        run === 1 ? Promise.reject(errorWith(lost)) : sendonce.publish(notice('invoices', 'in call')),
      );
    });
    expect([published(), deadLetters()]).toEqual([['outside', 'in call'], []]);
  });

  it('keeps its order and its bytes while it waits', async () => {
    const pay = provider(lost);
    const { published } = await served('Redis', async ({ call, publish }, run) => {
      if (run === 1) return publish(notice()).then(() => call('pay', pay));
      const value = Buffer.from('{"type":"first"}');
      const sending = [publish({ topic: 'invoices', value }), publish(notice())];
      value.fill(0);
      await Promise.all([...sending, Promise.resolve().then(() => call('pay', pay))]);
    });
    expect(published()).toEqual(['started', 'first', 'started']);
  });

  it('includes a delayed event and a cancel beside a handler whose store is Redis', async () => {
    const refused = [];
    const handle = async ({ call, publish, cancel }, run) => {
      if (run === 1) return call('pay', provider(lost));
      await (run === 2 ? publish({ ...notice(), delayMs: 60_000 }) : cancel('reminder')).catch(({ code }) =>
        refused.push(code),
      );
    };
    await served('Postgres', handle, { dedup: { store: redisStore({ client: redis }) } });
    expect(refused).toEqual(Array(3).fill('CALL_UNSETTLED'));
  });
});

describe('a parallel branch', () => {
  /** The first run leaves "pay" in doubt. Later runs reach it after `before`, beside a new call. */
  const beside = (before, all = (branches) => Promise.all(branches)) => {
    const pay = provider(lost);
    return (context, run) => {
      const paying = () => context.call('pay', pay);
      return run === 1 ? paying() : all([context.call('mail', provider()), before(context, run).then(paying)]);
    };
  };

  it('may read before it reaches the call', async () => {
    const { runtime } = heldWaits();
    const handle = beside(({ client }) => client.query('SELECT count(*) FROM invoices'));
    const { deadLetters, runs } = await served('Postgres', handle, { runtime, attempts: 1 });
    expect([deadLetters(), runs()]).toEqual([[], 2]);
  });

  it('is awaited for as long as another call runs', async () => {
    const { runtime, next } = heldWaits();
    const response = Promise.withResolvers();
    const [slow, pay] = [provider(lost).mockReturnValueOnce(response.promise), provider(lost)];
    const handle = ({ call }, run) =>
      run === 1
        ? Promise.all([call('slow', slow), call('pay', pay)])
        : Promise.all([call('mail', provider()), call('slow', slow).then(() => call('pay', pay))]);
    const { deliver, deadLetters, runs } = await serve('Redis', handle, { runtime, attempts: 1 });
    const delivering = deliver();
    await until(() => expect(slow).toHaveBeenCalledTimes(2));
    (await next()).end();
    await next();
    response.resolve('paid');
    await delivering;
    expect([deadLetters(), runs()]).toEqual([[], 2]);
  });

  it('gets more time if it was slow in an earlier run', async () => {
    const { runtime, next } = heldWaits();
    let skippedMs = 0;
    const slowStep = Promise.withResolvers<void>();
    const handle = beside(() => slowStep.promise);
    const { deliver, deadLetters } = await serve(
      'Postgres',
      (context, run) => {
        if (run === 1) skippedMs = 60_000;
        return handle(context, run);
      },
      { runtime: { ...runtime, monotonicMs: () => runtime.monotonicMs() + skippedMs }, attempts: 1 },
    );
    const delivering = deliver();
    expect((await next()).delayMs).toBeGreaterThanOrEqual(120_000);
    slowStep.resolve();
    await delivering;
    expect(deadLetters()).toEqual([]);
  });

  it('that comes after its time costs no attempt, and gets more in the next run', async () => {
    const { runtime, next } = heldWaits();
    let skippedMs = 0;
    const steps = { 2: Promise.withResolvers<void>(), 3: Promise.withResolvers<void>() };
    const handle = beside((_, run) => steps[run].promise);
    const { deliver, deadLetters, runs } = await serve('Postgres', handle, {
      runtime: { ...runtime, monotonicMs: () => runtime.monotonicMs() + skippedMs },
      attempts: 1,
    });
    const delivering = deliver();
    (await next()).end();
    await until(() => expect(runs()).toBe(3));
    const third = await next();
    expect(third.delayMs).toBeGreaterThanOrEqual(4_000);
    // The second run's branch shows only now how slow it is.
    skippedMs = 60_000;
    steps[2].resolve();
    await steps[2].promise;
    third.end();
    await until(async () => expect((await next()).delayMs).toBeGreaterThanOrEqual(60_000));
    steps[3].resolve();
    await delivering;
    expect([deadLetters(), runs()]).toEqual([[], 3]);
  });
});

it.each([{}, { concurrency: 4 }, { messagesPerTransaction: 5 }])(
  'a member that has seen no call refuses to commit a copy of an event whose call is in doubt, with %o',
  async (options) => {
    const kafka = createMemoryCluster({ topics: { orders: { partitions: 2 }, 'billing.dlq': {} } });
    const { sendonce } = await start({ postgres: db, kafka });
    const pay = provider({ code: 'ETIMEDOUT' });
    const handle = ({ partition, value }, context) =>
      partition === 0 ? context.call('pay', pay) : context.client.query('INSERT INTO invoices VALUES ($1)', [value.id]);
    const join = () =>
      sendonce.consume({
        ...billing,
        deadLetterTopic: 'billing.dlq',
        attempts: 1,
        heartbeatIntervalMs: 50,
        handle,
        ...options,
      });
    const members = [await join(), await join()];
    await until(() => expect(members.map((each) => each.health().partitions.length)).toEqual([1, 1]));
    for (const [partition, ids] of [
      [1, ['other']],
      [0, ['a']],
      [1, ['b', 'a', 'c']],
    ] as const) {
      await sendonce.publish(ids.map((id) => ({ ...order(id), partition, idempotencyKey: `placed-${id}` })));
      await sendonce.idle({ failFast: false });
    }
    expect(await idsIn(db, 'invoices')).toEqual(['b', 'c', 'other']);
    const codes = kafka.records('billing.dlq').map(({ headers }) => headers['parked-error-code']);
    expect(codes).toEqual(['ETIMEDOUT', 'CALL_UNSETTLED']);
  },
);
