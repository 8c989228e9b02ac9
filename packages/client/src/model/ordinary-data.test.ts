import { isDeepStrictEqual } from 'node:util';
import { seededRandom } from '@sendonce/test-services';
import { expect, it } from 'vitest';
import { jsonCopyOf, jsonOf, refuseLossy } from './json.ts';
import { needsReplacer, ordinaryCopyOf } from './ordinary-data.ts';

class Line {
  sku = 'a';
  get total() {
    return 1;
  }
}

const leaves: readonly unknown[] = [
  ...['', 'a', '\ud800', 0, -0, 1.5, Number.MAX_SAFE_INTEGER, true, null, new Date(5), new Line()],
  ...[Object.create({ inherited: 1 }), Object.assign(Object.create(null), { a: 1 }), { [Symbol('a')]: 1 }],
  ...[undefined, () => 1, Symbol('a'), 2 ** 60, Number.NaN, Number.POSITIVE_INFINITY, 1n, new Date(Number.NaN)],
  ...[new Map(), new Set(), Promise.resolve(), Buffer.from('a'), new Uint8Array(1), Object(1), Object('a'), /a/],
  ...[Object(JSON).rawJSON('1.0'), { toJSON: (name: string) => name }, new Array(1), new Error('a')],
  new Proxy({ 1: 1, 2: 2 }, { ownKeys: () => ['2', '1'] }),
];
const names = ['a', 'b', '', '0', '10', '__proto__', 'toJSON', 'then', 'length', 'constructor'];

function randomValue(random: () => number, depth: number): unknown {
  const below = (count: number): number => Math.floor(random() * count);
  const kind = depth === 0 ? 0 : below(3);
  if (kind === 0) return leaves[below(random() < 0.8 ? 14 : leaves.length)];
  const parts = Array.from({ length: below(4) }, () => randomValue(random, depth - 1));
  return kind === 1 ? parts : Object.fromEntries(parts.map((part) => [names[below(names.length)], part]));
}

it('writes and refuses random values exactly as the replacer does', () => {
  let ordinary = 0;
  for (let seed = 1; seed <= 2_000; seed++) {
    const value = randomValue(seededRandom(seed), 3);
    if (ordinaryCopyOf(value) !== needsReplacer) ordinary++;
    let json: string | null;
    try {
      json = JSON.stringify(value, refuseLossy) ?? null;
    } catch (error) {
      for (const write of [jsonOf, jsonCopyOf])
        expect(() => write(value), `seed ${seed}`).toThrow(Object(error).message);
      continue;
    }
    expect(jsonOf(value), `seed ${seed}`).toBe(json);
    expect(isDeepStrictEqual(jsonCopyOf(value), JSON.parse(json ?? 'null')), `seed ${seed}`).toBe(true);
  }
  expect(ordinary).toBeGreaterThan(1_000);
});

it('writes the value of a getter that it has checked', () => {
  const amounts = [1, Number.NaN];
  const value = Object.defineProperty({}, 'amount', { enumerable: true, get: () => amounts.shift() });
  expect(jsonOf(value)).toBe('{"amount":1}');
});

it('refuses a circular value', () => {
  const value: Record<string, unknown> = {};
  value.left = value.right = [value, value];
  expect(() => jsonOf(value)).toThrow('circular structure');
});
