import * as v from 'valibot';
import { describe, expect, expectTypeOf, it } from 'vitest';
import { z } from 'zod';
import { defineTopic, type EventOf } from '../topic.ts';

const orders = defineTopic('orders', {
  key: (event) => event.id,
  events: {
    placed: z.object({ id: z.string(), total: z.number() }),
    cancelled: v.strictObject({ id: v.string() }),
    shipped: z.object({ id: z.number(), at: z.iso.datetime().transform((text) => new Date(text)) }),
  },
});

const topicOf = <Schema extends z.ZodType<object>>(schema: Schema) => defineTopic('t', { events: { one: schema } });

describe('an event', () => {
  it('is plain JSON with its type first, and has its key and options', () => {
    const options = { idempotencyKey: 'placed-a', headers: { tenant: 't' } };
    const event = orders.event('placed', { id: 'a', total: 20 }, options);
    expect({ ...event, value: JSON.stringify(event.value) }).toEqual({
      ...options,
      topic: 'orders',
      key: 'a',
      value: '{"type":"placed","id":"a","total":20}',
    });
  });

  it('is checked by the compiler, and again when it is created', () => {
    // @ts-expect-error: not a type of the topic
    expect(() => orders.event('toString', { id: 'a' })).toThrow('(placed, cancelled, shipped)');
    // @ts-expect-error: the total is missing
    expect(() => orders.event('placed', { id: 'a' })).toThrow(/"placed" of topic "orders" is invalid: total: /);
    // @ts-expect-error: a field of another type
    expect(() => orders.event('cancelled', { id: 'a', total: 1 })).toThrow('total: ');
    // @ts-expect-error: not awaited
    expect(() => orders.event('cancelled', Promise.resolve({ id: 'a' }))).toThrow('it is Promise');
    // @ts-expect-error: no value
    expect(() => orders.event('cancelled')).toThrow('must be an object');
    // @ts-expect-error: the topic is the definition's
    expect(() => orders.event('cancelled', { id: 'a' }, { topic: 'other' })).toThrow('without topic and value');
  });

  it('is sent as the schema’s input, so that a consumer transforms it once', async () => {
    const at = '2026-01-01T00:00:00.000Z';
    const { key, value } = orders.event('shipped', { id: 7, at });
    expect([key, value]).toEqual(['7', { type: 'shipped', id: 7, at }]);
    expect(await orders['~standard'].validate(value)).toEqual({ value: { type: 'shipped', id: 7, at: new Date(at) } });
    expectTypeOf<Extract<EventOf<typeof orders>, { type: 'shipped' }>['at']>().toEqualTypeOf<Date>();
  });

  it('is refused if its JSON would be invalid for consumers', () => {
    expect(() => topicOf(z.object({ at: z.date() })).event('one', { at: new Date() })).toThrow('at: ');
  });

  it('leaves out fields that its schema strips, but not those that it renames', () => {
    const row = { user: { id: 'a', password: 'x' }, items: [{ sku: 1, cost: 2 }], internal: true };
    const shape = { user: z.object({ id: z.string() }), items: z.array(z.object({ sku: z.number() })) };
    expect(topicOf(z.object(shape)).event('one', row).value).toEqual({
      type: 'one',
      user: { id: 'a' },
      items: [{ sku: 1 }],
    });
    const renaming = z.object({ cents: z.number().default(0) }).transform(({ cents }) => ({ total: cents / 100 }));
    expect(topicOf(renaming).event('one', { cents: 250 }).value).toEqual({ type: 'one', cents: 250 });
  });

  it('may have a schema that declares its type or no field, but no other field named type', () => {
    const declared = topicOf(z.object({ type: z.literal('one'), id: z.string() }));
    expect(declared.event('one', { id: 'a' })).toEqual({ topic: 't', key: null, value: { type: 'one', id: 'a' } });
    const empty = topicOf(z.object({}));
    const received: EventOf<typeof empty> = { type: 'one' };
    expect(empty.event('one', {}).value).toEqual(received);
    expect(() => topicOf(z.object({ type: z.string() })).event('one', { type: 'card' })).toThrow('rename yours');
  });

  it('is refused if the key function finds no key', () => {
    const events = { one: z.object({ id: z.string().optional() }) };
    const topic = defineTopic('t', { key: ({ id }) => id!, events });
    expect(() => topic.event('one', {})).toThrow('key must be');
    expect(topic.event('one', {}, { key: 'own' }).key).toBe('own');
  });
});

it.each([
  ['a b', { events: { one: z.object({}) } }, 'a topic name'],
  ['t', undefined, 'must be a plain object'],
  ['t', { events: {} }, 'a schema for each event type'],
  ['t', { events: z.object({}) }, 'a schema for each event type'],
  ['t', { events: { one: { id: 'string' } } }, 'events.one must be a Standard Schema'],
  ['t', { events: { one: z.object({}) }, key: 'id' }, 'key must be'],
  ['t', { events: { one: z.object({}) }, partitions: 6 }, 'no option "partitions"'],
])('defineTopic refuses invalid options (%#)', (name, options, message) => {
  expect(() => defineTopic(name, options as never)).toThrow(message);
});

it("an event's type follows the options type and tombstones", () => {
  const events = { paid: z.object({ type: z.enum(['card', 'cash']) }), failed: z.object({ id: z.string() }) };
  const byHeader = defineTopic('t', { events, type: { header: 'kind' }, key: (event) => event.type });
  expectTypeOf<EventOf<typeof byHeader>['type']>().toEqualTypeOf<'card' | 'cash' | 'failed'>();
  expect(byHeader.event('paid', { type: 'card' })).toMatchObject({ key: 'card', value: { type: 'card' } });
  // @ts-expect-error: the payload's own type is missing
  expect(() => byHeader.event('paid', {})).toThrow('type: ');
  const rows = defineTopic('t', { events: { row: events.failed }, type: false, tombstones: 'handle' });
  expectTypeOf<EventOf<typeof rows>>().toEqualTypeOf<{ id: string } | null>();
});
