import { expect, test } from 'vitest';
import { encodeLastErrors, lastErrorsIn } from './last-errors.ts';

test('many events with one error fit in a commit, and of many errors the newest do', () => {
  const errorsOf = (textOf: (offset: number) => string) =>
    new Map(Array.from({ length: 100 }, (_, offset) => [offset, textOf(offset)]));
  expect(lastErrorsIn(encodeLastErrors(errorsOf(() => 'x'.repeat(500))))).toHaveLength(100);
  const encoded = encodeLastErrors(errorsOf((offset) => `${offset}`.padEnd(1_000)));
  expect(encoded.length).toBeLessThan(4_096);
  expect(lastErrorsIn(encoded).map(({ offset }) => offset)).toEqual([99, 98, 97]);
});

test('the stored form is read, and any other gives no errors', () => {
  expect(lastErrorsIn('[["No tax rate",[7]]]')).toEqual([{ offset: 7, text: 'No tax rate' }]);
  expect(['', '{}', '[1]', 'sendonce skips 1:2:3'].flatMap(lastErrorsIn)).toEqual([]);
});
