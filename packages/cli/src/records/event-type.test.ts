import { expect, test } from 'vitest';
import { eventTypeOf } from './event-type.ts';

/** Returns the type as it is shown with the values, and without a definition. */
const typeOf = (value: string | Buffer | null, header?: string): string | null =>
  eventTypeOf(
    {
      value: value === null ? null : Buffer.from(value),
      headers: header === undefined ? [] : [['ce_type', Buffer.from(header)]],
    },
    undefined,
    true,
  );

test('while values are hidden, a type comes only from a definition or a header', () => {
  const record = { value: Buffer.from('{"type":"savings"}'), headers: [] };
  expect(eventTypeOf(record)).toBeNull();
  expect(eventTypeOf({ ...record, headers: [['ce_type', Buffer.from('opened')]] })).toBe('opened');
  expect(eventTypeOf(record, { path: ['type'], types: ['savings'] })).toBe('savings');
});

test.for([
  'placed',
  'OrderPlacedV2',
  'ORDER_PLACED',
  'orders/create',
  's3:ObjectCreated:Put',
  'google.cloud.storage.object.v1.finalized',
  'bestätigt',
])('the field type is shown if it is a name such as %s', (type) => {
  expect(typeOf(JSON.stringify({ card: '4111', type }))).toBe(type);
});

test.for([
  'Ada Lovelace',
  'ada@example.com',
  '4111111111111111',
  'DE89370400440532013000',
  'e0b1c6a2-5f0e-4a55-9d3c-7b1f0e6a9c44',
  'sk_test_4eC39HqLyjWDarjtT1zdp7dc',
  'vault:v1:8SDd3WHDOjf7mq69CyCqYjBXAiQQAVZRkFM13ok481zoCmHnSeDX9vyf7w==',
  'https://example.com/reset?token=abc',
  '[REDACTED]',
  '***',
  '\u001b[2J',
  '<img src=x>',
  'a'.repeat(101),
  '',
  7,
  { name: 'placed' },
])('the field type stays hidden if it is %j', (type) => {
  expect(typeOf(JSON.stringify({ type }))).toBeNull();
});

test('a value that is not a JSON object, or has its type only in an inner object, has no type', () => {
  const values = [null, '', 'null', 'type', '[{"type":"a"}]', '{"card":{"type":"visa"}}', Buffer.of(0xff, 1)];
  expect(values.map((value) => typeOf(value))).toEqual(values.map(() => null));
});

test('a type is read behind a registry’s frame or a byte order mark, and from a value that was cut short', () => {
  const values = ['\0\0\0\0\u0007{"type":"placed"}', '\ufeff{"type":"placed"}', '{"type":"placed","pdf":"xx'];
  expect(values.map((value) => typeOf(value))).toEqual(['placed', 'placed', 'placed']);
});

test('CloudEvents’ header replaces the field, needs no readable value, and is shortened', () => {
  expect(typeOf('{"type":"savings"}', 'Account opened')).toBe('Account opened');
  expect(typeOf(Buffer.of(0xff), 'x'.repeat(5_000))).toBe(`${'x'.repeat(99)}…`);
});
