import { expect, onTestFinished, test, vi } from 'vitest';
import { until, untilWith } from './until.testkit.ts';

test('until repeats a check that fails or returns false, and returns its first other result', async () => {
  const check = vi
    .fn()
    .mockRejectedValueOnce(new Error('down'))
    .mockReturnValueOnce(false)
    .mockResolvedValueOnce(false);
  expect(await until(check.mockReturnValue(0))).toBe(0);
  expect(check).toHaveBeenCalledTimes(4);
});

test.each<[string, () => unknown, RegExp]>([
  ['the failed assertion', () => expect(1).toBe(2), /^expected 1 to be 2/],
  ['the false condition', () => Number.isNaN(1), /^Still false after 1 ms: .*isNaN/],
  ['a check that never ends', () => new Promise(() => {}), /^Timed out/],
])('at its timeout, until reports %s', async (_, check, message) => {
  await expect(until(check, { timeoutMs: 1 })).rejects.toThrow(message);
});

test('with failsOnError, until waits for a truthy result and rejects at the first error', async () => {
  const check = vi
    .fn(async (): Promise<unknown> => true)
    .mockResolvedValueOnce(undefined)
    .mockRejectedValueOnce(new Error('down'));
  await expect(until(check, { failsOnError: true })).rejects.toThrow('down');
});

test('until advances fake timers', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const ring = vi.fn();
  setTimeout(ring, 30);
  await until(() => expect(ring).toHaveBeenCalled());
});

test('a call overrides single defaults of untilWith', async () => {
  const waiting = untilWith({ timeoutMs: 1, what: 'the leader' })(() => false, { timeoutMs: 2 });
  await expect(waiting).rejects.toThrow(/the leader.*after 2 ms/);
});
