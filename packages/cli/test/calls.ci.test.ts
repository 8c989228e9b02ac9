import { UnprocessableError } from '@sendonce/consumer';
import { callKeyOf } from '@sendonce/consumer-dedup/internal';
import { type PostgresService, type RedisService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { CallList } from '../src/reports/calls.ts';
import type { Status } from '../src/reports/status.ts';
import { billing, commandOf, declined, fails, startService, timedOut } from './calls.testkit.ts';
import { sendonce } from './command.testkit.ts';
import { startUi } from './ui.testkit.ts';

let postgres: PostgresService;
let redis: RedisService;
beforeAll(async () => {
  [postgres, redis] = await Promise.all([startPostgres(), startRedis()]);
});
afterAll(() => Promise.all([postgres?.close(), redis?.close()]));

const absentKey = callKeyOf('billing', Buffer.from('absent'), 'charge');

/** Runs `work` as if the calls had been made two minutes ago. */
async function later<T>(work: () => Promise<T>): Promise<T> {
  const now = Date.now;
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 120_000);
  return work().finally(() => clock.mockRestore());
}

describe.each(['Postgres', 'Redis'])('on %s', (store) => {
  const start = () => startService(store === 'Postgres' ? { postgres } : { redis });

  test('the runbook’s steps pay and book each order once', async () => {
    const { client, order, replay, run, json, keyOf } = await start();
    const [paid, booked]: [string[], string[]] = [['paid'], []];
    let isDown = true;
    await client.consume({
      ...billing,
      async handle({ value }, { call }) {
        const id = String(value);
        // The provider has forgotten its call keys, so each request charges.
        const charge = await call('charge', () => {
          if (isDown && id !== 'tracked') throw timedOut();
          return { id: `ch_${paid.push(id)}` };
        });
        if (id === 'tracked') await call('analytics', fails(timedOut), { maxWaitMs: 0 }).catch(() => {});
        booked.push(`${id} ${charge.id}`);
      },
    });
    await order('paid', 'unpaid', 'tracked');
    isDown = false;
    const follow = async (script: string, key = ''): Promise<string> => {
      const words = script.trim().replace('CALL_KEY', key).replaceAll("'", '').split(' ').slice(2);
      const { code, out, err } = await run(words);
      expect({ code, err }).toEqual({ code: 0, err: '' });
      return out;
    };
    const [list, withResult, forget, forgetMany] = listings.unsettledCalls() as [string, string, string, string];
    const table = await later(() => follow(list));
    expect(table).toMatch(
      /billing +analytics +orders\/\/tracked +orders:0:2 +2m.* unknown +unsettled\n +-> Its event was handled/,
    );
    expect(table).toMatch(/billing +charge +orders\/\/paid +orders:0:0 +2m.* unknown +open\n/);
    expect(table).toContain('3 calls: 1 unsettled, 2 open, 0 recent.');
    // The group is behind until its consumer has committed.
    await expect
      .poll(() => later(() => json<Status>('status')), { timeout: 30_000, interval: 200 })
      .toMatchObject({
        unsettledCalls: [{ name: 'analytics' }],
        openCalls: [{ name: 'charge' }, { name: 'charge' }],
        problems: [{ part: 'calls', remedy: expect.stringContaining('sendonce calls list') }, { part: 'dead-letters' }],
        groupsWithoutStore: [],
      });
    expect((await run('dead-letters list billing.dlq')).out).toContain(await keyOf('paid'));

    const keys = { paid: await keyOf('paid'), unpaid: await keyOf('unpaid') };
    expect(await follow(withResult, keys.paid)).toContain('Recorded the result');
    expect(await follow(withResult, keys.paid)).toContain('Nothing was changed');
    expect(await follow(forget, keys.unpaid)).toContain('Forgot the call');
    expect(await follow(forget, keys.unpaid)).toContain('nothing was changed');
    expect(await follow(forgetMany)).toContain('Forgot 1 call.');
    await replay();
    expect(paid).toEqual(['paid', 'tracked', 'unpaid']);
    expect(booked).toEqual(['tracked ch_2', 'paid ch_1', 'unpaid ch_3']);
    expect(await follow(list)).toContain('No calls to settle.');
    expect(await json('status')).toMatchObject({ problems: [], unknown: [] });
  });

  test('the call of a discarded event is a problem until it is forgotten, unlike that of a retry, dead letter or replay', async () => {
    const { client, run, json, keyOf } = await start();
    const consumer = await client.consume({
      ...{ ...billing, attempts: undefined, retryDelaysMs: [3_600_000], commitIntervalMs: 10 },
      async handle({ key }, { call }) {
        await call('charge', fails(timedOut), { maxWaitMs: 0 }).catch((error) => {
          throw String(key) === 'key of retried' ? error : new UnprocessableError('No answer.');
        });
      },
    });
    const ids = ['discarded', 'dead', 'replayed', 'retried'];
    await client.publish(ids.map((id) => ({ topic: 'orders', key: `key of ${id}`, value: id, idempotencyKey: id })));
    const status = () => json<Status>('status');
    await expect
      .poll(status, { timeout: 30_000, interval: 200 })
      .toMatchObject({ groups: [{ lag: 0, retrying: 1 }], deadLetters: [{ count: 3 }] });
    await consumer.close();
    const inDoubt = async () =>
      (await status()).problems.filter(({ part }) => part === 'calls').map(({ reason }) => reason);
    expect(await inDoubt()).toEqual([]);
    expect(await run('dead-letters discard billing.dlq --origin orders:0:0 --force')).toMatchObject({ code: 0 });
    expect(await run('dead-letters replay billing.dlq --origin orders:0:2')).toMatchObject({ code: 0 });
    expect(await inDoubt()).toEqual([
      'Events were skipped or discarded after 1 call that may have had an effect: "charge" for orders//discarded (key key of discarded).',
    ]);
    await run(`calls settle ${await keyOf('discarded')} --forget`);
    expect(await inDoubt()).toEqual([]);
  });

  test('a call in flight is no problem, and its run ends with the result that was settled first', async () => {
    const { client, order, run, json, listed } = await start();
    const [started, response] = [Promise.withResolvers<string>(), Promise.withResolvers<never>()];
    const results: unknown[] = [];
    let requests = 0;
    await client.consume({
      ...{ ...billing, attempts: 3 },
      async handle(_, { call }) {
        const charge = ({ idempotencyKey }: { idempotencyKey: string }): Promise<unknown> => {
          requests++;
          started.resolve(idempotencyKey);
          return response.promise;
        };
        results.push(await call('charge', charge));
      },
    });
    const handled = order('a');
    const key = await started.promise;
    expect(await listed()).toMatchObject([
      { providerKey: key, state: 'recent', remedy: expect.stringMatching(/^Nothing/) },
    ]);
    expect(await json('status')).toMatchObject({ problems: [], unsettledCalls: [], openCalls: [] });
    expect((await run('calls settle --group billing --name charge --forget --force')).out).toContain('Left 1 that may');
    expect(await run(`calls settle ${key} --result "settled"`)).toMatchObject({ code: 0 });
    response.reject(timedOut());
    await handled;
    expect({ results, requests, calls: await listed() }).toEqual({ results: ['settled'], requests: 1, calls: [] });
  });

  test('a run that has read a call which is then forgotten sends no further call on that basis', async () => {
    const { client, order, run, keyOf } = await start();
    const [charged, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const shipped: number[] = [];
    let charges = 0;
    await client.consume({
      ...{ ...billing, attempts: 3 },
      async handle(_, { call }) {
        const charge = await call('charge', () => ++charges);
        charged.resolve();
        await resumed.promise;
        await call('ship', () => shipped.push(charge));
      },
    });
    const handled = order('a');
    await charged.promise;
    await run(`calls settle ${await keyOf('a')} --forget --force`);
    resumed.resolve();
    await handled;
    expect(shipped).toEqual([2]);
  });

  /** The first provider's charge is in doubt, the fallback has paid, and the event is a dead letter. */
  async function afterFallback() {
    const service = await start();
    const state = { isBroken: true, requests: [] as string[], booked: [] as string[] };
    await service.client.consume({
      ...billing,
      async handle(_, { call }) {
        const send = (name: string) => () => {
          state.requests.push(name);
          if (state.isBroken && name === 'charge') throw timedOut();
          return name;
        };
        const paidBy = await call('charge', send('charge'), { maxWaitMs: 0 }).catch(() =>
          call('fallback', send('fallback')),
        );
        if (state.isBroken) throw new Error('bug');
        state.booked.push(paidBy);
      },
    });
    await service.order('a');
    state.isBroken = false;
    return { ...service, state, key: await service.keyOf('a') };
  }

  test('forgetting a call keeps the handler on its fallback', async () => {
    const { run, replay, listed, state, key } = await afterFallback();
    expect((await run(`calls settle ${key} --forget`)).out).toContain('also has the call "fallback"');
    await replay();
    expect(state).toMatchObject({ requests: ['charge', 'fallback'], booked: ['fallback'] });
    expect(await listed()).toEqual([]);
  });

  test('a result replaces a stored failure, and the handler commits only once the fallback is undone', async () => {
    const { run, replay, listed, keyOf, state, key } = await afterFallback();
    await run(`calls settle ${key} --result "by-hand"`);
    await replay();
    expect((await run('dead-letters list billing.dlq')).out).toContain('CALL_UNSETTLED');
    await run(`calls settle ${await keyOf('a', 'fallback')} --forget --force`);
    await replay();
    expect([state.requests, state.booked.at(-1)]).toEqual([['charge', 'fallback'], 'by-hand']);
    expect(await listed()).toEqual([]);
  });

  test('a result does not let the handler skip the call', async () => {
    const { client, order, replay, run, keyOf } = await start();
    let isFirst = true;
    await client.consume({
      ...billing,
      async handle(_, { call }) {
        if (!isFirst) return;
        await call('reserve', fails(declined)).catch(async (error: unknown) => {
          await call(
            'charge',
            fails(() => new Error('odd')),
            { maxWaitMs: 0 },
          ).catch(() => {});
          throw error;
        });
      },
    });
    await order('a');
    isFirst = false;
    await run(`calls settle ${await keyOf('a')} --result null`);
    await replay();
    expect((await run('dead-letters list billing.dlq')).out).toContain('CALL_UNSETTLED');
  });

  test('a lost result can be supplied, is final, and shows only with --values', async () => {
    const { client, order, replay, run, keyOf } = await start();
    const results: unknown[] = [];
    let requests = 0;
    await client.consume({
      ...billing,
      handle: async (_, { call }) => void results.push(await call('charge', () => 'x'.repeat(70_000 + ++requests))),
    });
    await order('a');
    const key = await keyOf('a');
    const settled = await run(['calls', 'settle', key, '--result', '{ "secret": "ü\\u0000" }', '--json']);
    expect(JSON.parse(settled.out)).toMatchObject({ state: 'recorded', name: 'charge', isHandled: false });
    expect(await run(`calls settle ${key} --result 2`)).toMatchObject({
      code: 2,
      err: expect.stringContaining('final'),
    });
    const outs = [settled, await run('calls list'), await run('calls list --json'), await run('status --json')];
    expect(outs.map(({ out }) => out).join()).not.toContain('secret');
    expect((await run('calls list --values')).out).toContain('result: {"secret"');
    await replay();
    expect({ results, requests }).toEqual({ results: [{ secret: 'ü\0' }], requests: 1 });
  });

  test('a call is not forgotten while its request is under way', async () => {
    const { client, order, run, keyOf } = await start();
    const [isSent, response] = [Promise.withResolvers<void>(), Promise.withResolvers<never>()];
    function charge(): Promise<never> {
      isSent.resolve();
      return response.promise;
    }
    await client.consume({ ...billing, handle: (_, { call }) => call('charge', charge) });
    const ordered = order('a');
    await isSent.promise;
    const forget = `calls settle ${await keyOf('a')} --forget`;
    const refused = await run(forget);
    response.reject(timedOut());
    await ordered;
    expect(refused).toMatchObject({ code: 2, err: expect.stringContaining('may still be under way') });
    expect((await run(forget)).out).toContain('Forgot the call');
  });

  test('a call that a retry has completed since it was listed is not forgotten, and so is not sent again', async () => {
    const { client, order, replay, run, listed, keyOf } = await start();
    const booked: number[] = [];
    let [requests, isBroken] = [0, true];
    await client.consume({
      ...billing,
      async handle(_, { call }) {
        const charge = await call('charge', () => (++requests === 1 ? fails(timedOut)() : requests));
        if (isBroken) throw new Error('bug');
        booked.push(charge);
      },
    });
    await order('a');
    expect(await listed()).toMatchObject([{ outcome: 'unknown' }]);
    await replay();
    expect(await run(`calls settle ${await keyOf('a')} --forget`)).toMatchObject({
      code: 2,
      err: expect.stringMatching(/has succeeded.*--force/s),
    });
    expect((await later(() => run('calls list'))).out).toContain('then settle it with --forget --force.');
    isBroken = false;
    await replay();
    expect({ requests, booked }).toEqual({ requests: 2, booked: [2] });
  });

  test('a result is never given to an event with another payload', async () => {
    const { client, order, idle, run, keyOf } = await start();
    const results: unknown[] = [];
    await client.consume({
      ...billing,
      async handle({ value }, { call }) {
        results.push(await call('charge', String(value) === 'a' ? fails(timedOut) : () => 'own'));
      },
    });
    const correct = () => client.publish({ topic: 'orders', key: 'a', value: 'b', idempotencyKey: 'a' }).then(idle);
    await order('a');
    const key = await keyOf('a');
    await run(`calls settle ${key} --result "first"`);
    await correct();
    expect(results).toEqual([]);
    await run(`calls settle ${key} --forget --force`);
    await correct();
    expect(results).toEqual(['own']);
  });

  test('many calls are forgotten by group and name, and those of dead letters only with --force', async () => {
    const { client, order, run, listed, keyOf } = await start();
    for (const groupId of ['billing', 'other'])
      await client.consume({
        ...{ ...billing, groupId, dedup: { namespace: `of-${groupId}` } },
        async handle({ value }, { call }) {
          for (const name of ['ping', 'charge']) await call(name, fails(timedOut), { maxWaitMs: 0 }).catch(() => {});
          if (String(value) === 'dead') throw new Error('bug');
        },
      });
    await order('a', 'b', 'dead');
    const handled = await run(`calls settle ${await keyOf('a')} --result 1`);
    expect(handled).toMatchObject({ code: 2, err: expect.stringContaining('Its event is handled') });
    const forget = (more = '') => later(() => run(`calls settle --group billing --name ping --forget${more}`));
    expect((await forget()).out).toMatch(/^Forgot 2 calls.\nLeft 1 of unfinished events/);
    expect((await forget(' --force')).out).toMatch(/^Forgot 1 call.\nSearched/);
    expect((await listed('--group billing')).map(({ name }) => name)).toEqual(['charge', 'charge', 'charge']);
    expect(await listed('--group other')).toHaveLength(6);
  });

  test('the page settles only with --allow-changes, and from its own origin', async () => {
    const { client, order, environment, flags, keyOf, listed } = await start();
    await client.consume({ ...billing, handle: (_, { call }) => call('charge', fails(timedOut)) });
    await order('a');
    const key = await keyOf('a');
    await using readOnly = await startUi(flags, environment);
    await using ui = await startUi([...flags, '--allow-changes'], environment);
    const post = async (url: string, action: string, body = '', origin = new URL(url).origin): Promise<number> =>
      (
        await fetch(`${url}api/calls/${action}${action.includes('?') ? '&' : '?'}key=${key}`, {
          method: 'POST',
          body,
          headers: { origin },
        })
      ).status;
    expect(await post(readOnly.url, 'forget')).toBe(403);
    expect(await post(ui.url, 'forget', '', new URL(readOnly.url).origin)).toBe(403);
    expect(await post(ui.url, 'settle', '')).toBe(400);
    expect(await listed()).toMatchObject([{ outcome: 'unknown' }]);
    expect(await post(ui.url, 'settle', '1')).toBe(200);
    expect(await listed('--values')).toMatchObject([{ outcome: 'succeeded', result: '1' }]);
    expect(await post(ui.url, 'forget')).toBe(400);
    expect(await post(ui.url, 'forget?force')).toBe(200);
    expect(await listed()).toEqual([]);
  });
});

test.each(['billing.retry-1', 'billing.dlq'])(
  'status says that it has not looked for a given-up event while %s has too much left to read',
  async (topic) => {
    const { client, run, json } = await startService({ postgres });
    const consumer = await client.consume({
      ...{ ...billing, attempts: undefined, retryDelaysMs: [3_600_000], commitIntervalMs: 10 },
      async handle({ value }, { call }) {
        await call('charge', fails(timedOut), { maxWaitMs: 0 }).catch((error) => {
          throw String(value) === 'retried' ? error : new UnprocessableError('No answer.');
        });
      },
    });
    const ids = ['discarded', 'dead', 'retried'];
    await client.publish(ids.map((id) => ({ topic: 'orders', key: id, value: id, idempotencyKey: id })));
    await expect
      .poll(() => json<Status>('status'), { timeout: 30_000, interval: 200 })
      .toMatchObject({ groups: [{ lag: 0, retrying: 1 }], deadLetters: [{ count: 2 }], unknown: [] });
    await consumer.close();
    expect(await run('dead-letters discard billing.dlq --origin orders:0:0 --force')).toMatchObject({ code: 0 });
    await client.publish(Array.from({ length: 2_000 }, () => ({ topic, value: 'other' })));
    // The event in the topic that is still read is known to be left, so only the other two are in doubt.
    await expect
      .poll(() => run('status'), { timeout: 30_000, interval: 200 })
      .toMatchObject({
        code: 3,
        out: expect.stringContaining(
          `Unknown: whether group billing has given up the events of 2 calls: status has not looked in ${topic}, which has over 2000 offsets left.`,
        ),
      });
  },
);

test.each([
  [['--result', '{id:"secret"}'], 'must be the JSON'],
  [['--result', ''], 'must be the JSON'],
  [['--result', JSON.stringify('secret'.repeat(11_000))], 'the limit is 65536'],
  [['--result', '{"secret":12345678901234567890}'], 'would round'],
  [['--result', '1', '--forget'], 'either --result'],
  [[], 'either --result'],
  [['--forget', '--group', 'billing'], 'either a call key'],
  [['--result', '1', '--force'], '--force needs --forget'],
])('settle refuses %#, and quotes no result', async (args, message) => {
  const { code, err } = await sendonce(['calls', 'settle', absentKey, ...args], { REDIS_URL: redis.url });
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(message) });
  expect(err).not.toContain('secret');
});

test('a store that is unnamed, empty or absent is never taken for one without calls', async () => {
  const { environment, run } = await startService({ postgres });
  expect(await sendonce('calls list')).toMatchObject({ code: 2, err: expect.stringContaining('No store is named') });
  expect(await run(`calls settle ${absentKey} --result 1`)).toMatchObject({ code: 1 });
  expect(await run('calls settle 42 --forget')).toMatchObject({ code: 2 });
  for (const flags of [
    ['--schema', 'other'],
    ['--postgres', `${environment.DATABASE_URL}_absent`],
  ])
    for (const args of ['calls list', `calls settle ${absentKey} --forget`]) {
      const { code, out } = await commandOf(environment, flags).run(args);
      expect({ code, isEmpty: out.includes('No calls') }).toEqual({ code: 3, isEmpty: false });
    }
});

describe('with rows in Postgres', () => {
  const table = 'sendonce.sendonce_dedup_v7_calls';
  const state = (more = '') => `{${more}"startedAtMs":1000,"startStep":1,"isInDoubt":true,"failures":[]}`;
  const insert = `INSERT INTO ${table} VALUES ($1, $2, $3, $4, now())`;
  const keyOf = (id: string): string => callKeyOf('billing', Buffer.from(id), 'charge');

  test('format 1, handled events whose keys have expired, and several databases', async () => {
    const [first, second] = [await startService({ postgres }), await startService({ postgres })];
    const handled = state('"handledAtMs":2000,');
    await first.pool!.query(insert, ['billing', 'old', 'charge', '{"id": 1}']);
    await first.pool!.query(insert, ['', 'bank', 'rate', '0']);
    await second.pool!.query(insert, ['\x1f2000 billing', 'reused', '\x1fcharge', handled]);
    await second.pool!.query(insert, ['billing', 'reused', '\x1fcharge', state()]);
    for (const { pool } of [first, second]) await pool!.query(insert, ['billing', 'copy', '\x1fcharge', handled]);
    const urls = [first, second].flatMap(({ environment }) => ['--postgres', environment.DATABASE_URL!]);
    const { run, listed } = commandOf({}, urls);
    const states = async () =>
      (await later(listed)).map((call) => `${call.storedKey} ${call.outcome} ${call.state}`).sort();
    const copies = ['copy unknown unsettled', 'copy unknown unsettled'];
    expect(await states()).toEqual([
      ...copies,
      'old succeeded open',
      'reused unknown open',
      'reused unknown unsettled',
    ]);
    expect(await first.json('status')).toMatchObject({ unsettledCalls: [{ storedKey: 'copy' }] });

    expect(await run(`calls settle ${keyOf('copy')} --forget`)).toMatchObject({
      code: 2,
      err: expect.stringContaining('only one'),
    });
    expect((await run(`calls settle ${keyOf('old')} --result {"id":1}`)).out).toContain('Nothing was changed');
    for (const args of [
      `${keyOf('old')} --forget --force`,
      `${keyOf('reused')} --result 1`,
      `${keyOf('reused')} --forget`,
    ])
      expect(await run(`calls settle ${args}`)).toMatchObject({ code: 0 });
    expect(await states()).toEqual([...copies, 'reused succeeded open']);
  });

  test('settle waits for the lock of a handler that is committing, and then sees its event as handled', async () => {
    const { client, order, run, pool, environment, keyOf } = await startService({ postgres });
    const admin = new Client(environment.DATABASE_URL);
    await admin.connect();
    onTestFinished(() => admin.end());
    const [failed, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    await client.consume({
      ...billing,
      async handle(_, { call }) {
        await call('charge', fails(timedOut), { maxWaitMs: 0 }).catch(() => failed.resolve());
        await resumed.promise;
      },
    });
    const waiting = 'SELECT FROM pg_stat_activity WHERE wait_event = $1 AND datname = current_database()';
    const waitsFor = (lock: string) =>
      expect.poll(async () => (await pool!.query(waiting, [lock])).rowCount, { timeout: 30_000 }).toBe(1);
    const handled = order('a');
    await failed.promise;
    // The commit takes the event's lock, and then waits for this one.
    await admin.query(`BEGIN; SELECT FROM ${table} FOR UPDATE`);
    resumed.resolve();
    await waitsFor('transactionid');
    const settled = run(`calls settle ${await keyOf('a')} --result 1`);
    await waitsFor('advisory');
    await admin.query('ROLLBACK');
    await handled;
    expect(await settled).toMatchObject({ code: 2, err: expect.stringContaining('Its event is handled') });
  });

  test('of more calls than a page has, list counts all and shows few, and status finds the unsettled one', async () => {
    const { pool, json, run } = await startService({ postgres });
    const many = 6_000;
    await pool!.query(
      `INSERT INTO ${table} SELECT 'billing', convert_to('e' || n, 'UTF8'), $1, $2, now() FROM generate_series(1, $3::int) n`,
      ['\x1fcharge', state(), many],
    );
    await pool!.query(insert, ['billing', 'last', '\x1fcharge', state('"handledAtMs":2000,')]);
    const { calls, counts } = await json<CallList>('calls list');
    expect([calls.length, calls[0]!.storedKey, counts]).toEqual([50, 'last', { unsettled: 1, open: many, recent: 0 }]);
    const { unsettledCalls, openCalls, hasMoreCalls, problems } = await json<Status>('status');
    expect([unsettledCalls.length, openCalls.length, hasMoreCalls, problems.length]).toEqual([1, 1_000, true, 1]);
    expect((await run('calls settle --group billing --name charge --forget --force')).out).toContain(
      `Forgot ${many + 1} calls`,
    );
    expect((await pool!.query(`SELECT FROM ${table}`)).rowCount).toBe(0);
  });
});
