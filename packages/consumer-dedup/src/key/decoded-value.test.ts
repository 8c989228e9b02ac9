import { expect, test } from 'vitest';
import { createDeduplicator, memoryStore } from '../index.ts';

class Opaque {
  readonly #amount: number;
  constructor(amount: number) {
    this.#amount = amount;
  }
  get amount(): number {
    return this.#amount;
  }
}

const circular: Record<string, unknown> = {};
circular.self = circular;

test.for<[string, string, unknown, unknown]>([
  ['another member order', 'duplicate', { a: 1, b: 2n }, { b: 2n, a: 1 }],
  ['a new field that is null', 'duplicate', { a: 1 }, { a: 1, b: null }],
  ['another large integer', 'conflict', 2n ** 60n, 2n ** 60n + 1n],
  ['another map', 'conflict', new Map([['a', 1]]), new Map([['a', 2]])],
  ['other bytes', 'conflict', Buffer.of(1), Buffer.of(2)],
  ['another infinity', 'conflict', [Number.POSITIVE_INFINITY], [Number.NEGATIVE_INFINITY]],
  ['other private fields', 'conflict', new Opaque(1), new Opaque(2)],
  ['a cycle', 'conflict', circular, circular],
])('different bytes whose decoded values have %s are a %s', async ([, status, first, second]) => {
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', key: () => 'k' });
  await dedup.process({ topic: 't', value: Buffer.of(1), decodedValue: first }, () => {});
  expect(await dedup.process({ topic: 't', value: Buffer.of(2), decodedValue: second }, () => {})).toMatchObject({
    status,
  });
});

test('the key and payload of a JSON value come from its text, whatever it is decoded to', async () => {
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', key: { jsonPointer: '/id' } });
  const decodedValue = { id: 'renamed' };
  await dedup.process({ topic: 't', value: '{"id":"a","n":1}' }, () => {});
  const outcomes = await dedup.processBatch(
    ['{"n":1,"id":"a"}', '{"id":"a","n":2}'].map((value) => ({ topic: 't', value, decodedValue })),
    () => {},
  );
  expect(outcomes).toMatchObject([{ status: 'duplicate' }, { status: 'conflict' }]);
});
