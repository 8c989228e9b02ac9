import { expect, test } from 'vitest';
import { consumingFigures } from './figures.ts';

const stored = (value: string, storedAtMs: number, partition = 0) => ({ value, storedAtMs, partition });
const handled = (value: string, atMs: number) => ({ value, atMs });

test('counts lost and repeated messages', () => {
  const all = [stored('a', 0), stored('b', 0), stored('c', 0)];
  const got = [handled('a', 1), handled('b', 1), handled('a', 2), handled('a', 3)];
  expect(consumingFigures(all, got, 10)).toMatchObject({ stored: 3, neverHandled: 1, repeated: 1, repeats: 2 });
});

test('a partition is silent while it has messages and none is handled', () => {
  const silence = (...[all, got]: [ReturnType<typeof stored>[], ReturnType<typeof handled>[]]) =>
    consumingFigures(all, got, 1_000).longestSilenceMs;
  expect(silence([stored('a', 0), stored('b', 500)], [handled('a', 1), handled('b', 503)])).toBe(3);
  expect(silence([stored('a', 0), stored('b', 0)], [handled('a', 1), handled('b', 300)])).toBe(299);
  // Another partition goes on meanwhile.
  expect(silence([stored('a', 0), stored('b', 100, 1)], [handled('a', 1), handled('b', 300)])).toBe(200);
  // It handled nothing afterwards.
  expect(silence([stored('a', 0), stored('b', 200), stored('c', 900)], [handled('a', 1)])).toBe(800);
});
