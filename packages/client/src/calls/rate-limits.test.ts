import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { NotYetError } from '@sendonce/consumer';
import type { PermitQuery } from '@sendonce/postgres';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { describe, expect, it } from 'vitest';
import { RateLimits, readRateLimit } from './rate-limits.ts';

const tooMany = (retryAfterMs?: number) => Object.assign(new Error('Too many requests'), { status: 429, retryAfterMs });
const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index));

/** Consumers that share a store, on virtual time. */
function setUp({ roundTripMs = 2, writeMs = 2 } = {}) {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const now = (): number => runtime.monotonicMs();
  const sleep = (ms: number) => new Promise<void>((resolve) => void runtime.schedule(Math.max(0, ms), resolve));
  const free = new Map<string, number>();
  const state = { requests: 0, runs: 0, isDown: false, stall: { fromMs: 0, toMs: 0 } };
  const store = {
    async takePermit({ provider, intervalMs, pauseMs, horizonMs }: PermitQuery): Promise<number> {
      state.requests++;
      await sleep(roundTripMs / 2);
      if (state.isDown) throw new Error('down');
      const waitMs = Math.max((free.get(provider) ?? 0) - now(), pauseMs);
      free.set(provider, now() + waitMs + (waitMs > horizonMs ? 0 : intervalMs));
      await sleep(roundTripMs / 2);
      return waitMs;
    },
  };
  const sent: { id: string; atMs: number }[] = [];
  function consumer(perSecond: number) {
    const limits = new RateLimits({ groupId: 'payouts', runtime, telemetry: undefined });
    const controller = new AbortController();
    const call = { name: 'pay', rateLimit: { provider: 'bank', perSecond }, description: '' };
    async function attempt(id: string): Promise<void> {
      state.runs++;
      const permit = await limits.awaitPermit(call, id, store, controller.signal);
      await sleep(now() >= state.stall.fromMs ? Math.max(writeMs, state.stall.toMs - now()) : writeMs);
      await permit.confirm();
      sent.push({ id, atMs: now() });
    }
    async function handle(id: string, beforeCallMs = 0): Promise<void> {
      for (;;) {
        await sleep(beforeCallMs);
        try {
          return await attempt(id);
        } catch (error) {
          if (!(error instanceof NotYetError)) throw error;
          await sleep(error.delayMs!);
        }
      }
    }
    /** Handles `each` events, one after another, in each of `lanes`. */
    const work = (name: string, lanes: number, each: number) =>
      Promise.all(
        times(lanes, async (lane) => {
          for (let index = 0; index < each; index++) await handle(`${name} ${lane} ${index}`);
        }),
      );
    return {
      attempt,
      handle,
      work,
      controller,
      fail: (error: unknown) => limits.noteFailure(call.rateLimit, error, store),
    };
  }
  const run = <T>(...work: Promise<T>[]) => runtime.runUntilSettled(Promise.all(work));
  const between = (fromMs: number, toMs: number) => sent.filter(({ atMs }) => atMs >= fromMs && atMs < toMs).length;
  const mostWithin = (ms: number) => Math.max(...sent.map(({ atMs }) => between(atMs, atMs + ms)));
  return { runtime, store, now, sleep, state, sent, consumer, run, between, mostWithin };
}

describe('a rate limit', () => {
  it.each([
    { perSecond: 20, consumers: 3, roundTripMs: 2, writeMs: 2 },
    { perSecond: 20, consumers: 1, roundTripMs: 120, writeMs: 300 },
    { perSecond: 500, consumers: 1, roundTripMs: 40, writeMs: 40 },
    { perSecond: 500, consumers: 4, roundTripMs: 40, writeMs: 40 },
  ])('is reached, and evenly: %o', async ({ perSecond, consumers, ...store }) => {
    const { consumer, run, between, mostWithin } = setUp(store);
    await run(
      ...times(consumers, (index) => consumer(perSecond).work(`c${index}`, perSecond, 8 / Math.min(consumers, 2))),
    );
    expect(between(3_000, 7_000)).toBeGreaterThanOrEqual(4 * perSecond * 0.98);
    expect(mostWithin(200)).toBeLessThanOrEqual(perSecond / 5 + 2);
  });

  it('holds after the writes of all consumers have stalled', async () => {
    const { consumer, run, state, mostWithin } = setUp();
    state.stall = { fromMs: 1_000, toMs: 3_000 };
    await run(...times(3, (index) => consumer(20).work(`c${index}`, 20, 2)));
    expect(mostWithin(1_000)).toBeLessThanOrEqual(24);
  });

  it('at one a minute, serves consumers and events in permit, with few runs and requests', async () => {
    const { consumer, run, state, sent } = setUp();
    await run(...times(3, (index) => consumer(1 / 60).work(`c${index}`, 10, 2)));
    const gaps = sent.slice(1).map(({ atMs }, index) => Math.round((atMs - sent[index]!.atMs) / 1_000));
    expect(new Set(gaps)).toEqual(new Set([60]));
    expect(sent.slice(0, 29).filter(({ id }) => !id.endsWith(' 0'))).toEqual([]);
    expect(state.requests).toBeLessThanOrEqual(2 * sent.length);
    expect(state.runs).toBeLessThanOrEqual(8 * sent.length);
  });

  it('serves a handler that is slow to reach its call, among quick ones', async () => {
    const { consumer, run, sent } = setUp();
    const { handle, work } = consumer(1 / 20);
    await run<unknown>(work('quick', 2, 10), handle('slow', 8_000));
    expect(sent.findIndex(({ id }) => id === 'slow')).toBeLessThan(6);
  });

  it('takes a higher rate at once after a deploy', async () => {
    const { consumer, run, now } = setUp();
    await run(consumer(1 / 86_400).attempt('a'));
    await run(consumer(20).work('new', 5, 1));
    expect(now()).toBeLessThan(1_000);
  });

  it('wastes few permits in a crash loop', async () => {
    const { consumer, run, now } = setUp();
    for (let start = 0; start < 100; start++)
      await run(
        consumer(1 / 60)
          .attempt('a')
          .catch(() => {}),
      );
    await run(consumer(1 / 60).handle('a'));
    expect(now()).toBeLessThan(12 * 60_000);
  });

  it('ends its waits, and leaves no timer, when the partition is revoked', async () => {
    const { consumer, run, sleep, now, sent, runtime } = setUp();
    const { attempt, controller } = consumer(1);
    void sleep(500).then(() => controller.abort(new Error('revoked')));
    const results = await run(...times(4, (index) => attempt(`${index}`).catch(({ message }) => message)));
    expect([results, now(), sent.length]).toEqual([[undefined, 'revoked', 'revoked', 'revoked'], 500, 1]);
    await runtime.run();
    expect(now()).toBe(500);
  });

  it('fails its calls while the store is down, with one request', async () => {
    const { consumer, run, state, sent } = setUp();
    const { attempt } = consumer(20);
    state.isDown = true;
    const results = await run(...times(3, (index) => attempt(`${index}`).catch(({ message }) => message)));
    expect([results, state.requests]).toEqual([['down', 'down', 'down'], 1]);
    state.isDown = false;
    await run(attempt('a'));
    expect(sent).toHaveLength(1);
  });
});

describe('a backlog of events under holdKeys', () => {
  /** Handles the events at 100 a second. As in a partition, one that leaves frees its handler's slot for the next. */
  async function handleBacklog(count: number) {
    const { consumer, run, sleep, now, state } = setUp();
    const { attempt, handle, controller } = consumer(100);
    const leftAtMs: number[] = [];
    let [next, looks] = [0, 0];
    // Whatever looks at a place asks whether its partition is revoked.
    Object.defineProperty(controller.signal, 'aborted', { get: () => ++looks < 0 });
    async function fillSlot(): Promise<void> {
      const away: Promise<void>[] = [];
      while (next < count) {
        const id = String(next++);
        await attempt(id).catch(({ delayMs }) => {
          leftAtMs.push(now());
          away.push(sleep(delayMs).then(() => handle(id)));
        });
      }
      await Promise.all(away);
    }
    await run(...times(600, fillSlot));
    return { ...state, leftAtMs, looks, tookMs: now() };
  }

  it.each([600, 6_000])('of %d uses the whole rate, with at most two runs and little work for each', async (count) => {
    const { runs, requests, leftAtMs, looks, tookMs } = await handleBacklog(count);
    expect(tookMs).toBeLessThan(1.01 * count * 10);
    expect(runs / count).toBeLessThanOrEqual(2);
    expect(requests / count).toBeLessThan(0.15);
    expect(looks / count).toBeLessThan(50);
    expect(leftAtMs.filter((atMs) => atMs < 1_000).length).toBeLessThanOrEqual(251);
  });

  it('keeps nothing of a run whose event is away', async () => {
    setFlagsFromString('--expose-gc');
    const { runtime, store, run } = setUp();
    const limits = new RateLimits({ groupId: 'payouts', runtime, telemetry: undefined });
    const call = { name: 'pay', rateLimit: { provider: 'bank', perSecond: 1 / 60 }, description: '' };
    const { signal } = new AbortController();
    const stores = times(3, () => new WeakRef({ ...store }));
    await run(
      ...stores.map((own, id) => limits.awaitPermit(call, `${id}`, own.deref()!, signal).then(Boolean, Boolean)),
    );
    await setImmediate();
    runInNewContext('gc')();
    expect([stores.filter((own) => own.deref()), limits]).toEqual([[], expect.anything()]);
  });
});

describe('a 429', () => {
  it.each([
    [20, 350],
    [1, 20],
    [1 / 120, 20],
  ])('pauses all consumers at %f a second, even those that hold a permit', async (perSecond, withinMs) => {
    const { consumer, run, sleep, between, sent } = setUp();
    const all = times(3, () => consumer(perSecond));
    void sleep(1_500).then(() => all[0]!.fail(tooMany(200_000)));
    await run(...all.map(({ work }, index) => work(`c${index}`, 20, 1)));
    expect([between(1_500 + withinMs, 201_500), sent.length]).toEqual([0, 60]);
  });

  it.each([
    [tooMany(), 1],
    [new Error('wrapped', { cause: tooMany(3_000) }), 3],
    [tooMany(Number.MAX_VALUE), 3_600],
    [Object.assign(tooMany(3_000), { headers: { 'retry-after': '9' } }), 3],
    [Object.assign(tooMany(), { headers: { 'retry-after': 'soon' } }), 1],
    [Object.assign(new Error('OpenAI'), { status: 429, headers: new Headers({ 'Retry-After': '4' }) }), 4],
    [Object.assign(new Error('SendGrid'), { code: 429, response: { headers: { 'retry-after': '5' } } }), 5],
    [Object.assign(new Error('Slack'), { code: 'slack_webapi_rate_limited_error', retryAfter: 6 }), 6],
    [{ $metadata: { httpStatusCode: 429 }, $response: { headers: { 'retry-after': '7' } } }, 7],
    [Object.freeze(tooMany()), 1],
    [Object.assign(new Error('Unavailable'), { status: 503, retryAfterMs: 3_000 }), 0],
  ])('pauses for its Retry-After, at most an hour: %s', async (error, seconds) => {
    const { consumer, run, now } = setUp();
    await run(consumer(20).fail(error));
    await run(consumer(20).handle('a'));
    expect(Math.round(now() / 1_000)).toBe(seconds);
  });

  it('costs no permit beyond the pause, although the rows of the store differ slightly', async () => {
    const { consumer, run, store, sent } = setUp();
    await run(consumer(1 / 60).fail(tooMany(10_000)));
    await run(store.takePermit({ provider: 'bank\x1fpause', intervalMs: 0, pauseMs: 10_010, horizonMs: 0 }));
    await run(consumer(1 / 60).handle('a'));
    expect(Math.round(sent[0]!.atMs / 1_000)).toBe(10);
  });

  it('stops a call whose start is being stored', async () => {
    const { consumer, run, sleep, sent } = setUp({ writeMs: 20 });
    const { handle, fail } = consumer(20);
    await run(
      handle('a'),
      sleep(10).then(() => fail(tooMany(2_000))),
    );
    expect(sent[0]!.atMs).toBeGreaterThanOrEqual(2_010);
  });

  it('is passed on later if the store was down', async () => {
    const { consumer, run, state, between } = setUp();
    const { handle, fail } = consumer(20);
    state.isDown = true;
    await run(fail(tooMany(30_000)));
    state.isDown = false;
    await run(handle('a'), consumer(20).handle('b', 100));
    expect([between(0, 30_000), between(30_000, 31_000)]).toEqual([0, 2]);
  });
});

it.each<unknown[]>([
  [{ provider: 'bank' }, 'rateLimit.perSecond'],
  ...[0, -1, Number.NaN, Number.POSITIVE_INFINITY, 'many'].map((perSecond) => [
    { provider: 'bank', perSecond },
    'rateLimit.perSecond',
  ]),
  ...[undefined, '', 'a\0b', '\ud800', 'x'.repeat(129)].map((provider) => [
    { provider, perSecond: 1 },
    'rateLimit.provider',
  ]),
  [{ provider: 'bank', perSecond: 1, perMinute: 1 }, 'perMinute'],
  [20, 'rateLimit'],
])('the option %o is refused', (given, field) => {
  expect(() => readRateLimit(given, 'rateLimit')).toThrow(
    expect.objectContaining({ code: 'CONFIG', message: expect.stringContaining(String(field)) }),
  );
});
