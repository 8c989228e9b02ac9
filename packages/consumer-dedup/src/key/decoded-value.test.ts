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
  ['differ only in member order', 'duplicate', { a: 1, b: 2n }, { b: 2n, a: 1 }],
  ['differ only by a new null field', 'duplicate', { a: 1 }, { a: 1, b: null }],
  ['are different large integers', 'conflict', 2n ** 60n, 2n ** 60n + 1n],
  ['are different maps', 'conflict', new Map([['a', 1]]), new Map([['a', 2]])],
  ['are different buffers', 'conflict', Buffer.of(1), Buffer.of(2)],
  ['contain opposite infinities', 'conflict', [Number.POSITIVE_INFINITY], [Number.NEGATIVE_INFINITY]],
  ['differ in private fields', 'conflict', new Opaque(1), new Opaque(2)],
  ['contain a circular reference', 'conflict', circular, circular],
])(
  'when an event is resent with different bytes, and the two decoded values %s, the deduplicator reports a %s',
  async ([, status, first, second]) => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', key: () => 'k' });
    await dedup.process({ topic: 't', value: Buffer.of(1), decodedValue: first }, () => {});
    expect(await dedup.process({ topic: 't', value: Buffer.of(2), decodedValue: second }, () => {})).toMatchObject({
      status,
    });
  },
);

test('when an event’s raw value is JSON, the deduplicator derives the idempotency key and fingerprint from that JSON, not from the `decodedValue` property', async () => {
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', key: { jsonPointer: '/id' } });
  const decodedValue = { id: 'renamed' };
  await dedup.process({ topic: 't', value: '{"id":"a","n":1}' }, () => {});
  const outcomes = await dedup.processBatch(
    ['{"n":1,"id":"a"}', '{"id":"a","n":2}'].map((value) => ({ topic: 't', value, decodedValue })),
    () => {},
  );
  expect(outcomes).toMatchObject([{ status: 'duplicate' }, { status: 'conflict' }]);
});

const zeros = Object.fromEntries(Array.from({ length: 30 }, (_, index) => [`field${index}`, 0]));

test.for<[string, string, unknown, unknown, number?]>([
  ['new empty fields', 'duplicate', { a: 0 }, { b: '', a: 0, c: [], d: false, e: 0n, f: Buffer.of(), g: {} }],
  [
    'a new empty field in each item',
    'duplicate',
    [{ a: 0 }, { a: 1 }],
    [
      { a: 0, b: '' },
      { a: 1, b: '' },
    ],
  ],
  ['a new empty field among many', 'duplicate', zeros, { first: '', ...zeros }],
  ['many new empty fields', 'duplicate', { a: '' }, { a: '', ...zeros }],
  ['a new field with a value', 'conflict', { a: 1 }, { a: 1, b: 1 }],
  ['a field that became empty', 'conflict', { a: 1 }, { a: 0 }],
  ['one empty field in place of another', 'conflict', { a: 0 }, { b: 0 }],
  ['0 in place of null under the same schema', 'conflict', { a: null }, { a: 0 }, 1],
])(
  'when an event in schema-registry format is resent with %s, the deduplicator reports a %s',
  async ([, status, first, second, schema = 2]) => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', key: () => 'k' });
    await dedup.process({ topic: 't', value: Buffer.of(0, 0, 0, 0, 1, 1), decodedValue: first }, () => {});
    const resend = { topic: 't', value: Buffer.of(0, 0, 0, 0, schema, 2), decodedValue: second };
    expect((await dedup.process(resend, () => {})).status).toBe(status);
  },
);

test.for<[string, string]>([
  ['\0\0\0\0\x02{"a":9007199254740992,"b":null}', 'duplicate'],
  ['\0\0\0\0\x02{"a":9007199254740993,"b":null}', 'conflict'],
  ['{"a":9007199254740992,"b":null}', 'conflict'],
])(
  'the deduplicator ignores a new null field only in schema-registry JSON, and compares large integers exactly (resent value: %j; outcome: %s)',
  async ([value, status]) => {
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', key: () => 'k' });
    await dedup.process({ topic: 't', value: '\0\0\0\0\x01{"a":9007199254740992}' }, () => {});
    expect((await dedup.process({ topic: 't', value }, () => {})).status).toBe(status);
  },
);

test.for<[object, string]>([
  [{ low: 1, high: 2 ** 21, unsigned: false }, '9007199254740993'],
  [{ low: -1, high: -1, unsigned: false }, '-1'],
  [{ low: -1, high: -1, unsigned: true }, '18446744073709551615'],
])("when an event’s ID is decoded as the 64-bit Long object %j, its idempotency key is '%s'", async ([id, key]) => {
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', key: { jsonPointer: '/id' } });
  const outcome = await dedup.process({ topic: 't', value: Buffer.of(1), decodedValue: { id } }, () => {});
  expect(String(outcome.key)).toBe(key);
});

test('the parts of a composite idempotency key are escaped, so different parts never yield the same key', async () => {
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'n', key: [{ header: 'a' }, 'record-key'] });
  const messages = [
    ['1 2', '3'],
    ['1', '2 3'],
    ['1%202', '3'],
  ].map(([a, key]) => ({ topic: 't', key, headers: { a } }));
  const outcomes = await dedup.processBatch(messages, () => {});
  expect(outcomes.map(({ key }) => String(key))).toEqual(['1%202 3', '1 2%203', '1%25202 3']);
});
