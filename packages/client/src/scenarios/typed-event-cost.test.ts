// These tests count validations and validated values, which unlike time are the same on every machine. `npm run shapes -w bench` measures the time.
import { randomUUID } from 'node:crypto';
import v8 from 'node:v8';
import { createConsumer, decodeFunctionOf } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { type } from 'arktype';
import * as v from 'valibot';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';
import { defineTopic } from '../topic.ts';
import { largestRecord } from '../typed-topics/size-check.ts';

/** Counts the values in a schema's input. It calls no getter, which `event()` would take for a read by the schema. */
function sizeOf(input) {
  if (typeof input !== 'object' || input === null) return 1;
  return Object.keys(input).reduce((sum, name) => sum + sizeOf(Object.getOwnPropertyDescriptor(input, name).value), 1);
}

function counted(schema, options = { type: false }) {
  const cost = { validations: 0, values: 0 };
  const validate = (input) => {
    cost.validations++;
    cost.values += sizeOf(input);
    return schema['~standard'].validate(input);
  };
  return { cost, topic: defineTopic('t', { ...options, events: { one: { '~standard': { version: 1, validate } } } }) };
}

function send(schema, value) {
  const { cost, topic } = counted(schema);
  return { sent: topic.event('one', value).value, ...cost };
}

const list = (length, make) => Array.from({ length }, (_, index) => make(index));
const record = (length, make) => Object.fromEntries(list(length, (index) => [`sku-${index}`, make(index)]));
const orderOf = (field, library = z) => library.object({ lines: library.array(library.object({ field })) });
const draft = z.object({ draft: z.string() });
const euros = z.string().default('EUR');

it.each([
  ['changes nothing', 1, { id: z.number() }],
  ['has a default', 3, { id: z.number(), currency: euros }],
  ['strips a field', 3, {}],
  ['transforms a field', 3, { id: z.number().transform(String) }],
  ['has a default, and transforms a field', 3, { id: z.number().transform(String), currency: euros }],
])('event() runs a schema that %s %i times', (_, validations, shape) => {
  expect(send(z.object(shape), { id: 1 }).validations).toBe(validations);
});

describe('an ordinary event', () => {
  const zod = (library) =>
    library.object({
      at: library.coerce.date(),
      email: library.string().trim().toLowerCase(),
      tags: library.array(library.string()),
      channel: library.string().default('web'),
      lines: library.array(
        library.object({
          price: library.number().transform((each) => each * 100),
          currency: library.string().default('EUR'),
        }),
      ),
    });
  const valibot = v.object({
    at: v.pipe(v.string(), v.toDate()),
    email: v.pipe(v.string(), v.trim(), v.toLowerCase()),
    tags: v.array(v.string()),
    channel: v.optional(v.string(), 'web'),
    lines: v.array(
      v.object({
        price: v.pipe(
          v.number(),
          v.transform((each) => each * 100),
        ),
        currency: v.optional(v.string(), 'EUR'),
      }),
    ),
  });
  const order = { at: '2027-01-04T14:00:00+02:00', email: ' A@b.de', tags: [] };

  function hookSpy() {
    const createHook = vi.spyOn(v8.promiseHooks, 'createHook');
    onTestFinished(() => createHook.mockRestore());
    return createHook;
  }

  it.each([
    ['Zod 4', zod(z)],
    ['Zod 3', zod(z3)],
    ['Valibot', valibot],
  ])('takes three validations and no promise hook with %s', (_, schema) => {
    const createHook = hookSpy();
    const { sent, validations } = send(schema, {
      ...order,
      secret: 'x',
      lines: list(20, (price) => ({ price, cost: 1 })),
    });
    expect(sent).toEqual({ ...order, channel: 'web', lines: list(20, (price) => ({ price, currency: 'EUR' })) });
    expect([validations, createHook.mock.calls.length]).toEqual([3, 0]);
  });

  it('is unlike one whose schema renames a field, which needs the hook', () => {
    const createHook = hookSpy();
    send(
      draft.transform((all) => ({ text: all.draft })),
      { draft: 'a' },
    );
    expect(createHook).toHaveBeenCalled();
  });
});

describe('if no client takes more than 1,000 bytes', () => {
  const lines = list(200, (field) => ({ field }));
  const order = orderOf(z.number()).extend({ currency: euros });

  function withBound(bytes = 1000) {
    const before = largestRecord.bytes;
    largestRecord.bytes = bytes;
    onTestFinished(() => void Object.assign(largestRecord, { bytes: before }));
  }

  it('a larger event is refused before any probe', () => {
    withBound();
    const { cost, topic } = counted(order);
    const refusal = { code: 'RECORD_TOO_LARGE', message: expect.stringContaining('raise producer.maxRequestSize') };
    expect(() => topic.event('one', { lines })).toThrow(expect.objectContaining(refusal));
    expect(cost.validations).toBe(1);
  });

  it.each([
    ['its schema strips the bulk', draft, {}],
    ['ArkType does not declare the bulk', type({ draft: 'string' }), {}],
    ['a codec may compress it', order, { codec: { encode: () => '' } }],
  ])('a larger value is accepted if %s', (_, one, options) => {
    withBound();
    expect(() => defineTopic('t', { ...options, events: { one } }).event('one', { draft: 'a', lines })).not.toThrow();
  });
});

it.each([
  ['z.coerce.string()', orderOf(z.coerce.string()), Number],
  ['z.coerce.boolean()', orderOf(z.coerce.boolean()), (index) => index % 2],
  ['z.preprocess()', orderOf(z.preprocess(Number, z.number())), String],
  ['z.coerce.boolean() of Zod 3', orderOf(z3.coerce.boolean(), z3), (index) => index % 2],
  ['z.coerce.date() of Zod 3', orderOf(z3.coerce.date().optional(), z3), () => '2026-01-01'],
  [
    'z.coerce.number() of Zod 3, in a list that cannot be shortened',
    orderOf(z3.coerce.number(), z3).refine(({ lines }) => lines.length >= 20),
    String,
  ],
  ["Valibot's transform", orderOf(v.pipe(v.unknown(), v.transform(Number)), v), String],
  [
    "ArkType's pipe",
    type({ lines: type({ '+': 'delete', field: type.unknown.pipe((each) => Number(each)) }).array() }),
    String,
  ],
])('ten times the items take no more validations with %s', (_, schema, make) => {
  const [few, many] = [20, 200].map((length) =>
    send(schema, { lines: list(length, (index) => ({ field: make(index), secret: 'x' })) }),
  );
  expect(many.sent).toEqual({ lines: list(200, (index) => ({ field: make(index) })) });
  expect(many.validations).toBe(few.validations);
  expect(many.validations).toBeLessThanOrEqual(20);
});

it('ten times the stripped fields take no more validations beside a coerced one', () => {
  const [few, many] = [20, 200].map((length) =>
    send(z.object({ gift: z.coerce.boolean() }), { gift: 1, ...record(length, String) }),
  );
  expect([many.sent, many.validations]).toEqual([{ gift: 1 }, few.validations]);
});

describe('four times the items make the schema validate at most five times the values', () => {
  const recordOf = (line) => z.object({ lines: z.record(z.string(), line) });
  const line = z.object({ field: euros });
  const inUnion = z.union([draft, orderOf(euros)]);
  const cents = z.number().transform((each) => each * 100);
  let reads = 0;
  const slowClock = () => Math.floor(reads++ / 500);
  const wide = record(15, () => z.number());
  const [secret, filled, one] = [{ secret: 'x' }, { field: 'EUR' }, { field: 1 }];

  it.each([
    ['a default in a union', inUnion, list, secret, filled],
    ['a default in a list of unions', z.object({ lines: z.array(z.union([draft, line])) }), list, secret, filled],
    [
      'a random default in a union',
      z.union([draft, orderOf(z.string().default(randomUUID))]),
      list,
      secret,
      { field: expect.any(String) },
    ],
    [
      'a transform in a union that renames the list',
      z.union([draft, orderOf(cents)]).transform(({ lines }) => ({ items: lines })),
      list,
      { ...one, ...secret },
      one,
    ],
    ['a coerced default', orderOf(z3.coerce.number().default(1), z3), list, secret, one],
    [
      "a default in Valibot's union",
      v.union([v.object({ draft: v.string() }), orderOf(v.optional(v.string(), 'EUR'), v)]),
      list,
      secret,
      filled,
    ],
    [
      'a schema that stops at its first issue',
      v.config(orderOf(v.optional(v.string(), 'EUR'), v), { abortEarly: true }),
      list,
      secret,
      filled,
    ],
    ['a default in a record', recordOf(line), record, secret, filled],
    ['a default in loose objects in a union', z.union([draft, recordOf(line.loose())]), record, {}, filled],
    [
      'a time default in a record',
      recordOf(z.object({ field: z.number().default(slowClock) })),
      record,
      secret,
      { field: expect.any(Number) },
    ],
    [
      'a default in a record of wide objects',
      recordOf(line.extend(wide)),
      record,
      record(15, Number),
      { ...record(15, Number), ...filled },
    ],
    [
      "a default in ArkType's record",
      type({ lines: { '[string]': { '+': 'delete', field: 'string = "EUR"' } } }),
      record,
      secret,
      filled,
    ],
    [
      'a coerced field in a record',
      recordOf(z.object({ field: z.coerce.boolean() })),
      record,
      { ...one, ...secret },
      one,
    ],
    ['a record of transformed values', recordOf(cents), record, 1, 1],
    ['a record that is checked before it is stripped', z.json().pipe(recordOf(line)), record, secret, filled],
  ])('with %s', (_, schema, collection, given, sent) => {
    const [few, many] = [40, 160].map((length) => send(schema, { lines: collection(length, () => given) }));
    expect(many.sent).toEqual({ lines: collection(160, () => sent) });
    expect(many.values / few.values).toBeLessThanOrEqual(5);
  });

  it('with two lists and a tuple', () => {
    const lines = z.array(line);
    const schema = z.union([draft, z.object({ lines, returns: lines, box: z.tuple(list(4, () => z.number())) })]);
    const order = (length, item) => ({
      lines: list(length, () => item),
      returns: list(length, () => item),
      box: [1, 2, 3, 4],
    });
    const [few, many] = [40, 160].map((length) => send(schema, order(length, secret)));
    expect(many.sent).toEqual(order(160, filled));
    expect(many.values / few.values).toBeLessThanOrEqual(5);
  });
});

describe('a large event loses its stripped fields, and no others, if its schema', () => {
  const converted = z.object({ kind: z.literal('converted'), field: z.coerce.string() });
  const stripping = z.object({ kind: z.literal('stripping') });
  const redacting = stripping.transform((line) => ({ ...line, field: 'redacted' }));

  it.each([
    ['strips the field from one item only', z.array(z.union([converted, stripping]))],
    ['reuses its name in that item', z.array(z.union([converted, redacting]))],
    ['reorders the items', z.array(z.union([converted, stripping])).transform((lines) => lines.toReversed())],
    ['falls back to an empty list', z.array(z.union([converted, redacting])).catch([])],
    ['refuses a shorter list', z.array(z.union([converted, stripping])).length(31)],
  ])('%s', (_, lines) => {
    const given = list(31, (field) => ({ kind: field === 20 ? 'stripping' : 'converted', field }));
    expect(send(z.object({ lines }), { lines: given }).sent.lines).toEqual(given.with(20, { kind: 'stripping' }));
  });

  it('reads only the first items', () => {
    const lines = z.preprocess((all) => all.slice(0, 5), z.array(z.object({ field: z.coerce.string() })));
    const { sent } = send(z.object({ lines }), { lines: list(60, () => ({ field: 1 })) });
    expect(sent.lines).toEqual(list(60, (index) => (index < 5 ? { field: 1 } : {})));
  });

  const ignoring = z.object({ field: z.preprocess(Number, z.number()).optional() }).transform(() => ({}));
  const firstTen = (all) => all.map((line) => ({ ...line })).slice(0, 10);

  it.each([
    ['checks ten items, and returns none', 10, z.preprocess(firstTen, z.array(ignoring)).transform(() => 'checked')],
    ['declares the field only in the head of a tuple', 2, z.tuple([ignoring, ignoring], z.object({}))],
    [
      'copies each item before such a tuple',
      2,
      z.preprocess((all) => all.map((line) => ({ ...line })), z.tuple([ignoring, ignoring], z.object({}))),
    ],
  ])('%s', (_, declared, lines) => {
    const { sent } = send(z.object({ lines }), { lines: list(200, () => ({ field: '1' })) });
    expect(sent.lines).toEqual(list(200, (index) => (index < declared ? { field: '1' } : {})));
  });

  it.each([
    ['a number', 1, 1],
    ['a text', '1', 'hidden'],
  ])('copies each item, and overwrites %s that only the head of a tuple declares', (_, field, inHead) => {
    const [head, rest] = [{ field: z.coerce.string() }, {}].map((shape) =>
      z.object(shape).transform(() => ({ field: 'hidden' })),
    );
    const lines = z.preprocess((all) => all.map((line) => ({ ...line })), z.tuple([head, head], rest));
    const { sent } = send(z.object({ lines }), { lines: list(200, () => ({ field })) });
    expect(sent.lines).toEqual(list(200, (index) => (index < 2 ? { field: inHead } : {})));
  });

  it('is a union whose list has a union, one member of which strips the field', () => {
    const item = z.union([z.object({ kind: z.literal('kept'), field: z.number() }), stripping]);
    const schema = z.union([draft, z.object({ lines: z.array(item) })]).transform(({ lines }) => ({ all: lines }));
    const given = list(300, (field) => ({ kind: field % 70 === 20 ? 'stripping' : 'kept', field }));
    const { sent, validations } = send(schema, { lines: given });
    expect(sent.lines).toEqual(given.map((line) => (line.kind === 'kept' ? line : { kind: 'stripping' })));
    expect(validations).toBeLessThan(100);
  });

  it.each([
    ['needs a field only in large orders', {}],
    ['also returns an object that may have private fields', { format: new Intl.NumberFormat('en') }],
  ])('%s', (_, added) => {
    const schema = z
      .object({ lines: z.array(z.looseObject({})) })
      .refine(({ lines }) => lines.length < 20 || lines.every(({ approved }) => approved === true))
      .transform(({ lines }) => ({ ...added, lines: lines.map(() => ({})) }));
    const lines = list(30, () => ({ approved: true }));
    expect(send(schema, { lines }).sent).toEqual({ lines });
  });
});

describe('if one item in the middle rules out the older format of a union, all items have', () => {
  const recordOf = (shape) => z3.object({ lines: z3.record(shape) });
  const older = recordOf(z3.object({ count: z3.literal(1) }));
  const order = (fields) => ({ lines: record(30, (index) => ({ count: index === 7 ? 2 : 1, ...fields })) });

  it('their random default', () => {
    const line = z3.object({ count: z3.number(), id: z3.string().default(randomUUID) });
    expect(send(z3.union([recordOf(line), older]), order({})).sent).toEqual(order({ id: expect.any(String) }));
  });

  it('a field that the newer format only checks', () => {
    const line = z3.object({ count: z3.number(), unit: z3.string().optional() }).transform(({ count }) => ({ count }));
    expect(send(z3.union([recordOf(line), older]), order({ unit: 'kg' })).sent).toEqual(order({ unit: 'kg' }));
  });
});

it.each([
  ['removes', ({ field: _, ...line }) => line],
  ['does not read', () => ({})],
])('a large event has no default in the items in which its schema %s that field', (_, strip) => {
  const schema = z.preprocess(
    ({ lines }) => ({ lines: lines.map((line, index) => (index < 3 ? line : strip(line))) }),
    z.union([draft, orderOf(euros)]),
  );
  const { sent } = send(schema, { lines: list(200, () => ({})) });
  expect(sent.lines).toEqual(list(200, (index) => (index < 3 ? { field: 'EUR' } : {})));
});

it.each([
  ['the first three', (index) => index < 3],
  ['all but the first three', (index) => index >= 3],
])('a large record has a random default only in %s items, which accept it', (_, accepts) => {
  const select = (all) =>
    Object.fromEntries(Object.entries(all).map(([key, line], index) => [key, accepts(index) ? line : {}]));
  const lines = z
    .json()
    .transform(select)
    .pipe(z.record(z.string(), z.object({ id: z.string().default(randomUUID) })));
  const { sent } = send(z.object({ lines }), { lines: record(30, () => ({})) });
  expect(sent.lines).toEqual(record(30, (index) => (accepts(index) ? { id: expect.any(String) } : {})));
});

describe("a large event has its getters' values", () => {
  class Line {
    get currency() {
      return 'USD';
    }
  }
  const lines = z.record(z.string(), z.object({ currency: euros }));

  it('if another getter chooses the branch of a union', () => {
    class Order {
      lines = record(16, () => new Line());
      get kind() {
        return 'export';
      }
    }
    const schema = z.union([
      z.object({ kind: z.literal('home').optional(), lines: z.record(z.string(), z.object({})) }),
      z.object({ kind: z.literal('export'), lines }),
    ]);
    expect(send(schema, new Order()).sent).toEqual({ kind: 'export', lines: record(16, () => ({ currency: 'USD' })) });
  });

  it.each(['object', 'strictObject'])('if a refinement compares one in a z.%s with the items', (kind) => {
    class Summary {
      get count() {
        return 16;
      }
      get currency() {
        return 'USD';
      }
    }
    const schema = z
      .object({ lines, summary: z[kind]({ count: z.number().optional(), currency: euros }) })
      .refine(({ lines, summary }) => [undefined, Object.keys(lines).length].includes(summary.count));
    const { sent } = send(schema, { lines: record(16, () => new Line()), summary: new Summary() });
    expect(sent.summary).toEqual({ count: 16, currency: 'USD' });
  });
});

it('the order of defaults does not depend on the number of items, if the schema stops at its first issue', () => {
  const currency = v.optional(v.string(), 'EUR');
  const order = v.object({ ...orderOf(currency, v).entries, note: v.optional(v.unknown(), ''), currency });
  for (const length of [2, 20]) {
    const { sent } = send(v.config(order, { abortEarly: true }), { lines: list(length, () => ({})) });
    expect(Object.keys(sent)).toEqual(['lines', 'currency', 'note']);
  }
});

describe('a value with a long number is decoded if its schema', () => {
  const decode = (schema) =>
    decodeFunctionOf(schema)(Buffer.from('{"id":1798826400123456789}'), { topic: 't', key: null, headers: [] });

  it('has a lookup that fails when it is repeated', async () => {
    let lookups = 0;
    const exists = async () => lookups++ === 0 || Promise.reject(new Error('The pool is full.'));
    const schema = v.pipeAsync(v.object({ id: v.unknown() }), v.checkAsync(exists));
    expect(await decode(schema)).toEqual({ id: Number('1798826400123456789') });
  });

  it('converts the number in a sealed input', () => {
    const convert = (input) => Object.assign(Object.seal(input), { id: String(input.id) });
    expect(decode(z.preprocess(convert, z.object({ id: z.string() })))).toEqual({ id: '1798826400123456789' });
  });
});

it.each([
  ['reads neither', 1, {}, {}],
  ['reads one', 5, { ts_ns: z.coerce.bigint() }, { ts_ns: 1798826400123456789n }],
])(
  'of two long numbers, a deduplicating consumer whose schema %s runs it %i times',
  async (_, validations, shape, expected) => {
    const { cost, topic } = counted(z.object({ id: z.number(), ...shape }), {});
    const cluster = createMemoryCluster({ topics: { t: { partitions: 1 } } });
    await using producer = await createProducer({ transport: cluster.transport() });
    await producer.send({
      topic: 't',
      value: '{"type":"one","id":1,"source":{"ts_ns":1798826400123456789},"ts_ns":1798826400123456789}',
    });
    const handled = Promise.withResolvers();
    await using _consumer = await createConsumer({
      transport: cluster.transport(),
      groupId: 'g',
      topics: ['t'],
      decode: topic,
      dedup: createDeduplicator({ store: memoryStore(), namespace: 'g', key: { jsonPointer: '/id' } }),
      handle: ({ value }) => handled.resolve(value),
    });
    expect([await handled.promise, cost.validations]).toEqual([{ type: 'one', id: 1, ...expected }, validations]);
  },
);
