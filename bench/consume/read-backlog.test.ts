import { expect, test } from 'vitest';
import { numbered } from './numbering.ts';
import { type Reading, readBacklog } from './read-backlog.ts';
import type { Start } from './subjects.ts';

function read(numbers: readonly number[], value = '12345678'): Promise<Reading> {
  const start: Start = async (_, onValue) => {
    for (const number of numbers) onValue(numbered(value, number));
    return async () => {};
  };
  return readBacklog(start, {
    setup: { bootstrap: [], topic: 'orders', groupId: 'bench' },
    backlog: { records: numbers.length, partitions: 2, valueBytes: 8 },
    limitMs: Number.POSITIVE_INFINITY,
  });
}

test('a client may read the partitions in any order', async () => {
  const even = Array.from({ length: 10_000 }, (_, index) => 2 * index);
  expect(await read([...even.map((number) => number + 1), ...even])).toMatchObject({ records: 20_000 });
});

test('a client that skips, repeats or shortens a record gets no figures', async () => {
  await expect(read([0, 1, 4])).rejects.toThrow('Record 4 arrived instead of record 2.');
  await expect(read([0, 1, 1])).rejects.toThrow('Record 1 arrived instead of record 3.');
  await expect(read([0], '12345')).rejects.toThrow('A value has 5 bytes instead of 8.');
});
