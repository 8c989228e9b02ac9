import { expect, it, onTestFinished, vi } from 'vitest';
import { generateKey } from './generated-keys.ts';

it('keeps time-ordered keys unique and at the time of a clock that stands still or goes back', () => {
  const now = vi.spyOn(Date, 'now');
  onTestFinished(() => now.mockRestore());
  for (const [timeMs, start] of [
    [0x018b_ffff_ffff, '018bffff-ffff-7'],
    [0, '00000000-0000-7'],
  ] as const) {
    now.mockReturnValue(timeMs);
    const keys = Array.from({ length: 5_000 }, () => generateKey('time-ordered'));
    expect(new Set(keys).size).toBe(keys.length);
    expect(new Set(keys.map((key) => key.slice(0, start.length)))).toEqual(new Set([start]));
  }
});
