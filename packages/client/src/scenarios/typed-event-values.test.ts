import { randomUUID } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { decodeFunctionOf } from '@sendonce/consumer';
import { type } from 'arktype';
import * as v from 'valibot';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';
import { keyBasis } from '../model/key-basis.ts';
import { validated } from '../model/validating.ts';
import { defineTopic } from '../topic.ts';

const topicOf = (one) => defineTopic('t', { key: ({ id }) => id ?? null, events: { one } });
const sent = (schema, fields) => topicOf(schema).event('one', fields).value;
const read = (schema, json) => decodeFunctionOf(topicOf(schema))(Buffer.from(json), {});
const camelCase = (row) =>
  Object.fromEntries(Object.entries(row).map(([name, value]) => [name.replace('_id', 'Id'), value]));

class Private {
  #fields;
  constructor(fields) {
    this.#fields = fields;
  }
  get fields() {
    return this.#fields;
  }
}

function processWarnings() {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.map(([warning]) => String(warning));
}

describe('stripped fields', () => {
  const declared = { user_id: 'u', note: 'n', items: [{ sku: 1 }] };
  const row = { ...declared, items: [{ sku: 1, cost: 2 }], hash: 'x', session: { token: 'x' } };
  const zod = z.object({
    user_id: z.string(),
    note: z.string().optional(),
    items: z.array(z.object({ sku: z.number() })),
  });
  const valibot = v.object({
    user_id: v.string(),
    note: v.optional(v.string()),
    items: v.array(v.object({ sku: v.number() })),
  });
  const ark = type({
    '+': 'delete',
    user_id: 'string',
    'note?': 'string',
    items: type({ '+': 'delete', sku: 'number' }).array(),
  });

  describe.each([
    ['zod', (change) => zod.transform(change)],
    ['valibot', (change) => v.pipe(valibot, v.transform(change))],
    ['arktype', (change) => ark.pipe(change)],
  ])('%s', (_, schemaWith) => {
    it.each([
      ['keeps', (fields) => fields],
      ['renames', camelCase],
      ['nests', (data) => ({ data })],
      ['ignores declared fields', () => ({})],
      ['reuses a stripped name', (fields) => ({ ...fields, hash: 'other' })],
      ['returns an instance', (fields) => Object.assign(new (class {})(), fields)],
      ['adds a random field', (fields) => ({ ...camelCase(fields), trace: randomUUID() })],
    ])('are left out, and no others, if the schema %s', (_, change) => {
      processWarnings();
      expect(sent(schemaWith(change), row)).toEqual({ type: 'one', ...declared });
    });
  });

  it.each([
    ['private state', zod.transform((fields) => new Private(fields))],
    ['a union', z.union([z.object({ hash: z.string(), admin: z.literal(true) }), zod])],
    ['renaming first', z.preprocess(camelCase, zod.omit({ user_id: true }).extend({ userId: z.string() }))],
    ['an untyped field', zod.extend({ user_id: z.any().transform((id) => id.trim()) }).transform(camelCase)],
  ])('are found with %s', (_, schema) => {
    expect(sent(schema, row)).toEqual({ type: 'one', ...declared });
  });

  it.each([
    ['copies', z.preprocess((fields) => structuredClone(fields), zod)],
    ['checks', z.json().pipe(zod)],
    ['checks, and then renames', z.json().pipe(zod).transform(camelCase)],
    [
      'checks with valibot',
      v.pipe(v.record(v.string(), v.union([v.string(), v.array(v.any()), v.looseObject({})])), valibot),
    ],
    ['checks with arktype', type({ '[string]': 'string | object' }).pipe((fields) => fields, ark)],
  ])('are found if the schema first %s every field', (_, schema) => {
    expect(sent(schema, row)).toEqual({ type: 'one', ...declared });
  });

  it('do not include a field that a strict schema declares and ignores', () => {
    const schema = z.strictObject({ note: z.string().optional() }).transform(() => ({}));
    expect(sent(schema, { note: 'n' })).toEqual({ type: 'one', note: 'n' });
  });

  it('are found by an asynchronous schema', async () => {
    expect(
      (
        await sent(
          zod.transform(async (each) => camelCase(each)),
          row,
        )
      ).value,
    ).toEqual({ type: 'one', ...declared });
  });

  it('take as many validations for a long list as for a short one', () => {
    const validations = (length) => {
      const count = vi.fn((each) => each);
      const schema = z.preprocess(
        count,
        zod.transform((data) => ({ data })),
      );
      sent(schema, { ...row, items: Array(length).fill(row.items[0]) });
      return count.mock.calls.length;
    };
    expect(validations(200)).toBe(validations(2));
  });

  it('are not guessed', () => {
    const schema = z.object({ extra: z.unknown().optional() }).transform((fields) => new Private(fields));
    expect(() => sent(schema, { extra: 1 })).toThrow('whether the field "extra" is stripped');
    const required = v.pipe(
      v.object({ extra: v.unknown() }),
      v.transform((fields) => new Private(fields)),
    );
    expect(() => sent(required, { extra: [{ a: 1 }] })).toThrow('whether the field "extra" is stripped');
  });
});

describe('defaults', () => {
  const id = () => randomUUID();
  it.each([
    [
      'zod',
      z.object({
        id: z.string().default(id),
        at: z.coerce.date().default(() => new Date()),
        items: z.array(z.object({ n: z.coerce.bigint().default(1n) })),
      }),
      expect.any(String),
      '1',
    ],
    [
      'valibot',
      v.object({
        id: v.optional(v.string(), id),
        at: v.optional(v.number(), Date.now),
        items: v.array(v.object({ n: v.optional(v.number(), 1) })),
      }),
      expect.any(Number),
      1,
    ],
    [
      'arktype',
      type({
        '+': 'delete',
        id: ['string', '=', id],
        at: ['number', '=', Date.now],
        items: type({ n: 'number = 1' }).array(),
      }),
      expect.any(Number),
      1,
    ],
  ])('are sent, and agree with the key (%s)', (_, schema, at, n) => {
    const warnings = processWarnings();
    const { key, value } = topicOf(schema).event('one', { items: [{}, { n: 2 }], hash: 'x' });
    expect([value, warnings()]).toEqual([{ type: 'one', id: key, at, items: [{ n }, { n: 2 }] }, []]);
  });

  it('do not include what an older member of a union computes', () => {
    const older = z.object({ id: z.string() }).transform((fields) => ({ ...fields, currency: 'EUR' }));
    const schema = z.union([z.object({ id: z.string(), currency: z.string() }), older]);
    expect(sent(schema, { id: 'a' })).toEqual({ type: 'one', id: 'a' });
  });

  it('are sent if the schema first copies its input', () => {
    const schema = z.preprocess((row) => ({ ...row }), z.object({ plan: z.string().default('free') }));
    expect(sent(schema, {})).toEqual({ type: 'one', plan: 'free' });
  });

  it('keep the order from which a topic with a codec has derived its keys', () => {
    const defaults = z.object({ note: z.coerce.string().default(''), plan: z.string().default('free') });
    const one = defaults.extend({ items: z.array(defaults) });
    const { value } = defineTopic('t', { events: { one }, codec: { encode: String } }).event('one', {
      items: [{}, {}],
    });
    const filled = { plan: 'free', note: '' };
    expect(JSON.stringify(value)).toBe(JSON.stringify({ type: 'one', items: [filled, filled], ...filled }));
  });

  it('are not transformed twice', () => {
    const schema = z.object({
      price: z
        .number()
        .default(5)
        .transform((euros) => euros * 100),
    });
    expect(read(schema, JSON.stringify(sent(schema, {}))).price).toBe(500);
  });

  it.each([
    ['eventId', z.object({ event_id: z.string().default(id) }).transform(camelCase)],
    ['at', z.object({ at: z.date().default(() => new Date()) })],
  ])('are reported once if they vary and cannot be sent (%s)', (field, schema) => {
    const [warnings, topic] = [processWarnings(), topicOf(schema)];
    for (const _ of [1, 2]) expect(topic.event('one', {}).value).toEqual({ type: 'one' });
    expect(warnings()).toEqual([expect.stringContaining(`another "${field}"`)]);
  });
});

it.each([
  ['2027-01-04T14:00:00.123+02:00', z.coerce.date()],
  ['2027-01-04 07:00:00.123-05', z.coerce.date()],
  [String(Date.UTC(2027, 0, 4, 12, 0, 0, 123)), z.coerce.number()],
])('the current time as %s causes no warning that a value varies', (at, field) => {
  vi.setSystemTime('2027-01-04T12:00:00.123Z');
  onTestFinished(() => void vi.useRealTimers());
  const warnings = processWarnings();
  expect(sent(z.object({ at: field }), { at })).toEqual({ type: 'one', at });
  expect(warnings()).toEqual([]);
});

describe('a getter of a class', () => {
  class Price {
    cents = 5;
    get currency() {
      return 'USD';
    }
    get hash() {
      return 'x';
    }
    get owner() {
      throw new Error('not loaded');
    }
  }
  class Order {
    prices = [new Price()];
    get total() {
      return new Price();
    }
  }
  const orderOf = (object, list, optional, cents, currency) => {
    const price = object({ cents, currency });
    return object({ prices: list(price), total: optional(price) });
  };

  it.each([
    ...[z.object, z.strictObject, z.looseObject].map((object) =>
      orderOf(object, z.array, z.optional, z.number(), z.string().default('EUR')),
    ),
    ...[v.object, v.strictObject].map((object) =>
      orderOf(object, v.array, v.optional, v.number(), v.optional(v.string())),
    ),
    orderOf(
      type,
      (each) => each.array(),
      (each) => each.optional(),
      'number',
      'string = "EUR"',
    ),
  ])('is sent only if the schema declares it (%#)', (schema) => {
    const price = { cents: 5, currency: 'USD' };
    expect(sent(schema, new Order())).toEqual({ type: 'one', prices: [price], total: price });
  });

  const required = (each) => each;
  it.each([
    ...[z.object, z.strictObject, z.looseObject].map((object) =>
      orderOf(object, z.array, required, z.number(), z.string()),
    ),
    ...[v.object, v.strictObject].map((object) => orderOf(object, v.array, required, v.number(), v.string())),
    orderOf(type, (each) => each.array(), required, 'number', 'string'),
    orderOf(z.object, z.array, required, z.number(), z.string().default('EUR')),
    orderOf(z.object, z.array, required, z.number(), z.string()).refine(async () => true),
    orderOf(
      (shape) => z.union([z.object({ free: z.literal(true) }), z.object(shape)]),
      z.array,
      required,
      z.number(),
      z.string(),
    ),
    orderOf(
      (shape) => v.union([v.object({ free: v.literal(true) }), v.object(shape)]),
      v.array,
      required,
      v.number(),
      v.string(),
    ),
  ])('is sent if the schema requires it, and no other is called (%#)', async (schema) => {
    const price = { cents: 5, currency: 'USD' };
    const [{ value }] = await validated(topicOf(schema).event('one', new Order()));
    expect(value).toEqual({ type: 'one', prices: [price], total: price });
  });

  it('is sent if it chooses the member of a union, or a refinement needs it', () => {
    const members = [
      z.object({ currency: z.literal('EUR') }),
      z.object({ currency: z.literal('USD'), hash: z.string() }),
    ];
    const refined = z.object({ currency: z.string().optional() }).refine(({ currency }) => currency !== undefined);
    expect(sent(z.discriminatedUnion('currency', members), new Price())).toEqual({
      type: 'one',
      currency: 'USD',
      hash: 'x',
    });
    expect(sent(refined, new Price())).toEqual({ type: 'one', currency: 'USD' });
  });

  it.each([z.object, z.looseObject])('is not blamed for another field that is invalid (%#)', (object) => {
    const schema = object({ cents: z.string(), currency: z.string() });
    expect(() => sent(schema, new Price())).toThrow(
      /invalid: cents: [^:]*: expected string, received number\. Nothing/,
    );
  });

  it('is not followed for ever, if the schema requires an endless chain', () => {
    class Link {
      get next() {
        return new Link();
      }
    }
    const link = z.object({ next: z.lazy(() => link) });
    expect(() => sent(link, new Link())).toThrow('next.next.next.next.next: Invalid');
  });

  it('tells derived keys apart, if the event is invalid without it', () => {
    const schema = z.object({ fields: z.string(), at: z.number().default(7) });
    expect(['a', 'b'].map((id) => sent(schema, new Private(id))[keyBasis])).toEqual([
      '{"type":"one","fields":"a"}',
      '{"type":"one","fields":"b"}',
    ]);
  });

  it('is validated', () => {
    expect(() => sent(z.object({ hash: z.string().min(2) }), new Price())).toThrow('hash: Too small');
    expect(() => sent(z.object({ owner: z.string() }), new Price())).toThrow('not loaded');
    expect(() => sent(z.object({ currency: z.enum(['EUR']).optional() }), new Price())).toThrow('currency: Invalid');
    expect(() => sent(z.object({ owner: z.string().optional() }), new Price())).toThrow('not loaded');
  });

  it('is no part of a derived key, as in release 47dc6800', () => {
    const value = sent(z.object({ cents: z.number(), currency: z.string().optional() }), new Price());
    expect([value.currency, value[keyBasis]]).toEqual(['USD', '{"type":"one","cents":5}']);
  });
});

it('raw JSON is refused if its digits would be rounded', () => {
  const schema = z.object({ id: z.coerce.string() });
  expect(() => sent(schema, { id: JSON.rawJSON('1800000000000000001') })).toThrow('"id" has more digits');
  for (const id of [JSON.rawJSON('1.50'), 0.8120414029545044, 2 ** 70])
    expect(sent(schema, { id }).id).toBe(JSON.parse(JSON.stringify(id)));
});

it('an invalid date is refused', () => {
  expect(() => sent(z.object({ at: z.coerce.date().nullable() }), { at: new Date('') })).toThrow(
    '"at" is an invalid date',
  );
});

describe('a long number', () => {
  const digits = '-1800000000000000001';
  const [exact, rounded] = [BigInt(digits), Number(digits)];
  const zod = (field) => z.object({ ids: z.array(field), other: z.unknown() });
  const valibot = (field) => v.object({ ids: v.array(field), other: v.unknown() });
  const ark = (field) => type({ ids: type(field).array(), other: 'unknown' });

  it.each([
    [zod(z.coerce.bigint()), exact],
    [zod(z.bigint()), exact],
    [zod(z.coerce.string()), digits],
    [zod(z.union([z.number(), z.bigint()])), exact],
    [zod(z.coerce.bigint().transform(async (id) => id.toString(16))), exact.toString(16)],
    [zod(z.unknown()), rounded],
    [valibot(v.bigint()), exact],
    [valibot(v.pipe(v.unknown(), v.transform(BigInt))), exact],
    [valibot(v.pipe(v.unknown(), v.transform(String))), digits],
    [ark('bigint'), exact],
    [ark('string | number'), digits],
  ])('is exact where the field takes a bigint or text (%#)', async (schema, expected) => {
    const json = `{"type":"one","ids":[${digits}, ${digits}],"other":${digits}}`;
    expect(await read(schema, json)).toEqual({ type: 'one', ids: [expected, expected], other: rounded });
  });

  it.each([
    zod(z.number()),
    zod(z.number().nullish()),
    zod(z.number().catch(0)),
    zod(z.coerce.number()),
    zod(z.number().transform(BigInt)),
    zod(z.number().transform((id) => `account-${id}`)),
    zod(z.coerce.number().transform(String)),
    zod(z.number().refine(async () => true)),
    z3.object({ ids: z3.array(z3.number()) }),
    z3.object({ ids: z3.array(z3.coerce.number()) }),
    valibot(v.number()),
    valibot(v.fallback(v.number(), 0)),
    valibot(v.pipe(v.unknown(), v.transform(Number))),
    ark('number'),
    ark('number | string.numeric.parse'),
  ])('is invalid where a declared field rounds an integer (%#)', async (schema) => {
    const json = (id) => `{"type":"one","ids":[1,${id}],"other":${digits}}`;
    for (const decode of [schema, topicOf(schema)].map(decodeFunctionOf)) {
      const error = await (async () => decode(Buffer.from(json(digits)), {}))().catch((thrown) => thrown);
      expect(error).toMatchObject({
        code: 'INVALID_VALUE',
        message: expect.stringMatching(/ids\.1: .*z\.coerce\.bigint/),
      });
      expect(error.message).not.toMatch(/\d{4}/);
      // JavaScript writes this double with the same digits.
      expect((await decode(Buffer.from(json('12345678901234567000')), {})).ids).toHaveLength(2);
    }
  });

  it.each([
    z.looseObject({ price: z.number() }),
    z.object({ price: z.number(), source: z.record(z.string(), z.any()) }),
    z.object({ price: z.number(), source: z.unknown() }).refine(({ source }) => source.ts_ns !== 0),
    z.preprocess((all) => ({ ...all }), z.object({ price: z.number() })),
    v.looseObject({ price: v.number() }),
    type({ price: 'number' }),
    type({ price: 'number', source: 'object' }).pipe((all) => ({ ...all })),
  ])('fails no event as a fraction, or in a field that the schema passes on (%#)', (schema) => {
    const json = `{"type":"one","price":0.500000000000000000001,"ts_ns":${digits},"source":{"ts_ns":${digits}}}`;
    expect(read(schema, json).price).toBe(0.5);
  });

  it.each([`${digits}.00`, '-1.800000000000000001E18', '-18000000000000000010e-1'])('may be the integer %s', (text) => {
    for (const field of [z.coerce.bigint(), z.bigint()])
      expect(read(zod(field), `{"type":"one","ids":[${text}],"other":1}`).ids).toEqual([exact]);
  });

  it('may be beyond the range of a double', () => {
    const json = '{"type":"one","ids":[3e500,1.5E-400,1e300,1e999999999],"other":1}';
    expect(read(zod(z.union([z.number(), z.string()])), json).ids).toEqual(['3e500', '1.5E-400', 1e300, '1e999999999']);
  });

  it('may be a decimal, but no double', () => {
    const json = '{"type":"one","ids":[1.000000000000000001,0.10000000000000001,1e21],"other":1}';
    expect(read(zod(z.union([z.number(), z.string()])), json).ids).toEqual(['1.000000000000000001', 0.1, 1e21]);
  });

  it('leaves the doubles, safe integers and text beside it as they are', () => {
    const others = [0.8120414029545044, 0.46153846153846156, -0.8999999999999999, 2 ** 53 - 1, `:${digits},`];
    const json = `{"type":"one","other":1,"ids":[${digits},${JSON.stringify(others).slice(1)}}`;
    expect(read(zod(z.union([z.number(), z.string()])), json).ids).toEqual([digits, ...others]);
  });

  it('is invalid if the field takes no form of it', () => {
    expect(() => read(zod(z.int()), `{"type":"one","ids":[${digits}],"other":1}`)).toThrow('ids.0: Too small');
  });
});

describe('an async function in a schema throws for a probe, and nothing is left unhandled', () => {
  const isCustomer = async (id) => id.startsWith('cus_');
  const untyped = z.object({ customer: z.unknown() });
  const checked = (schema) => schema.refine(({ customer }) => isCustomer(customer));
  const renamed = (schema) => schema.transform(({ customer }) => ({ id: customer }));

  function unhandledRejections() {
    const reasons = [];
    const listener = (reason) => reasons.push(reason);
    process.on('unhandledRejection', listener);
    onTestFinished(() => void process.off('unhandledRejection', listener));
    return () => setImmediate(reasons);
  }

  it.each([
    ['one refinement', renamed(checked(untyped))],
    ['two, after an await', renamed(checked(checked(untyped.transform((value) => setImmediate(value)))))],
    ['a preprocess', z.preprocess(async ({ customer }) => ({ id: customer.trim() }), z.object({ id: z.string() }))],
    [
      'a branch that the event does not reach',
      renamed(z.union([z.object({ customer: z.string() }), checked(untyped)])),
    ],
  ])('%s', async (_, schema) => {
    const unhandled = unhandledRejections();
    const [{ value }] = await validated(topicOf(schema).event('one', { customer: 'cus_1', secret: 'x' }));
    expect([value, await unhandled()]).toEqual([{ type: 'one', customer: 'cus_1' }, []]);
  });

  it('in a consumer that looks for the type of a long number', async () => {
    const unhandled = unhandledRejections();
    const schema = z.object({ id: z.unknown().refine(async (id) => `${id}` !== '') });
    await read(schema, '{"type":"one","id":12345678901234567890}');
    expect(await unhandled()).toEqual([]);
  });
});
