import { createHash, randomUUID } from 'node:crypto';
import { type } from 'arktype';
import * as v from 'valibot';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';
import { keyBasis } from '../model/key-basis.ts';
import { validated } from '../model/validating.ts';
import { defineTopic, type EventSchema } from '../topic.ts';

const codec = { encode: (value: object) => JSON.stringify(value) };
const eventOf = (one: EventSchema, fields: object, options: object = {}) =>
  defineTopic('t', { ...options, events: { one } }).event('one', fields);
const sent = (...given: Parameters<typeof eventOf>): unknown => eventOf(...given).value;
const tag = { type: 'one' };

describe('an undeclared field', () => {
  const user = type({ id: 'string' });
  const [clean, row] = [{ id: 'u' }, { id: 'u', hash: 'secret' }];

  it.each<[string, EventSchema, object, object]>([
    ['an object', user, row, clean],
    ['a list', type({ all: user.array() }), { all: [row, clean] }, { all: [clean, clean] }],
    ['a record', type({ all: { '[string]': user } }), { all: { a: row } }, { all: { a: clean } }],
    ['a tuple', type({ all: ['number', user] }), { all: [1, row] }, { all: [1, clean] }],
    ['an object in one that deletes', type({ '+': 'delete', user }), { user: row, x: 1 }, { user: clean }],
    ['a transform that nests it', user.pipe((data) => ({ data })), row, clean],
    ['a transform that adds a random field', user.pipe((data) => ({ ...data, 0: randomUUID() })), row, clean],
    ['a schema that declares the type', user.and({ type: '"one"' }), row, clean],
    ['a schema with a default', user.and({ plan: 'string = "free"' }), row, { ...clean, plan: 'free' }],
    [
      'a union whose other member declares it',
      user.and({ role: '"guest"' }).or({ role: '"admin"', hash: 'string' }),
      { ...row, role: 'guest' },
      { ...clean, role: 'guest' },
    ],
  ])("is not sent from ArkType's %s", (_, schema, given, expected) => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    expect(sent(schema, given)).toEqual({ ...tag, ...expected });
  });

  it.each<EventSchema>([
    type({ labels: 'unknown' }),
    type({ 'labels?': 'object' }),
    type({ labels: 'Record<string, string>' }),
    type({ '[string]': 'unknown' }),
    z.looseObject({}),
    v.looseObject({}),
  ])('is sent if the schema asks for further fields (%#)', (schema) => {
    for (const options of [{}, { codec }])
      expect(sent(schema, { labels: { a: 'b' } }, options)).toEqual({ ...tag, labels: { a: 'b' } });
  });

  it('stays in the derived key of earlier releases, and is sent with sendAsGiven', () => {
    expect(Object(sent(user, row))[keyBasis]).toBe(JSON.stringify({ ...tag, ...row }));
    expect(sent(user, row, { sendAsGiven: true })).toEqual({ ...tag, ...row });
  });

  it('is refused with a codec, and if a transform needs it', () => {
    expect(() => sent(user, row, { codec })).toThrow('does not declare the field "hash"');
    expect(sent(user.onDeepUndeclaredKey('delete'), row, { codec })).toEqual({ ...tag, ...clean });
    const peeking = user.pipe((fields) => ({ length: String(Object(fields).hash).length }));
    expect(() => sent(peeking, row)).toThrow('does not declare the field "hash"');
  });

  it.each([
    ['/op', { op: 'one' }],
    ['/meta/op', { meta: { op: 'one' } }],
  ])("is not the event type's own field, %s", (jsonPointer, field) => {
    expect(sent(user, clean, { codec, type: { jsonPointer } })).toEqual({ ...clean, ...field });
    expect(sent(user, { ...row, meta: { token: 'secret' } }, { type: { jsonPointer } })).toEqual({
      ...clean,
      ...field,
    });
  });
});

describe("an item beyond Valibot's tuple", () => {
  const pair = v.tuple([v.number(), v.number()]);
  const moved = v.pipe(
    v.object({ at: pair }),
    v.transform(({ at: [x, y] }) => ({ x, y })),
  );

  it.each<EventSchema>([v.object({ at: pair }), moved])('is not sent, or is refused with a codec (%#)', (schema) => {
    const given = { at: [1, 2, 'secret', 3, 4] };
    expect(sent(schema, given)).toEqual({ ...tag, at: [1, 2] });
    expect(Object(sent(schema, given))[keyBasis]).toBe(JSON.stringify({ ...tag, ...given }));
    expect(() => sent(schema, given, { codec })).toThrow('"at" has more items');
    expect(sent(schema, { at: [1, 2] }, { codec })).toEqual({ ...tag, at: [1, 2] });
  });

  it('is not confused with one that the schema checks and then drops', () => {
    const tags = v.pipe(
      v.array(v.string()),
      v.transform((all) => [...new Set(all)]),
    );
    expect(sent(v.object({ tags }), { tags: ['a', 'a'] })).toEqual({ ...tag, tags: ['a', 'a'] });
  });
});

type Change = (text: string) => unknown;
const libraries: [string, (change: Change) => EventSchema][] = [
  ['Zod 4', (change) => z.object({ field: z.string().transform(change) })],
  ['Zod 3', (change) => z3.object({ field: z3.string().transform(change) })],
  ['Valibot', (change) => v.object({ field: v.pipe(v.string(), v.transform(change)) })],
  ['ArkType', (change) => type({ field: type.string.pipe((text) => change(text)) })],
];
const card = '4000 0566 5566 5556';
const lastFour = (text: string) => text.slice(-4);
const digest = (text: string) => createHash('sha256').update(text).digest('hex');

describe.each(libraries)('with %s, a text', (_, schemaWith) => {
  it.each<[string, Change]>([
    [card, lastFour],
    [card, (text) => `${text.slice(0, 7)}** **** ${lastFour(text)}`],
    ['john@example.com', (text) => text.replace(/(?<=.).*@/, '***@')],
    ['078-05-1120', lastFour],
    ['secret', () => '***'],
    ['secret', () => 'REDACTED'],
  ])('is sent masked, under its released key, or is refused with a codec (%#)', (field, mask) => {
    const value = sent(schemaWith(mask), { field });
    expect(value).toEqual({ ...tag, field: mask(field) });
    expect(Object(value)[keyBasis]).toBe(JSON.stringify({ ...tag, field }));
    expect(() => sent(schemaWith(mask), { field }, { codec })).toThrow('masks or removes the field "field"');
  });

  it.each<[string, Change]>([
    ['john@example.com', digest],
    ['secret', digest],
    ['john@example.com', (text) => digest(text + randomUUID())],
    [card, (text) => ({ last: lastFour(text) })],
  ])('is refused if consumers cannot take its masked form (%#)', (field, mask) => {
    expect(() => sent(schemaWith(mask), { field })).toThrow(/masks or removes the field "field".*before event/);
  });

  it.each<[string, Change]>([
    ['  Some Name ', (text) => text.trim()],
    ['John@Example.com', (text) => text.toLowerCase()],
    ['+49 (30) 123-456', (text) => text.replace(/\D/g, '')],
    ['2027-01-04T12:00:00.123456+02:00', (text) => new Date(text)],
    ['2027-01-04T12:00:00Z', (text) => text.slice(0, 10)],
    ['4 January 2027', (text) => new Date(text).toISOString()],
    ['0.12345678901234567891', Number],
    ['712345678901234567', BigInt],
    ['false', (text) => text === 'true'],
    ['France', (text) => ({ Germany: 'DE' })[text] ?? 'other'],
    ['red,green', (text) => text.split(',')],
    ['{"key":true,"list":[null]}', (text) => JSON.parse(text)],
    ['Crème brûlée', (text) => text.normalize('NFD').replace(/\W/g, '')],
    ['customer_123', (text) => text.replace(/^customer_/, '')],
    ['a sentence that is long enough for a digest', (text) => Buffer.from(text).toString('base64')],
    ['https://example.com/a', (text) => new URL(text)],
    ['https://example.com/a/page', (text) => new URL(text).hostname],
    ['uploads/alice/invoice.pdf', (text) => text.split('/').pop()],
    ['gid://shopify/Order/123456789', (text) => text.split('/').pop()],
    ['Ludwig van Beethoven', (text) => ({ first: text.split(' ')[0], last: text.split(' ').pop() })],
    ['<strong>Great</strong>', (text) => text.replace(/<.*?>/g, '')],
    ['A title that is much too long for its slug', (text) => text.toLowerCase().replaceAll(' ', '-').slice(0, 30)],
    ['9fceb02d0ae598e95dc970b74767f19372d61af8', (text) => text.slice(0, 7)],
    ['19.990000', (text) => Number(text).toFixed(2)],
    ['an internal note', () => null],
  ])('is sent as given if it is only converted: %s', (field, convert) => {
    for (const options of [{}, { codec }])
      expect(sent(schemaWith(convert), { field }, options)).toEqual({ ...tag, field });
  });
});

describe('a masked field', () => {
  const masking = z.object({ card: z.string().transform(lastFour) });

  it.each<[string, EventSchema]>([
    ['has a check digit', v.object({ card: v.pipe(v.string(), v.creditCard(), v.transform(lastFour)) })],
    ['has a fixed length', z.object({ card: z.string().length(19).transform(lastFour) })],
    ['is renamed', z.object({ card: z.string() }).transform((all) => ({ last: lastFour(all.card) }))],
    ['is hashed under another name', z.object({ card: z.string() }).transform((all) => ({ id: digest(all.card) }))],
    ['is removed', z.object({ card: z.string() }).transform(() => ({}))],
  ])('is refused if it %s', (_, schema) => {
    expect(() => sent(schema, { card })).toThrow('masks or removes the field "card"');
    expect(() => sent(schema, { card })).not.toThrow(/\d{4}/);
    expect(sent(schema, { card }, { sendAsGiven: true })).toEqual({ ...tag, card });
  });

  it.each(['password', 'api_key', 'accessToken', 'IBAN', 'cardNumber', 'security-code'])('may be named %s', (name) => {
    const schema = z.object({ [name]: z.string().transform((text) => text.slice(0, 2)) });
    expect(sent(schema, { [name]: 'supersecret' })).toEqual({ ...tag, [name]: 'su' });
  });

  it.each(['cardType', 'tokenId', 'span', 'number'])('is not known by the name %s', (name) => {
    const schema = z.object({ [name]: z.string().transform((text) => text.slice(0, 2)) });
    expect(sent(schema, { [name]: 'ordinary' })).toEqual({ ...tag, [name]: 'ordinary' });
  });

  it.each(['key', 'tenant'])('is refused if dedup.%s points to it', (option) => {
    const dedup = { [option]: { jsonPointer: '/card' } };
    expect(() => sent(masking, { card }, { dedup })).toThrow('masks or removes the field "card"');
  });

  it('is left out if it is optional and removed', () => {
    const schema = z.object({ id: z.string(), password: z.string().optional() }).transform(({ id }) => ({ id }));
    expect(sent(schema, { id: 'u', password: 'secret' })).toEqual({ ...tag, id: 'u' });
  });

  it('is not left out if a salted hash is made of it', () => {
    const schema = z
      .object({ card: z.string().optional() })
      .transform((all) => ({ hash: all.card && digest(all.card + randomUUID()) }));
    expect(() => sent(schema, { card })).toThrow('masks or removes the field "card"');
  });

  it('is masked in lists and records, and with an asynchronous schema', async () => {
    const many = <Item>(item: Item) => ({
      list: [item, item],
      record: Object.fromEntries(Array.from({ length: 40 }, (_, index) => [`key${index}`, item])),
    });
    const schema = z.object({ list: z.array(masking), record: z.record(z.string(), masking) }).refine(async () => true);
    const [event] = await validated(eventOf(schema, many({ card })));
    expect(event!.value).toEqual({ ...tag, ...many({ card: '5556' }) });
  });

  it.each<[string, EventSchema, object]>([
    [
      'a word that decides another field',
      z.object({ status: z.string() }).transform(({ status }) => ({ isActive: status === 'active' })),
      { status: 'blocked' },
    ],
    ['a constant', z.object({ version: z.literal('2027-01') }).transform(() => ({})), { version: '2027-01' }],
    [
      'an item that the schema filters out',
      z.object({ skus: z.array(z.string()).transform((all) => all.filter((sku) => sku.startsWith('a'))) }),
      { skus: ['b-12345', 'a-67890'] },
    ],
    [
      'a text that another replaces',
      z.object({ name: z.string(), nickname: z.string() }).transform((all) => ({ name: all.nickname || all.name })),
      { name: 'Augusta Ada King', nickname: 'Ada' },
    ],
    [
      'a part of a joined text',
      z.object({ first: z.string(), last: z.string() }).transform(({ first, last }) => ({ name: `${first} ${last}` })),
      { first: 'Mary Ann', last: 'van Dyke' },
    ],
  ])('is not %s', (_, schema, fields) => {
    expect(sent(schema, fields)).toEqual({ ...tag, ...fields });
  });
});
