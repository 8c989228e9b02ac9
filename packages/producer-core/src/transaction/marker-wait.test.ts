import { expect, test } from 'vitest';
import { createSimulatedRuntime } from '../testing/index.ts';
import { MarkerWait } from './marker-wait.ts';

/** `stateAt` gives the coordinator's response to a request, which takes `responseMs`, by the time since the transaction's end. */
function setUp(stateAt: (ms: number) => string | null, responseMs = 0.25) {
  const runtime = createSimulatedRuntime({ seed: 1 });
  let [endedAtMs, requests] = [0, 0];
  const markers = new MarkerWait(runtime, async () => {
    requests++;
    await new Promise<void>((resolve) => runtime.schedule(responseMs, resolve));
    return stateAt(runtime.monotonicMs() - endedAtMs);
  });
  async function next({ endTookMs = 1, afterMs = 0 } = {}) {
    [endedAtMs, requests] = [runtime.monotonicMs(), 0];
    markers.ended(endTookMs);
    if (afterMs > 0) await runtime.advance(afterMs);
    await runtime.runUntilSettled(markers.wait());
    return { waitedMs: runtime.monotonicMs() - endedAtMs - afterMs, requests };
  }
  return { runtime, next };
}

const writtenAfter = (delayMs: number) => (ms: number) => (ms < delayMs ? 'PrepareCommit' : 'CompleteCommit');

test.each([
  [0, { waitedMs: 0.25, requests: 1 }],
  [2, { waitedMs: 2, requests: 4 }],
  [1_000, { waitedMs: 20, requests: 18 }],
])('with markers that take %i ms, the next transaction has %j', async (delayMs, expected) => {
  expect(await setUp(writtenAfter(delayMs)).next()).toEqual(expected);
});

test.each([
  ['a distant coordinator', { endTookMs: 10 }],
  ['a transaction that begins much later', { afterMs: 20 }],
])('nothing is asked with %s', async (_, timing) => {
  expect(await setUp(writtenAfter(2)).next(timing)).toEqual({ waitedMs: 0, requests: 0 });
});

test('a coordinator that does not respond delays one transaction by 20 ms, and the next by nothing', async () => {
  const { next } = setUp(writtenAfter(0), 30_000);
  expect([await next(), await next()]).toEqual([
    { waitedMs: 20, requests: 1 },
    { waitedMs: 0, requests: 0 },
  ]);
});

test('a coordinator that cannot say is asked again only after five minutes', async () => {
  const { runtime, next } = setUp(() => null);
  expect([(await next()).requests, (await next()).requests]).toEqual([1, 0]);
  await runtime.advance(300_000);
  expect((await next()).requests).toBe(1);
});
