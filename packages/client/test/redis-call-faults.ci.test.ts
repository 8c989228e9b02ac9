import { type RedisClient, redisStore } from '@sendonce/consumer-dedup/redis';
import { type RedisService, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { giveUp, type Handle, RedisContents, startPayouts } from './redis-calls.testkit.ts';

let service: RedisService;
let direct: Redis;
let contents: RedisContents;

beforeAll(async () => {
  service = await startRedis({ own: true });
  direct = new Redis(service.url);
  contents = new RedisContents(direct);
});
beforeEach(() => contents.flush());
afterAll(async () => {
  direct.disconnect();
  await service.close();
});

const event = { namespace: 'payouts', key: Buffer.from('orders//a') };
const keyName = 'sendonce:payouts\0orders//a';
const stepNames = new Set(['compare', 'swap', 'keep', 'expire', 'mark', 'list', 'unlist', 'add_line', 'remove_line']);
const broken = (): Promise<never> => Promise.reject(new Error('Connection is closed.'));
const waiting = { timeout: 20_000, interval: 5 };

/** Gets each request that changes a log, with its steps' names and its number from 1. */
type Meddle = (send: () => Promise<unknown>, steps: string, nth: number) => Promise<unknown>;

/** A process's store, whose connection a test can break. A sharded server is imitated by `isCluster`. */
async function storeOf(isCluster: boolean, meddle: Meddle = (send) => send()) {
  const link = { isDown: false, changes: [] as string[], requests: [] as string[] };
  const client: RedisClient = {
    isCluster,
    call: (...command) => direct.call(...command),
    callBuffer(name, ...args) {
      if (link.isDown) return broken();
      if (name !== 'eval') link.requests.push(args.join(' '));
      const send = () => direct.callBuffer(name, ...args);
      const steps = args.filter((arg) => stepNames.has(String(arg))).join(' ');
      return steps === '' || name === 'eval' ? send() : meddle(send, steps, link.changes.push(steps));
    },
  };
  const store = redisStore({ client });
  // On a busy machine, `open` may stop waiting for the check for shards, whose last step removes the keys that it has written.
  await store.open();
  await expect.poll(() => direct.keys(`sendonce:\0${'?'.repeat(22)}`), waiting).toEqual([]);
  return Object.assign(link, { store });
}

const readLog = () => redisStore({ client: direct }).callLogs!.read(event);
const isListed = async (): Promise<boolean> => (await contents.names()).includes('\0unsettled:');

/** The calls that have records, and that no handler has settled. */
async function openCalls(): Promise<string[]> {
  const { rows, settled } = await readLog();
  return [...new Set(rows.map(({ name }) => name.replace('\x1f', '')))].filter((name) => !settled?.includes(name));
}

/** Ends the event's lease, as if its holder had not renewed it. */
async function expireLease(): Promise<void> {
  if ((await direct.getrange(keyName, 0, 0)) === 'H') await direct.setrange(keyName, 17, Buffer.alloc(8));
}

async function expectNothingLeft(): Promise<void> {
  expect(await isListed()).toBe(false);
  expect(await openCalls()).toEqual([]);
  await contents.passYear();
  expect(await contents.names()).toEqual([]);
}

describe.each([
  ['standalone', false, ['keep swap list', 'swap', 'compare mark swap unlist']],
  ['sharded', true, ['keep', 'swap', 'list', 'swap', 'swap', 'unlist', 'mark', 'swap']],
])('on a %s Redis', (_, isSharded, requests) => {
  const recordAt = isSharded ? 4 : 2;
  const points = requests.flatMap((steps, at) => ['request', 'response'].map((lost) => ({ lost, nth: at + 1, steps })));

  it(`an event with one call takes ${requests.length} requests, which include its mark`, async () => {
    const { store, changes } = await storeOf(isSharded);
    await (await startPayouts(store, (_, { call }) => call('pay', () => 1))).send('a');
    expect(changes).toEqual(requests);
  });

  it.for(points)('a lost $lost of request $nth ($steps) repeats no call', async ({ lost, nth }) => {
    const { store } = await storeOf(isSharded, async (send, _, count) => {
      if (count !== nth) return send();
      return lost === 'response' ? send().then(broken) : broken();
    });
    const [pay, mail, finish] = [vi.fn(() => 1), vi.fn(() => 2), vi.fn()];
    const payouts = await startPayouts(store, async (_, { call }) =>
      finish(await call('pay', pay), await call('mail', mail)),
    );
    await payouts.send('a');
    expect([pay.mock.calls.length, mail.mock.calls.length, finish.mock.calls]).toEqual([1, 1, [[1, 2]]]);
    await expectNothingLeft();
  });

  it.for(points)(
    'a process that dies with the $lost of request $nth ($steps) leaves the truth',
    async ({ lost, nth }) => {
      const first = await storeOf(isSharded, async (send, _, count) => {
        if (count !== nth) return send();
        if (lost === 'response') await send();
        first.isDown = true;
        return broken();
      });
      const pay = vi.fn(() => 1);
      const handle: Handle = (_, { call }) => call('pay', pay);
      const dying = await startPayouts(first.store, handle, { storeTimeoutMs: 150 });
      await dying.publish('a');
      await expect.poll(() => first.isDown, waiting).toBe(true);
      await dying.close();
      const unsettled = await openCalls();
      if ((await direct.getrange(keyName, 0, 0)) === 'D') expect(unsettled).toEqual([]);
      if (pay.mock.calls.length > 0 && unsettled.length > 0) expect(await isListed()).toBe(true);

      await expireLease();
      await (await startPayouts((await storeOf(isSharded)).store, handle)).send('a');
      expect(pay).toHaveBeenCalledTimes(nth === recordAt && lost === 'request' ? 2 : 1);
      await expectNothingLeft();
    },
  );

  it('requests that ioredis sends twice change nothing more', async () => {
    const { store } = await storeOf(isSharded, (send) => send().then(send));
    const handle = vi.fn<Handle>((_, { call }) => call('pay', () => 1));
    await (await startPayouts(store, handle)).send('a');
    expect(handle).toHaveBeenCalledOnce();
    await expectNothingLeft();
  });

  it('a mark that fails for longer than storeTimeoutMs removes the records later, without another run', async () => {
    let hasFailed = false;
    const { store } = await storeOf(isSharded, (send, _, nth) => (nth > recordAt && !hasFailed ? broken() : send()));
    const hooks = {
      onOutcome() {
        hasFailed = true;
      },
    };
    const handle = vi.fn<Handle>((_, { call }) => call('pay', () => 1));
    await (await startPayouts(store, handle, { storeTimeoutMs: 300, hooks })).send('a');
    expect(handle).toHaveBeenCalledOnce();
    await expectNothingLeft();
  });

  it('a run whose key another consumer has taken over starts no call', async () => {
    const { store } = await storeOf(isSharded);
    const pay = vi.fn(() => 1);
    const handle: Handle = (_, { call }) => call('pay', pay);
    const other = await startPayouts((await storeOf(isSharded)).store, handle);
    const stalled = await startPayouts(store, async (message, context) => {
      await expireLease();
      await other.send('a');
      return handle(message, context);
    });
    await stalled.send('a');
    expect(pay).toHaveBeenCalledOnce();
    await expectNothingLeft();
  });

  it('a late result stays unsettled, and the call that the handler has received does not', async () => {
    const { store } = await storeOf(isSharded);
    const late = Promise.withResolvers<string>();
    const handle = vi.fn<Handle>((_, { call }) =>
      Promise.all([
        call('pay', () => late.promise, { timeoutMs: 20, maxWaitMs: 0 }).catch(() => late.resolve('tr_1')),
        call('mail', async () => {
          await expect.poll(async () => (await readLog()).rows.map(({ name }) => name), waiting).toContain('pay');
        }),
      ]),
    );
    const payouts = await startPayouts(store, handle);
    await payouts.send('a');
    expect([handle.mock.calls.length, payouts.deadLetterCodes()]).toEqual([1, []]);
    expect([await isListed(), await openCalls()]).toEqual([true, ['pay']]);
  });
});

it('a handler without calls sends no request about calls', async () => {
  const link = await storeOf(false);
  await (await startPayouts(link.store, () => {})).send('a', 'b', 'a');
  expect(link.requests.filter((request) => /\0(calls|unsettled):/.test(request))).toEqual([]);
});

it.for(['before', 'during'])('a process that was frozen %s the write of a start sends no request', async (when) => {
  const now = performance.now.bind(performance);
  const freeze = () => vi.spyOn(performance, 'now').mockImplementation(() => now() + 2_000);
  onTestFinished(() => void vi.restoreAllMocks());
  const { store } = await storeOf(false, (send, _, nth) =>
    send().finally(() => when === 'during' && nth === 1 && freeze()),
  );
  let runs = 0;
  const paidIn: number[] = [];
  const handle: Handle = (_, { call }) => {
    if (++runs === 1 && when === 'before') freeze();
    return call('pay', () => paidIn.push(runs));
  };
  await (await startPayouts(store, handle, { leaseMs: 2_000 })).send('a');
  expect(paidIn).toEqual([2]);
  await expectNothingLeft();
});

it('a result waits in memory through an outage', async () => {
  let failures = 0;
  const { store } = await storeOf(false, (send, steps) => (steps === 'swap' && failures++ < 3 ? broken() : send()));
  const pay = vi.fn(() => 1);
  await (await startPayouts(store, (_, { call }) => call('pay', pay))).send('a');
  expect([pay.mock.calls.length, failures]).toEqual([1, 4]);
});

it('a result is stored although Redis has lost the call’s start', async () => {
  const pay = vi.fn(async () => direct.del(await direct.keys('*calls:*')));
  const payouts = await startPayouts((await storeOf(false)).store, async (_, { call, attempt }) => {
    await call('pay', pay);
    if (attempt === 1) throw new Error('a bug');
  });
  await payouts.send('a');
  expect(pay).toHaveBeenCalledOnce();
  await expectNothingLeft();
});

it('a call is not repeated if Redis has lost the event’s key, and with it the count of claims', async () => {
  const pay = vi.fn(() => 1);
  let isHeld = true;
  const payouts = await startPayouts((await storeOf(false)).store, async (_, { call }) => {
    await call('pay', pay);
    if (isHeld) giveUp();
  });
  await payouts.send('a');
  await direct.del(keyName);
  isHeld = false;
  await payouts.send('a');
  expect([pay.mock.calls.length, payouts.deadLetterCodes().length]).toEqual([1, 1]);
  await expectNothingLeft();
});

it('a handler does not run while its event’s records cannot be read', async () => {
  const pay = vi.fn(() => 1);
  const { store } = await storeOf(false);
  const read = vi.spyOn(store.callLogs!, 'read').mockImplementationOnce(broken).mockImplementationOnce(broken);
  const payouts = await startPayouts(store, async (_, { call, attempt }) => {
    await call('pay', pay);
    if (attempt === 1) throw new Error('a bug');
  });
  await payouts.send('a');
  expect([pay.mock.calls.length, read.mock.calls.length, payouts.deadLetterCodes()]).toEqual([1, 3, []]);
});
