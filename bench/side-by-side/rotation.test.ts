import { expect, test, vi } from 'vitest';
import { rotate } from './rotation.ts';

test('each turn starts with another client, and the first turns do not count', async () => {
  const order: string[] = [];
  const clients = ['a', 'b', 'c'].map((name) => ({ name, takeTurn: async () => order.push(name), stop: () => {} }));
  const results = await rotate(clients, { discarded: 1, measured: 2 }, 0);
  expect(order.join('')).toBe('abcbcacab');
  expect(Object.fromEntries(results)).toEqual({ a: [6, 8], b: [4, 9], c: [5, 7] });
});

test('a client that fails once is stopped and gets no figures, and the others continue', async () => {
  const error = new Error('A record is missing.');
  const failing = { name: 'a', takeTurn: vi.fn().mockResolvedValueOnce(1).mockRejectedValue(error), stop: vi.fn() };
  const healthy = { name: 'b', takeTurn: async () => 2, stop: () => {} };
  const results = await rotate([failing, healthy], { discarded: 0, measured: 3 }, 0);
  expect(Object.fromEntries(results)).toEqual({ a: error, b: [2, 2, 2] });
  expect(failing.stop).toHaveBeenCalledOnce();
});
