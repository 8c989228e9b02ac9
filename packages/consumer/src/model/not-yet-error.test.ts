import { runInNewContext } from 'node:vm';
import { expect, test, vi } from 'vitest';
import { NotYetError, type NotYetErrorOptions, notYetIn } from './not-yet-error.ts';

test.each([
  undefined,
  {},
  { at: '2030-01-01' },
  { at: 5 },
  { at: new Date(Number.NaN) },
  { delayMs: '5' },
  { delayMs: Number.NaN },
  { delayMs: Number.POSITIVE_INFINITY },
  { at: new Date(0), delayMs: 5 },
])('the options %o are refused', (options) => {
  expect(() => new NotYetError('Closed.', options as NotYetErrorOptions)).toThrow(/needs either at/);
});

test('the due time follows the clock that it is given, and is always a valid date', () => {
  const dueAt = (options: NotYetErrorOptions) => new NotYetError('Closed.', options).dueAtMs(1_000);
  expect(dueAt({ delayMs: 0.5, at: undefined })).toBe(1_001);
  expect(dueAt({ delayMs: -5 })).toBe(995);
  expect(dueAt({ at: runInNewContext('new Date(7)') })).toBe(7);
  expect(new Date(dueAt({ delayMs: Number.MAX_VALUE })).getUTCFullYear()).toBe(275_760);
});

test('only the error itself asks for a wait, from any copy of the package', async () => {
  vi.resetModules();
  const copy = await import('./not-yet-error.ts');
  const error = new copy.NotYetError('Closed.', { delayMs: 1 });
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  expect(copy.NotYetError).not.toBe(NotYetError);
  expect(notYetIn(error)).toBe(error);
  for (const other of [new Error('Too late.', { cause: error }), { code: 'NOT_YET' }, proxy, null])
    expect(notYetIn(other)).toBeNull();
});
