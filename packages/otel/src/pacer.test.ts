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

/** Sends `count` batches of `size` events, `apartMs` apart, and returns how many events were picked. */
function pickedOf(pacer: Pacer, { count = 1, size = 1, apartMs = 12, fromMs = 1_000 }): number {
  let picked = 0;
  for (let batch = 0; batch < count; batch++) {
    for (let event = 0; event < size; event++) if (pacer.pick()) picked++;
    pacer.adapt(fromMs + batch * apartMs);
  }
  return picked;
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

  test.each([10, 25])(
    'with a limit of 25, picks all of %i events in quick succession after a quiet second',
    (count) => {
      expect(pickedOf(new Pacer(25, 0), { count })).toBe(count);
    },
  );

  test('picks every event of small batches that stay below the limit', () => {
    expect(pickedOf(new Pacer(25, 0), { count: 20, size: 6, apartMs: 300 })).toBe(120);
  });

  test('saves up at most a second’s allowance during a quiet hour', () => {
    const picked = pickedOf(new Pacer(25, 0), { count: 1_000, apartMs: 10, fromMs: 3_600_000 });
    expect(picked).toBeGreaterThanOrEqual(250);
    expect(picked).toBeLessThanOrEqual(277);
  });

  test('picks slow events again right after a flood', () => {
    const pacer = new Pacer(1, 0);
    pickedOf(pacer, { count: 10, size: 100 });
    expect(pickedOf(pacer, { count: 10, apartMs: 1_100, fromMs: 2_300 })).toBeGreaterThanOrEqual(9);
  });

  test('picks no event when its limit is 0', () => {
    const pacer = new Pacer(0, 0);
    expect(pickedPerSecond(pacer, 10, 2)).toEqual([0, 0]);
  });
});
