import { describe, expect, test } from 'vitest';
import { Pacer } from './pacer.ts';

/** Sends `perMs` events a millisecond, lets the pacer adapt after each millisecond, and returns how many were picked in each second. */
function pickedPerSecond(pacer: Pacer, perMs: number, seconds: number, fromMs = 0): number[] {
  return Array.from({ length: seconds }, (_, second) => {
    let picked = 0;
    for (let ms = 0; ms < 1_000; ms++) {
      for (let event = 0; event < perMs; event++) if (pacer.pick()) picked++;
      pacer.adapt(fromMs + second * 1_000 + ms + 1);
    }
    return picked;
  });
}

describe('Pacer, which samples events down to a rate limit,', () => {
  test('picks every event while the rate is below the limit', () => {
    const pacer = new Pacer(1_000, 0);
    for (let ms = 0; ms < 10_000; ms += 5) {
      expect(pacer.pick()).toBe(true);
      pacer.adapt(ms);
    }
  });

  test.each([10, 100, 1_000])(
    'with a limit of 1,000 a second, picks about that many when %i events arrive each millisecond',
    (perMs) => {
      const [, ...later] = pickedPerSecond(new Pacer(1_000, 0), perMs, 3);
      for (const picked of later) {
        expect(picked).toBeGreaterThan(700);
        expect(picked).toBeLessThanOrEqual(1_100);
      }
    },
  );

  test('picks every nth event when events arrive at a steady rate above the limit', () => {
    const pacer = new Pacer(1_000, 0);
    pickedPerSecond(pacer, 100, 1);
    const picks: number[] = [];
    for (let event = 0; event < 10_000; event++) if (pacer.pick()) picks.push(event);
    const distances = new Set(picks.slice(1).map((pick, index) => pick - picks[index]!));
    expect(distances.size).toBe(1);
  });

  test('picks only a limited number of events from a sudden burst, even before it has measured the new rate', () => {
    const pacer = new Pacer(1_000, 0);
    pacer.adapt(60_000);
    let picked = 0;
    for (let event = 0; event < 100_000; event++) if (pacer.pick()) picked++;
    expect(picked).toBe(100);
  });

  test('picks every event again once a burst has ended', () => {
    const pacer = new Pacer(1_000, 0);
    pickedPerSecond(pacer, 1_000, 2);
    pacer.adapt(5_000);
    pacer.pick();
    pacer.adapt(6_000);
    expect([pacer.pick(), pacer.pick()]).toEqual([true, true]);
  });

  test('picks no event when its limit is 0', () => {
    const pacer = new Pacer(0, 0);
    expect(pickedPerSecond(pacer, 10, 2)).toEqual([0, 0]);
  });
});
