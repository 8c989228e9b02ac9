/** The bytes that are stored for an idempotency key. Stores hold keys of earlier releases, so the expected values here must never change. */
import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { DedupConfigError } from '../model/errors.ts';
import type { ConsumedMessage } from '../model/message.ts';
import { createKeyReader, type KeySource, positionKey } from './key.ts';

const read = (source: unknown, message: object = {}) =>
  createKeyReader(source as KeySource)(message as ConsumedMessage);
const stored = (value: unknown) => read(() => value);
const composite = (...parts: unknown[]) => read(parts.map((part) => () => part));
const hashed = (key: string | Buffer) => `sha256:${createHash('sha256').update(key).digest('hex')}`;
const unusable = expect.objectContaining({ name: 'KeyError', code: 'UNUSABLE_KEY' });

describe('D1: a key of bytes', () => {
  const bytes = Array.from({ length: 256 }, (_, byte) => byte);

  it.each<[string, (key: Buffer) => Buffer | null]>([
    ['a function', stored],
    ['the record key', (key) => read('record-key', { key })],
    ['a header', (key) => read({ header: 'id' }, { headers: { id: key } })],
    ['a header in another letter case', (key) => read({ header: 'id' }, { headers: { ID: key } })],
    ['a decoded value', (id) => read({ jsonPointer: '/id' }, { value: Buffer.of(1), decodedValue: { id } })],
    ['a list of one source', composite],
    ['a view of a larger array', (key) => stored(Uint8Array.of(1, ...key, 2).subarray(1, -1))],
  ])('is stored unchanged if it comes from %s', (_, keyOf) => {
    for (const key of bytes.flatMap((byte) => [Buffer.of(byte, 0x41), Buffer.of(0x41, byte)]))
      expect(keyOf(key)?.toString('hex')).toBe(key.toString('hex'));
  });

  it('keeps every byte as a part of a composite key, except that spaces and percent signs are escaped', () => {
    for (const byte of bytes) {
      const escaped = { 32: Buffer.from('%20'), 37: Buffer.from('%25') }[byte] ?? [byte];
      const part = Buffer.of(0x41, byte, byte);
      const expected = [0x41, ...escaped, ...escaped];
      expect(composite(part, part)).toEqual(Buffer.of(...expected, 0x20, ...expected));
    }
  });

  it('is hashed whole and as bytes if it is long', () => {
    const key = Buffer.alloc(5_000, 0xfe);
    expect(String(stored(key))).toBe(hashed(key));
  });

  it('causes a KeyError if a repeated header’s values differ only in a byte that is not UTF-8', () => {
    expect(() => read({ header: 'id' }, { headers: { id: [Buffer.of(0xfe), Buffer.of(0xff)] } })).toThrow(unusable);
  });
});

describe('D1: a key of text or a number', () => {
  it.each([
    ['Order-1', 'Order-1'],
    [' a ', ' a '],
    ['e\u0301', 'e\u0301'],
    ['\u00e9', '\u00e9'],
    ['\u0141\u{1f600}', '\u0141\u{1f600}'],
    ['\0', '\0'],
    ['007', '007'],
    [0, '0'],
    [0n, '0'],
    [-255, '-255'],
    [2 ** 53 - 1, '9007199254740991'],
    [2n ** 64n + 1n, '18446744073709551617'],
    [{ low: 1, high: 2 ** 21, unsigned: false }, '9007199254740993'],
    [{ low: -1, high: 0, unsigned: false }, '4294967295'],
    [{ low: -1, high: -1, unsigned: false }, '-1'],
    [{ low: -1, high: -1, unsigned: true }, '18446744073709551615'],
    ['x'.repeat(200), 'x'.repeat(200)],
    ['x'.repeat(201), hashed('x'.repeat(201))],
    ['é'.repeat(101), hashed('é'.repeat(101))],
    ['sha256:', hashed('sha256:')],
    ['position:1', hashed('position:1')],
    ['sha256-a', 'sha256-a'],
    ['position-1', 'position-1'],
  ])('%o is stored as %j', (value, text) => {
    expect(stored(value)).toEqual(Buffer.from(text));
  });

  it.each([
    2 ** 53,
    -(2 ** 53),
    Number.NaN,
    '\udc00a',
    { low: 0.5, high: 0, unsigned: false },
    { low: 1, unsigned: false },
    { low: 1, high: 0 },
  ])('%o causes a KeyError, alone and as a part of a composite key', (value) => {
    expect(() => stored(value)).toThrow(unusable);
    expect(() => composite('a', value)).toThrow(unusable);
  });

  it.each([null, undefined, '', ' ', '\t\r\n', '\u0085', '\u00a0', '\u200b\u2060', '\ufeff'])(
    '%j counts as missing, alone and as a part of a composite key, so that unrelated events do not share it',
    (blank) => {
      expect([stored(blank), composite('a', blank), composite(blank, 'a')]).toEqual([null, null, null]);
    },
  );
});

describe('D1: a composite key', () => {
  it('has its parts in the given order, and is hashed like any other key', () => {
    expect(String(composite('b', 0, 'é'))).toBe('b 0 é');
    expect(String(composite('a b%'))).toBe('a b%');
    expect(String(composite('sha256:', 'a'))).toBe(hashed('sha256: a'));
    expect(String(composite('x'.repeat(201), 'a'))).toBe(hashed(`${'x'.repeat(201)} a`));
  });

  it('is stored as the same bytes only for the same parts', async () => {
    const part = fc.string({ unit: fc.constantFrom('a', ' ', '%', '%20', '%25'), maxLength: 2 });
    const sample = await fc.sample(fc.tuple(part, part), { numRuns: 1_000 });
    const pairs = sample.filter((pair) => pair.every((each) => each.trim() !== ''));
    const keys = new Set(pairs.map((pair) => String(composite(...pair))));
    expect(keys.size).toBe(new Set(pairs.map((pair) => JSON.stringify(pair))).size);
  });

  it('can have a header in another letter case, and a blank header makes it missing', () => {
    const source = [{ header: 'tenant' }, 'record-key'];
    expect(String(read(source, { headers: { Tenant: 'a' }, key: 'b' }))).toBe('a b');
    expect(read(source, { headers: { tenant: ' ' }, key: 'b' })).toBe(null);
  });

  it.each([[[]], [{ header: 5 }], [{ jsonPointer: 5 }], [undefined]])('cannot be given as %j', (source) => {
    expect(() => createKeyReader(source as KeySource)).toThrow(DedupConfigError);
  });
});

describe('D1: a key header', () => {
  // Earlier releases read only the exact name, and accepted a blank value. `former` is what they stored, if that differs.
  it.each<[object, string | null, (string | null)[]]>([
    [{ 'Event-Id': 'a', 'event-id': 'b' }, 'a', []],
    [{ 'EVENT-ID': 'a', other: 'b' }, 'a', [null]],
    [{ ' event-id ': 'a' }, 'a', [null]],
    [{ 'event-id': 'a', 'EVENT-ID': 'a' }, 'a', [null]],
    [{ 'Event-Id': '', 'event-id': 'a' }, 'a', [null]],
    [{ 'Event-Id': ' ', 'event-id': 'a' }, 'a', [' ']],
    [{ 'Event-Id': ' '.repeat(201), 'event-id': 'a' }, 'a', [hashed(' '.repeat(201))]],
    [{ 'Event-Id': ' ', 'event-id': '\t' }, null, [' ']],
    [{ 'Event-Id': ' '.repeat(201) }, null, [hashed(' '.repeat(201))]],
    [{ 'Event-Id': '' }, null, []],
    [{ 'event-id': ' ' }, null, []],
    [{ 'Event-Id': [' ', 'a', null, '', undefined, 'a'] }, 'a', []],
  ])('in %j gives the key %j, and the former keys %j', (headers, key, former) => {
    const reported: unknown[] = [];
    const reader = createKeyReader({ header: 'Event-Id' });
    const found = reader({ headers } as ConsumedMessage, (each) => reported.push(each && String(each)));
    expect([found && String(found), reported]).toEqual([key, former]);
    expect(reader({ headers } as ConsumedMessage)).toEqual(found);
  });

  it.each([{ id: ['a', ' ', 'b'] }, { Id: 'a', ID: 'b' }])(
    'in %j causes a KeyError, since it is ambiguous',
    (headers) => {
      expect(() => read({ header: 'id' }, { headers })).toThrow(/occurs \d times with different values/);
    },
  );
});

describe('D1: a key at a JSON pointer', () => {
  const idIn = (value: unknown, decodedValue?: unknown) =>
    read({ jsonPointer: '/id' }, { value, decodedValue })?.toString() ?? null;

  it('is read from a JSON value even if the decoder has changed it, and otherwise from the decoded value', () => {
    expect(idIn('{"id":9007199254740993}', { id: 9007199254740992n })).toBe('9007199254740993');
    expect(idIn(Buffer.of(1), { id: 'a' })).toBe('a');
    expect([idIn(null, { id: 'a' }), idIn(undefined, { id: 'a' }), idIn(undefined)]).toEqual([null, null, null]);
  });

  it.each([
    ['{"id":-0}', '0'],
    ['{"id":12,"other":12.0}', '12'],
    ['{"other":1.2e1,"id":12}', '12'],
    ['{"id":-12,"other":12.0}', '-12'],
    ['{"other":9007199254740992,"id":9007199254740993}', '9007199254740993'],
    ['{"id":9007199254740992,"other":9007199254740993}', '9007199254740992'],
    ['{"id":100000000000000000000001}', '100000000000000000000001'],
    ['{"other":"a 1e16","id":10000000000000001}', '10000000000000001'],
    ['{"id":"1.0"}', '1.0'],
  ])('is %s as it is written: %s', (value, key) => {
    expect(idIn(value)).toBe(key);
  });

  it.each(['12.0', '-12.0', '120e-1', '12E0', '1.2e+1', '12.00000000000000000001', '1e400', '10000000000000000.5'])(
    'causes a KeyError if it is written as %s, even if another field has that number as an integer',
    (number) => {
      expect(() => idIn(`{"id":${number}}`)).toThrow(unusable);
      expect(() => idIn(`{"a":12,"b":10000000000000000,"id":${number}}`)).toThrow(unusable);
    },
  );
});

describe('D1: the key of an event that has only its log position', () => {
  const position = { topic: 'orders', partition: 1, offset: 2n ** 53n + 1n };

  it('has the partition, the offset, the topic and its ID', () => {
    expect(String(positionKey(position))).toBe('position:1:9007199254740993:orders');
    expect(String(positionKey(position, 'id'))).toBe('position:1:9007199254740993:orders:id');
    expect(String(positionKey({ topic: 't', partition: 0, offset: 0n }))).toBe('position:0:0:t');
  });

  it('is hashed if it is longer than 200 bytes', () => {
    const keyFor = (topic: string) => String(positionKey({ topic, partition: 0, offset: 0n }));
    const longest = 't'.repeat(200 - 'position:0:0:'.length);
    expect([keyFor(longest), keyFor(`${longest}t`)]).toEqual([
      `position:0:0:${longest}`,
      hashed(`position:0:0:${longest}t`),
    ]);
  });

  it.each(['topic', 'partition', 'offset'])('cannot be derived without the %s', (field) => {
    expect(() => positionKey({ ...position, [field]: null })).toThrow(expect.objectContaining({ code: 'MISSING_KEY' }));
  });
});
