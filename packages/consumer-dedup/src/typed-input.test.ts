import { flagFromText, numberFromText } from '@sendonce/foundation/option-reader';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type ConsumedMessage, createDeduplicator, type DedupStore, memoryStore, type Outcome } from './index.ts';
import { createFingerprintReader } from './key/fingerprint.ts';
import { normalizeJson } from './key/json-text.ts';
import { resolveOptions } from './options.ts';
import { postgresStore } from './postgres/index.ts';
import { redisStore } from './redis/index.ts';
import { messageOf } from './testing/messages.ts';

async function outcomesOf(options: object, ...messages: ConsumedMessage[]): Promise<Outcome[]> {
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger', ...options });
  const outcomes: Outcome[] = [];
  for (const [offset, message] of messages.entries()) {
    outcomes.push(await dedup.process({ topic: 't', partition: 0, offset, ...message }, () => undefined));
  }
  return outcomes;
}

const last = async (options: object, ...messages: ConsumedMessage[]) =>
  (await outcomesOf(options, ...messages)).at(-1)!;
const framed = (text: string): Buffer => Buffer.concat([Buffer.of(0, 0, 0, 1, 200), Buffer.from(text)]);

describe('the idempotency-key header', () => {
  it.each<[string, ConsumedMessage['headers']]>([
    ['the headers are an object', { 'Idempotency-Key': 'a' }],
    ['the headers are a map', new Map([[Buffer.from('IDEMPOTENCY-KEY'), 'a']])],
    ['the headers are name-value pairs', [['Idempotency-key', 'a']]],
    ['each header is its own object', [{ other: 'b' }, { 'Idempotency-Key': 'a' }]],
    ['the lower-case header is also present but blank', { 'idempotency-key': ' ', 'Idempotency-Key': 'a' }],
    ['two spellings are present (the lower-case one wins)', { 'Idempotency-Key': 'b', 'idempotency-key': 'a' }],
  ])('the deduplicator finds the header in any letter case, when %s', async (_, headers) => {
    expect((await last({}, { headers })).key).toEqual(Buffer.from('a'));
  });

  it('an event fails with UNUSABLE_KEY when its headers Idempotency-Key and IDEMPOTENCY-KEY have different values', async () => {
    const headers = { 'Idempotency-Key': 'a', 'IDEMPOTENCY-KEY': 'b' };
    expect(await last({}, { headers })).toMatchObject({ error: { code: 'UNUSABLE_KEY' } });
  });
});

it.each([' ', '\t\r\n', '\u00a0', '\ufeff', '\u200b', '\u3000'])(
  'the blank idempotency key %j counts as missing, whether it comes from a header, the record key, a JSON field or a function',
  async (key) => {
    const message = { key, value: JSON.stringify({ id: key }), headers: { 'idempotency-key': Buffer.from(key) } };
    for (const source of [undefined, 'record-key', { jsonPointer: '/id' }, () => key]) {
      expect(await last({ key: source }, message)).toMatchObject({ error: { code: 'MISSING_KEY' } });
      expect((await last({ key: source, onMissingKey: 'use-position' }, message, message)).status).toBe('processed');
    }
  },
);

describe('reading the idempotency key from a JSON value', () => {
  const byId = { key: { jsonPointer: '/id' } };
  const text = '{"id":1234567890123456789}';

  it.each([
    ['a byte order mark (in a Buffer)', Buffer.from(`\ufeff${text}`)],
    ['a byte order mark (in a string)', `\ufeff${text}`],
    ['UTF-16 encoding', Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['a schema-registry prefix', framed(text)],
  ])('a copy of an event is still recognised as a duplicate when its value has %s', async (_, value) => {
    const outcome = await last(byId, { value: text }, { value });
    expect(outcome).toMatchObject({ status: 'duplicate', key: Buffer.from('1234567890123456789') });
  });

  it('an event whose value has a schema-registry prefix but is not JSON fails with an error that mentions the schema registry', async () => {
    const { error } = (await last(byId, { value: framed('\x02a') })) as { error: Error };
    expect(error.message).toMatch(/schema registry/);
  });
});

describe('comparing two values with the same idempotency key', () => {
  const second = async (first: string, value: string, options = {}) =>
    last(options, messageOf('k', { value: first }), messageOf('k', { value }));

  it.each([
    ['{"a":1,"b":[{"y":2,"x":3}]}', '{ "b": [ {"x":3,\r\n"y":2} ], "a": 1 }\n', 'duplicate'],
    ['{"b":"é/","a":1}', '{"a":1,"b":"\\u00e9\\/"}', 'duplicate'],
    ['{"a": 1}', '{"a":1}', 'duplicate'],
    ['{"a":9007199254740992}', '{"a": 9007199254740993}', 'conflict'],
    ['[1, 2]', '[2, 1]', 'conflict'],
    ['{"a":"x y"}', '{"a":"xy"}', 'conflict'],
    ['{"a":1,"a":2}', '{"a":2,"a":1}', 'conflict'],
    ['{a b}', '{ab}', 'conflict'],
  ])('when the first value is %j and the second is %j, the deduplicator reports a %s', async (first, value, status) => {
    expect((await second(first, value)).status).toBe(status);
  });

  it('the store keeps the hash of a JSON value’s raw bytes as its fingerprint, as in the keys that earlier releases stored', async () => {
    const store = memoryStore();
    const message = messageOf('k', { value: '{ "b": 1, "a": 2 }' });
    await last({ store }, message);
    const request = { key: Buffer.from('payments//k'), fingerprint: null, source: message, note: null };
    const [response] = await store.claim('ledger', [request], { leaseMs: 1000, retentionMs: 1000 });
    expect(response).toMatchObject({ record: { fingerprint: createFingerprintReader(() => message.value)(message) } });
  });

  it.each([undefined, 'trace', 'n'.repeat(256)])(
    'a duplicate’s outcome contains the unchanged `note`, if any, that the onMessage hook returned for the first copy',
    async (note) => {
      const outcome = await second('{ }', '{ }', { hooks: { onMessage: () => ({ note }) } });
      expect(outcome).toMatchObject({ status: 'duplicate', first: { note: note ?? null } });
    },
  );

  it('normalizeJson() returns the same text for JSON that differs only in property order or whitespace, and that text parses to the original value', async () => {
    const reversed = (_: string, value: unknown): unknown =>
      typeof value === 'object' && value !== null && !Array.isArray(value)
        ? Object.fromEntries(Object.entries(value).reverse())
        : value;
    const property = fc.property(fc.jsonValue({ stringUnit: 'binary' }), (value) => {
      const text = JSON.stringify(value);
      expect(normalizeJson(JSON.stringify(value, reversed, 2))).toBe(normalizeJson(text));
      expect(normalizeJson(JSON.stringify(value, null, '\t'), 'as-written')).toBe(text);
      expect(JSON.parse(normalizeJson(text))).toEqual(JSON.parse(text));
    });
    await fc.assert(property, { seed: 1 });
  });
});

describe('options from an environment file', () => {
  const resolved = (options: object) => resolveOptions({ store: memoryStore(), namespace: 'ledger', ...options });

  it('string values are converted to the option’s type, and a blank value selects the default', () => {
    const numbers = { retentionMs: '604800000\r', leaseMs: ' 5000', waitMs: '', storeTimeoutMs: '10_000' };
    const others = { keepResult: 'TRUE', commitOffsets: 'false', onMissingKey: 'USE_POSITION', scope: 'Namespace\r' };
    expect(resolved({ ...numbers, ...others, legacyKeys: '0' })).toMatchObject({
      ...{ retentionMs: 604_800_000, leaseMs: 5000, waitMs: 30_000, storeTimeoutMs: 10_000, legacyKeys: false },
      ...{ keepResult: true, commitOffsets: false, onMissingKey: 'use-position', scope: { scope: 'namespace' } },
    });
    const pool = { connect: () => undefined };
    const postgres = { pool, maxAttempts: '3', isolationLevel: 'REPEATABLE_READ', table: 'ledger\r' };
    expect(postgresStore(postgres as never).name).toBe('postgres');
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger' });
    expect(dedup.eachBatch(() => undefined, { maxMessages: '100' } as never)).toBeTypeOf('function');
    expect(memoryStore({ maxKeys: '10' } as never).name).toBe('memory');
  });

  it('quotes around a value are stripped', () => {
    const options = { retentionMs: '"60000"', keepResult: "'true'", onMissingKey: '"use-position"\r', waitMs: '""' };
    const expected = { retentionMs: 60_000, keepResult: true, onMissingKey: 'use-position', waitMs: 30_000 };
    expect(resolved(options)).toMatchObject(expected);
    const sources = { store: memoryStore(), namespace: 'ledger', key: '"Record-Key"', fingerprint: '"VALUE"' };
    expect(createDeduplicator(sources as never).eachBatch(() => {}, { isolate: '"message"' } as never)).toBeTypeOf(
      'function',
    );
  });

  it('the deduplicator accepts the same spellings of numbers and booleans as the other sendonce packages', () => {
    const orRefused = (option: 'waitMs' | 'keepResult', text: string): unknown => {
      try {
        return resolved({ [option]: text })[option];
      } catch {
        return 'refused';
      }
    };
    const values = [
      '1',
      '0',
      'TRUE',
      'no',
      '+5',
      '-5',
      '1e4',
      '1.5e3',
      '2.0',
      '2.5',
      '2.000',
      '1_000',
      '1_0',
      '5 # s',
      '"5',
    ];
    for (const text of values.flatMap((value) => [value, ` ${value}\r`, `"${value}"`, `' ${value} '\n`])) {
      const [number, flag] = [numberFromText(text), flagFromText(text)];
      expect(orRefused('waitMs', text), text).toBe(Number.isInteger(number) && Number(number) > 0 ? number : 'refused');
      expect(orRefused('keepResult', text), text).toBe(typeof flag === 'boolean' ? flag : 'refused');
    }
  });

  it.each(['7d', '1,000', '30.000', '0x1000'])(
    'the ambiguous number %j is rejected with an error that quotes it',
    (retentionMs) => {
      expect(() => resolved({ retentionMs })).toThrow(`retentionMs: is "${retentionMs}"`);
    },
  );

  it.each(['false', 'False\r', '0', ''])(
    'when allowEviction is the string %j, the store reads it as false and refuses a Redis that evicts keys',
    async (allowEviction) => {
      const client = { callBuffer: () => undefined, call: async () => 'maxmemory_policy:allkeys-lru\r\n' };
      await expect(redisStore({ client, allowEviction } as never).open()).rejects.toThrow(/allkeys-lru/);
    },
  );
});

it('a custom transactional store whose open() resolves to nothing is refused, since its keys may be in format 1', async () => {
  const store = {
    kind: 'transaction',
    name: 'own',
    open: async () => {},
    transaction() {},
    offsets() {},
    maintain() {},
  };
  await expect(
    createDeduplicator({ store: store as unknown as DedupStore, namespace: 'ledger' }).ready(),
  ).rejects.toMatchObject({
    code: 'CONFIG',
    message: expect.stringContaining('legacyKeys: true'),
  });
});
