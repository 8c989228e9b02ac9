import { describe, expect, test } from 'vitest';
import { ResponseTimes } from './response-times.ts';

const backlogMsAfter = (...responseTimesMs: number[]): number => {
  const times = new ResponseTimes();
  for (const tookMs of responseTimesMs) times.record(tookMs);
  return times.backlogMs;
};

describe('the producer’s estimate of a broker’s queueing delay', () => {
  test('the estimate is zero until the broker has responded twice', () => {
    expect(backlogMsAfter()).toBe(0);
    expect(backlogMsAfter(30)).toBe(0);
  });

  test('the estimate is twice the difference between the usual and the fastest response time, and at most a second', () => {
    expect(backlogMsAfter(10, ...Array<number>(50).fill(40))).toBeCloseTo(57, 0);
    expect(backlogMsAfter(10, ...Array<number>(50).fill(5_000))).toBe(1_000);
  });

  test('the estimate rises only a little after one slow response, and decays as responses become fast again', () => {
    expect(backlogMsAfter(10, 10, 10, 50)).toBeCloseTo(10, 0);
    expect(backlogMsAfter(40, 40, 10)).toBeGreaterThan(0);
    expect(backlogMsAfter(40, 40, ...Array<number>(50).fill(10))).toBeLessThan(0.1);
  });

  test('the estimate falls back to almost zero after a long run of equally slow responses', () => {
    expect(backlogMsAfter(1, ...Array<number>(8_000).fill(50))).toBeLessThan(1);
  });
});
