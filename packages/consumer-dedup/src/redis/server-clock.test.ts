import { describe, expect, it } from 'vitest';
import { ServerClock } from './server-clock.ts';

const windowMs = 1_000;
/** Redis's clock is this far ahead of ours. */
const aheadMs = 5_000_000;

describe('D4: the store’s upper estimate of the Redis server’s current time', () => {
  it('is the time that Redis reported in its fastest response, plus the time elapsed since that request', () => {
    const clock = new ServerClock();
    expect(clock.latestMs(0)).toBe(Number.MAX_SAFE_INTEGER);
    // The first request is sent at 100 and reaches Redis at 400. The second is sent at 500 and reaches Redis at 510.
    clock.observe(aheadMs + 400, 100, windowMs);
    clock.observe(aheadMs + 510, 500, windowMs);
    expect(clock.latestMs(600)).toBe(aheadMs + 610);
  });

  it('follows a backward jump of Redis’s clock at once, but a forward jump only after the jump has persisted', () => {
    const clock = new ServerClock();
    const observe = (nowMs: number, leapMs: number) => clock.observe(aheadMs + nowMs + leapMs, nowMs, windowMs);
    observe(0, 0);
    observe(900, 3_600_000);
    observe(1_800, 3_600_000);
    expect(clock.latestMs(1_900)).toBe(aheadMs + 1_900);
    observe(2_900, 3_600_000);
    expect(clock.latestMs(3_000)).toBe(aheadMs + 3_603_000);
    observe(3_100, 0);
    expect(clock.latestMs(3_200)).toBe(aheadMs + 3_200);
  });
});
