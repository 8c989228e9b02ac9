import { expect, test } from 'vitest';
import { ClaimSize, longestSharingMs, SharingStop } from './sharing-limits.ts';

/** Works off a backlog with handlers of this duration. */
function claimsFor(messages: number, handlerMs: number, size = new ClaimSize()): { claimed: number; last: number } {
  let claimed = 0;
  for (let left = messages; left > 0;) {
    const keys = Math.min(size.keys, left, 500);
    const started = Math.min(keys, Math.ceil(longestSharingMs / handlerMs));
    size.note(started, started * handlerMs, true);
    claimed += keys;
    left -= started;
  }
  return { claimed, last: size.keys };
}

test.each([0, 1, 40, 400, 5_000])('handlers of %i ms leave hardly a claimed key unused', (handlerMs) => {
  expect(claimsFor(2_000, handlerMs).claimed).toBeLessThan(2_016);
});

test('claims grow again when the handlers become fast', () => {
  const size = new ClaimSize();
  expect(claimsFor(10, 5_000, size).last).toBe(1);
  expect(claimsFor(1_000, 0.5, size).last).toBeGreaterThanOrEqual(500);
});

test('after a rollback, only as many keys are claimed as had run', () => {
  const size = new ClaimSize();
  claimsFor(1_000, 0.5, size);
  size.note(7, 4, false);
  expect(size.keys).toBe(7);
});

test('rare deadlocks do not stop the sharing, and only the hazard that stops it gives a warning', () => {
  const stop = new SharingStop();
  const warnings = [0, 6, 12, 18, 19, 20].map((minute) => stop.note('deadlock', minute * 60_000));
  expect(warnings).toEqual([null, null, null, null, expect.stringContaining('deadlocked'), null]);
  expect([stop.isStopped, stop.note('pool', 0)]).toEqual([true, null]);
});
