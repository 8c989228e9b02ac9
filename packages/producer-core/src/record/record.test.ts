import { deepStrictEqual } from 'node:assert';
import { ConfigError } from '@sendonce/foundation';
import { describe, expect, test } from 'vitest';
import { checkRecord, type ProducerRecord, RecordMetadata } from './record.ts';

function refusal(record: unknown): ConfigError {
  try {
    checkRecord(record as ProducerRecord);
  } catch (error) {
    if (error instanceof ConfigError) return error;
    throw error;
  }
  throw new Error('the record was taken');
}

describe('record validation', () => {
  test.each([
    { topic: 't', value: 'text' },
    { topic: 't', value: null },
    { topic: 't', value: '' },
    { topic: 't', value: Buffer.from('x'), key: new Uint8Array(2), partition: 0, timestamp: 0 },
    { topic: 't', value: 'v', key: null, headers: { a: 'b', c: null, d: ['e', Buffer.alloc(0), null] } },
    {
      topic: 't',
      value: 'v',
      headers: [
        ['a', 'b'],
        ['a', null],
        ['', ''],
      ],
    },
    { topic: 't', value: 'v', key: undefined, headers: undefined, partition: undefined, timestamp: undefined },
  ] as ProducerRecord[])('accepts %j as a valid record', (record) => {
    expect(() => checkRecord(record)).not.toThrow();
  });
});

describe('record validation throws a ConfigError that names the invalid field', () => {
  test.each([
    [undefined, 'record'],
    [null, 'record'],
    ['text', 'record'],
    [{ value: 'v' }, 'topic'],
    [{ topic: '', value: 'v' }, 'topic'],
    [{ topic: 7, value: 'v' }, 'topic'],
    [{ topic: 't' }, 'value'],
    [{ topic: 't', value: 12 }, 'value'],
    [{ topic: 't', value: { a: 1 } }, 'value'],
    [{ topic: 't', value: ['v'] }, 'value'],
    [{ topic: 't', value: 'v', key: 5 }, 'key'],
    [{ topic: 't', value: 'v', headers: 'h' }, 'headers'],
    [{ topic: 't', value: 'v', headers: null }, 'headers'],
    [{ topic: 't', value: 'v', headers: [['a']] }, 'headers'],
    [{ topic: 't', value: 'v', headers: [[1, 'a']] }, 'headers'],
    [{ topic: 't', value: 'v', headers: [['a', 1]] }, 'headers[0] ("a")'],
    [{ topic: 't', value: 'v', headers: { a: 1 } }, 'headers["a"]'],
    [{ topic: 't', value: 'v', headers: { a: ['b', undefined] } }, 'headers["a"][]'],
    [{ topic: 't', value: 'v', partition: -1 }, 'partition'],
    [{ topic: 't', value: 'v', partition: 1.5 }, 'partition'],
    [{ topic: 't', value: 'v', partition: '1' }, 'partition'],
    [{ topic: 't', value: 'v', timestamp: Number.NaN }, 'timestamp'],
    [{ topic: 't', value: 'v', timestamp: -1 }, 'timestamp'],
    [{ topic: 't', value: 'v', timestamp: new Date() }, 'timestamp'],
  ])("when %j is passed as a record, validation throws an error that names '%s' as invalid", (record, field) => {
    const error = refusal(record);
    expect(error.fields).toEqual([field]);
    expect(error.message).not.toContain('[object Object]');
  });

  class Headed {
    get a(): string {
      return 'b';
    }
  }
  test.each([
    ['a Map', new Map([['a', 'b']])],
    ['a Set of pairs', new Set([['a', 'b']])],
    ['a Date', new Date(0)],
    ['fetch’s Headers', new Headers({ a: 'b' })],
    ['a URLSearchParams', new URLSearchParams('a=b')],
    ['a class instance with getters', new Headed()],
    ['a Promise', Promise.resolve({ a: 'b' })],
    ['a Buffer', Buffer.from('a')],
    ['a function', () => ({ a: 'b' })],
  ])('headers given as %s are rejected instead of being dropped silently', (_what, headers) => {
    expect(refusal({ topic: 't', value: 'v', headers }).fields).toEqual(['headers']);
  });

  test('the error for headers given as a Map suggests spreading them into pairs', () => {
    expect(refusal({ topic: 't', value: 'v', headers: new Map() }).message).toBe(
      "The record's headers must be a plain object or an array of [name, value] pairs, not an object (Map). If it is an iterable of such pairs, write `headers: [...it]`.",
    );
    const bare = Object.assign(Object.create(null), { a: 'b' });
    expect(() => checkRecord({ topic: 't', value: 'v', headers: bare })).not.toThrow();
  });

  test('the error for a non-numeric partition or timestamp names the type that was passed, such as string', () => {
    expect(refusal({ topic: 't', value: 'v', partition: '1' }).message).toContain('not a string');
    expect(refusal({ topic: 't', value: 'v', timestamp: 1n }).message).toContain('not a bigint');
    expect(refusal({ topic: 't', value: 'v', partition: 1.5 }).message).toContain('not 1.5');
  });

  test('the error for a missing value explains how to send a tombstone', () => {
    expect(refusal({ topic: 't' }).message).toContain('value: null');
  });

  test('the error for a plain object as the value suggests JSON.stringify', () => {
    expect(refusal({ topic: 't', value: { amount: 1 } }).message).toMatch(/not an object .*JSON\.stringify/);
    expect(refusal({ topic: 't', value: new Map() }).message).not.toContain('JSON');
    expect(refusal({ topic: 't', value: 'v', key: { account: 7 } }).message).not.toContain('JSON');
  });

  test('the error for a KafkaJS-style messages array suggests sendBatch', () => {
    const error = refusal({ topic: 't', messages: [{ value: 'v' }] });
    expect(error.fields).toEqual(['messages']);
    expect(error.message).toContain('sendBatch');
  });
});

describe('RecordMetadata', () => {
  const position = { topic: 't', partition: 3, offset: 100n, timestamp: 7 };
  const metadata = new RecordMetadata('t', 3, 100n, 7);

  test('can be compared, spread and cloned like a plain object', () => {
    expect(metadata).toEqual(position);
    expect({ ...metadata }).toStrictEqual(position);
    deepStrictEqual({ ...metadata }, position);
    expect(structuredClone(metadata)).toStrictEqual(position);
    expect(metadata).toStrictEqual(new RecordMetadata('t', 3, 100n, 7));
    expect(metadata).not.toEqual(new RecordMetadata('t', 3, 101n, 7));
    expect(() => deepStrictEqual(metadata, new RecordMetadata('t', 3, 101n, 7))).toThrow();
  });

  test('serialises to JSON with its offset as a string', () => {
    expect(JSON.stringify(metadata)).toBe('{"topic":"t","partition":3,"offset":"100","timestamp":7}');
  });
});
