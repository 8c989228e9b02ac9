import { type } from 'arktype';
import * as v from 'valibot';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';
import { keyBasis } from '../model/key-basis.ts';
import { defineTopic, type EventSchema } from '../topic.ts';

const topicOf = (placed: EventSchema) => defineTopic('orders', { events: { placed } });

/** Creates an event, and reads its JSON as a consumer does. `basis` is the JSON from which an idempotency key is derived. */
function send(schema: EventSchema, fields: object) {
  let validations = 0;
  const validate = (input: unknown) => {
    validations++;
    return schema['~standard'].validate(input);
  };
  const { value } = topicOf({ '~standard': { ...schema['~standard'], validate } }).event('placed', fields);
  const json = JSON.stringify(value);
  const received: unknown = Object(topicOf(schema)['~standard'].validate(JSON.parse(json))).value;
  return { json, received, validations, basis: Object(value)[keyBasis] ?? json };
}

describe('a schema that declares the event type', () => {
  const base = z.object({ type: z.literal('placed') });
  const base3 = z3.object({ type: z3.literal('placed') });
  const arkBase = type({ type: '"placed"' });
  const tag = v.literal('placed');
  const versions = z.union([base.extend({ euros: z.number() }), base.extend({ cents: z.number() })]);

  it.each<[string, EventSchema]>([
    ['Zod 4', versions],
    ['Zod 3', z3.union([base3.extend({ euros: z3.number() }), base3.extend({ cents: z3.number() })])],
    ['Valibot', v.union([v.object({ type: tag, euros: v.number() }), v.object({ type: tag, cents: v.number() })])],
    ['ArkType', arkBase.and({ euros: 'number' }).or(arkBase.and({ cents: 'number' }))],
  ])('may be a union of versions in %s', (_, schema) => {
    for (const fields of [{ euros: 2 }, { cents: 200 }])
      expect(send(schema, fields).received).toEqual({ type: 'placed', ...fields });
    expect(() => send(schema, { cents: 'many' })).toThrow('is invalid');
  });

  it('strips undeclared fields in a union', () => {
    expect(send(versions, { cents: 200, token: 'secret' }).json).toBe('{"type":"placed","cents":200}');
  });

  it('keeps a field without which consumers would take the event for an older version that declares no type', () => {
    const current = base.extend({ amount: z.number(), unit: z.unknown().optional() });
    const schema = z.union([
      current.transform(({ amount }) => ({ cents: amount })),
      z.strictObject({ amount: z.number() }).transform(({ amount }) => ({ cents: amount * 100 })),
      z.strictObject({ free: z.boolean(), amount: z.number().max(0) }).partial(),
    ]);
    expect(send(schema, { amount: 2, unit: 'cent' }).received).toEqual({ type: 'placed', cents: 2 });
  });

  it('costs one more validation than without the declaration', () => {
    const shape = { id: z.string(), channel: z.string().default('web') };
    const fields = { id: 'a', token: 'secret' };
    const plain = send(z.object(shape), fields);
    expect(send(base.extend(shape), fields)).toEqual({ ...plain, validations: plain.validations + 1 });
  });

  it('does not count the type as the one field that a patch must have', () => {
    const patch = base.extend({ name: z.string() }).partial();
    const orders = topicOf(patch.refine((fields) => Object.keys(fields).length > 0));
    expect(() => orders.event('placed', {})).toThrow('is invalid');
    expect(orders['~standard'].validate({ type: 'placed' })).toHaveProperty('issues');
  });

  it('sends no event that consumers would reject without its stripped fields', () => {
    const schema = base
      .extend({ mail: z.unknown().optional(), phone: z.unknown().optional() })
      .refine(({ mail, phone }) => mail || phone)
      .transform((fields) => ({ type: fields.type }));
    expect(() => send(schema, { mail: 'a', phone: 'b' })).toThrow('only with fields that it strips');
  });

  it('keeps the released JSON of a field that has its fallback value', () => {
    expect(send(base.extend({ tags: z.array(z.string()).catch([]) }), { tags: [] }).json).toBe('{"type":"placed"}');
  });
});

describe('a summary of fields that can each be left out', () => {
  const order = z.object({ lines: z.array(z.object({ sku: z.string(), gift: z.unknown().optional() })) });
  const summarise = ({ lines, hasGift }: z.infer<typeof order> & { hasGift?: boolean | undefined }) => ({
    lines: lines.map(({ sku }) => ({ sku })),
    hasGift: hasGift ?? lines.some((line) => line.gift),
  });
  const linesOf = (length: number, extra = {}) => Array.from({ length }, (_, at) => ({ sku: `s${at}`, ...extra }));

  it.each([2, 40])('reaches consumers for %i items, without undeclared fields and under its released key', (count) => {
    expect(send(order.transform(summarise), { lines: linesOf(count, { gift: true, token: 'secret' }) })).toMatchObject({
      json: JSON.stringify({ type: 'placed', lines: linesOf(count, { gift: true }) }),
      basis: JSON.stringify({ type: 'placed', lines: linesOf(count) }),
      received: { hasGift: true },
    });
  });

  it("keeps its released JSON if the event type's field leads consumers to the right member of a union", () => {
    const placed: EventSchema = z.union([
      z.strictObject({ id: z.string() }).transform(() => ({ version: 1 })),
      z.object({ id: z.string(), note: z.unknown().optional() }).transform(() => ({ version: 2 })),
    ]);
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    const orders = defineTopic('orders', { events: { placed }, type: { jsonPointer: '/op' } });
    expect(orders.event('placed', { id: 'a', note: 'n' }).value).toEqual({ id: 'a', op: 'placed' });
  });

  const current = z.object({ id: z.string() }).transform(() => ({ version: 2 }));
  const toCurrent = v.transform((_: { id: string }) => ({ version: 2 }));

  it.each<[string, EventSchema]>([
    ['Valibot', v.union([v.strictObject({ id: v.string() }), v.pipe(v.object({ id: v.string() }), toCurrent)])],
    ['Zod', z.preprocess((row) => ({ ...Object(row) }), z.union([z.strictObject({ id: z.string() }), current]))],
  ])('restores no undeclared field to keep an event from the strict member of a %s union', (_, schema) => {
    expect(() => send(schema, { id: 'a', password: 'secret', token: 'secret' })).toThrow('would get another value');
    expect(() => send(schema, { id: 'a', password: 'secret' })).toThrow('the field "password"');
  });

  it.each([
    ['a binary codec', { encode: () => Buffer.alloc(0), decode: () => ({}) }],
    ['a codec that only encodes', { encode: (value: object) => JSON.stringify(value) }],
  ])('is refused with %s, since other fields would give it another derived key', (_, codec) => {
    const orders = defineTopic('orders', { events: { placed: order.transform(summarise) }, codec });
    expect(() => orders.event('placed', { lines: linesOf(2, { gift: true }) })).toThrow('Give those fields a type');
    const typed = z.object({ lines: z.array(z.object({ sku: z.string(), gift: z.boolean().optional() })) });
    const { event } = defineTopic('orders', { events: { placed: typed.transform(summarise) }, codec });
    const lines = linesOf(2, { gift: true });
    expect(event('placed', { lines }).value).toEqual({ type: 'placed', lines });
  });

  it('reaches consumers if the application passes a summary too, which the schema computes anew', () => {
    const schema = order.extend({ hasGift: z.boolean() }).transform(({ lines }) => summarise({ lines }));
    const { received } = send(schema, { lines: linesOf(2, { gift: true }), hasGift: true });
    expect(received).toMatchObject({ hasGift: true });
  });

  it('is refused if the fields are entries of a record', () => {
    const schema = z
      .object({ flags: z.record(z.string(), z.unknown()) })
      .transform(({ flags }) => ({ any: Object.values(flags).some(Boolean) }));
    expect(() => send(schema, { flags: { a: true, b: true } })).toThrow('Give those fields a type');
  });

  it('is not refused for a field that the schema chooses at random among two values', () => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    const schema = z.object({ id: z.string() }).transform(({ id }) => ({ id, isSampled: Math.random() < 0.5 }));
    for (let run = 0; run < 100; run++) expect(send(schema, { id: 'a' }).json).toBe('{"type":"placed","id":"a"}');
  });

  it('keeps its released JSON if the schema accepts the summary as its input', () => {
    const schema = order.extend({ hasGift: z.boolean().optional() }).transform(summarise);
    const { json } = send(schema, { lines: linesOf(2, { gift: true }) });
    expect(json).toBe(JSON.stringify({ type: 'placed', lines: linesOf(2), hasGift: true }));
  });
});

describe('the refusal of a Date', () => {
  it.each<[string, EventSchema]>([
    ['Zod 4', z.object({ at: z.date().nullable() })],
    ['Zod 3', z3.object({ at: z3.date() })],
    ['Valibot', v.object({ at: v.nullable(v.date()) })],
    ['ArkType', type({ at: 'Date' })],
  ])('names its remedy with %s', (_, schema) => {
    expect(() => send(schema, { at: new Date(0) })).toThrow(/JSON .*z\.coerce\.date\(\)/);
  });

  it.each<[string, EventSchema]>([
    ['Zod', z.object({ at: z.coerce.date() })],
    ['Valibot', v.object({ at: v.pipe(v.union([v.date(), v.string()]), v.toDate()) })],
    ['ArkType', type({ at: 'Date | string.date.parse' })],
  ])("is avoided by the manual's %s schema, whose error for other text omits JSON", (_, schema) => {
    expect(send(schema, { at: new Date(0) }).received).toEqual({ type: 'placed', at: new Date(0) });
    expect(() => send(schema, { at: 'soon' })).toThrow(/is invalid(?!.*JSON)/);
  });

  it('does not blame JSON for a date out of range, or on a topic with a codec', () => {
    const recent = z.object({ at: z.coerce.date().min(new Date(1)) });
    expect(() => send(recent, { at: new Date(0) })).toThrow(/is invalid(?!.*JSON)/);
    const placed: EventSchema = z.object({ at: z.date() });
    const orders = defineTopic('orders', {
      events: { placed },
      codec: { encode: () => Buffer.of(), decode: () => ({}) },
    });
    expect(() => orders.event('placed', { at: '2020-01-01' })).toThrow(/is invalid(?!.*JSON)/);
  });
});
