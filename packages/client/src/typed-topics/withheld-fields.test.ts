import { createCipheriv, createDecipheriv, createHash, randomUUID } from 'node:crypto';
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

  it.each<EventSchema>([v.object({ at: pair }), moved])('is refused (%#)', (schema) => {
    for (const options of [{}, { codec }]) {
      expect(() => sent(schema, { at: [1, 2, 'secret', 3, 4] }, options)).toThrow(
        /"at" has more items.*Leave them out/,
      );
      expect(sent(schema, { at: [1, 2] }, options)).toEqual({ ...tag, at: [1, 2] });
    }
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
const cipher = ['aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)] as const;
const encrypt = (text: string) =>
  createCipheriv(...cipher)
    .update(text.padEnd(24))
    .toString('base64');
const decrypt = (text: string) =>
  createDecipheriv(...cipher)
    .update(text, 'base64')
    .toString();

describe.each(libraries)('with %s, a text', (_, schemaWith) => {
  it.each<[string, Change]>([
    [card, lastFour],
    [card, (text) => `${text.slice(0, 7)}** **** ${lastFour(text)}`],
    ['john@example.com', (text) => text.replace(/(?<=.).*@/, '***@')],
    ['078-05-1120', lastFour],
    ['secret', () => '***'],
    ['secret', () => 'REDACTED'],
    ['1984-03-07', (text) => text.slice(0, 4)],
    ['1984-01-01', (text) => text.slice(0, 4)],
    ['203.0.113.77', (text) => text.replace(/\d+$/, '0')],
    ['10.0.0.10', (text) => text.replace(/\d+$/, '0')],
    ['Alice Smith', () => 'anonymous'],
    ['Alice Smith', (text) => text.replace(/(?<= \w)\w+/, '')],
    ['alice_123', (text) => text.split('_').pop()],
    ['call Alice now', (text) => text.replace('Alice', 'someone')],
    ['2027-01-04T12:00:00Z', (text) => text.slice(0, 10)],
    ['France', (text) => ({ Germany: 'DE' })[text] ?? 'other'],
    ['uploads/alice/invoice.pdf', (text) => text.split('/').pop()],
    ['gid://shopify/Order/123456789', (text) => text.split('/').pop()],
    ['<strong>Great</strong>', (text) => text.replace(/<.*?>/g, '')],
    ['A title that is much too long for its slug', (text) => text.toLowerCase().replaceAll(' ', '-').slice(0, 30)],
    ['9fceb02d0ae598e95dc970b74767f19372d61af8', (text) => text.slice(0, 7)],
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
    ['diabetes type 2', encrypt],
    ['F', encrypt],
    ['7', digest],
    ['alice', (text) => `user-${digest(text).slice(0, 6)}`],
    ['diabetes type 2', (text) => ({ data: encrypt(text) })],
    ['diabetes type 2', (text) => Buffer.from(encrypt(text), 'base64')],
    ['https://example.com/a/page', (text) => new URL(text).hostname],
  ])('is refused if consumers cannot take its masked form (%#)', (field, mask) => {
    expect(() => sent(schemaWith(mask), { field })).toThrow(/masks or removes the field "field".*before event/);
  });

  it.each<[string, Change]>([
    ['  Some Name ', (text) => text.trim()],
    ['John@Example.com', (text) => text.toLowerCase()],
    ['+49 (30) 123-456', (text) => text.replace(/\D/g, '')],
    ['2027-01-04T12:00:00.123456+02:00', (text) => new Date(text)],
    ['4 January 2027', (text) => new Date(text).toISOString()],
    ['0.12345678901234567891', Number],
    ['712345678901234567', BigInt],
    ['false', (text) => text === 'true'],
    ['red,green', (text) => text.split(',')],
    ['{"key":true,"list":[null]}', (text) => JSON.parse(text)],
    ['Crème brûlée', (text) => text.normalize('NFD').replace(/\W/g, '')],
    ['customer_123', (text) => text.replace(/^customer_/, '')],
    ['a sentence that is long enough for a digest', (text) => Buffer.from(text).toString('base64')],
    ['https://example.com/a', (text) => new URL(text)],
    ['Ludwig van Beethoven', (text) => ({ first: text.split(' ')[0], last: text.split(' ').pop() })],
    ['19.990000', (text) => Number(text).toFixed(2)],
    ['an internal note', () => null],
    ['42', (text) => `acme-production-order-${text}`],
    ['42', (text) => text.padStart(12, '0')],
    ['04.01.2027', (text) => text.split('.').reverse().join('-')],
    ['HTTPS://Example.com/a b/ü', (text) => new URL(text).href],
    ['Tom & Jerry', (text) => text.replace('&', '&amp;')],
    ['Germany', (text) => ({ Germany: 'DE' })[text] ?? 'other'],
    ['c2hvcnQgdGV4dA==', (text) => Buffer.from(text, 'base64').toString()],
    ['9fceb02d0ae598e95dc970b7', (text) => Buffer.from(text, 'hex')],
    [encrypt('diabetes type 2, since 2019'), decrypt],
    [encrypt('diabetes type 2, since 2019'), (text) => (text.includes(' ') ? text : decrypt(text))],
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

  const shortened = (name: string) =>
    z.object({ [name]: z.string() }).transform((all) => ({ start: all[name]!.slice(0, 2) }));

  it.each(['password', 'api_key', 'accessToken', 'IBAN', 'cardNumber', 'security-code'])('may be named %s', (name) => {
    const schema = z.object({ [name]: z.string().transform((text) => text.slice(0, 2)) });
    expect(sent(schema, { [name]: 'supersecret' })).toEqual({ ...tag, [name]: 'su' });
    expect(() => sent(shortened(name), { [name]: 'supersecret' })).toThrow(`masks or removes the field "${name}"`);
  });

  it.each(['cardType', 'tokenId', 'span', 'number'])('is not known by the name %s once it is renamed', (name) => {
    expect(sent(shortened(name), { [name]: 'ordinary' })).toEqual({ ...tag, [name]: 'ordinary' });
  });

  it('is refused if it is encrypted under another name, or is one of a few codes', () => {
    const renaming = z.object({ note: z.string() }).transform(({ note }) => ({ sealed: encrypt(note) }));
    expect(() => sent(renaming, { note: 'diabetes' })).toThrow('masks or removes the field "note"');
    const coded = z.object({ status: z.enum(['ill', 'well']).transform(encrypt) });
    expect(() => sent(coded, { status: 'ill' })).toThrow('masks or removes the field "status"');
  });

  it('is masked although another item already has the masked form', () => {
    const schema = z.object({ ips: z.array(z.ipv4().transform((ip) => ip.replace(/\d+$/, '0'))) });
    expect(sent(schema, { ips: ['10.1.2.0', '10.1.2.77'] })).toEqual({ ...tag, ips: ['10.1.2.0', '10.1.2.0'] });
  });

  it.each(['key', 'tenant'])('is refused if dedup.%s points to it', (option) => {
    const dedup = { [option]: { jsonPointer: '/card' } };
    expect(() => sent(masking, { card }, { dedup })).toThrow('masks or removes the field "card"');
  });

  it('may be a text that another replaces', () => {
    const schema = z
      .object({ name: z.string(), nickname: z.string() })
      .transform((all) => ({ name: all.nickname || all.name }));
    expect(sent(schema, { name: 'Augusta Ada King', nickname: 'Ada' })).toEqual({
      ...tag,
      name: 'Ada',
      nickname: 'Ada',
    });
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
      'a code that a table translates',
      z.object({
        way: z.enum(['A', 'B', 'C']).transform((code) => ({ A: 'PAYMENT_BY_CREDIT_CARD', B: '', C: '' })[code]),
      }),
      { way: 'A' },
    ],
    [
      'an item that the schema sorts',
      z.object({ tags: z.array(z.string().toLowerCase()).transform((all) => all.toSorted()) }),
      { tags: ['Red', 'green'] },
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
