import { describe, expect, test } from 'vitest';
import { ConfigError } from '../errors/errors.ts';
import {
  duration,
  flag,
  limit,
  listOf,
  oneOf,
  optional,
  readOptions,
  text,
  tlsFromText,
  wholeNumber,
  withDefault,
} from './option-reader.ts';

const read = (given: unknown) =>
  readOptions<{ name: string; size: number; waitMs: number | undefined }>('connect', given, {
    name: withDefault('x', text),
    size: wholeNumber(1, { min: 1, max: 9 }),
    waitMs: optional(duration()),
  });

describe('C15: options', () => {
  test('what is absent, or undefined, takes its default', () => {
    expect(read({ size: undefined })).toEqual({ name: 'x', size: 1, waitMs: undefined });
  });

  test('an instance of a class will do, as configuration services make them', () => {
    class Settings {
      size = 2;
    }
    expect(read(new Settings()).size).toBe(2);
  });

  test.each<[given: unknown, message: string, fields: string[]]>([
    [{ size: 10 }, 'size must be a whole number from 1 to 9, not 10.', ['size']],
    [{ name: '' }, 'name must be a string that is not empty, not "".', ['name']],
    [{ wait: 5 }, 'connect has no option "wait". It has: name, size, waitMs.', ['wait']],
    [new Map([['size', 2]]), 'The options of connect must be a plain object, not an object (Map).', ['options']],
  ])('%o is refused by name, and the message says what to write', (given, message, fields) => {
    expect(() => read(given)).toThrow(expect.objectContaining({ name: 'ConfigError', message, fields }));
  });

  test('a string passed as the options is not shown: it may be an address with a password', () => {
    const address = () => read('kafka://user:hunter2@host');
    expect(address).toThrow(ConfigError);
    expect(address).not.toThrow('hunter2');
  });
});

describe('values from environment files', () => {
  test.each([
    ['5', 5],
    [' 5\r', 5],
    ['"5"', 5],
    ['0.125', 0.125],
    ['60_000', 60_000],
    ['1e3', 1_000],
  ])('%j is the number %d', (waitMs, expected) => {
    expect(read({ waitMs }).waitMs).toBe(expected);
  });

  test('bounds apply to strings too', () => {
    expect(() => read({ size: '10' })).toThrow('from 1 to 9, not "10".');
    expect(() => read({ size: '1.5' })).toThrow('a whole number');
    expect(() => read({ waitMs: 'Infinity' })).toThrow('milliseconds');
    expect(limit(1)('Infinity', 'times')).toBe(Number.POSITIVE_INFINITY);
  });

  test.each([
    ['30.000', 'separator is ambiguous'],
    ['30,000', 'separator is ambiguous'],
    ['1,5', 'separator is ambiguous'],
    ['30s', 'without a unit'],
    ['5 # ms', 'comment'],
    ['', 'It is empty'],
    ['0x10', 'not "0x10"'],
  ])('%j is refused with the cause', (waitMs, cause) => {
    expect(() => read({ waitMs })).toThrow(cause);
  });

  test('flags', () => {
    expect(['true', 'TRUE\r', '1', 'false', ' False', '0'].map((given) => flag(given, 'on'))).toEqual([
      true,
      true,
      true,
      false,
      false,
      false,
    ]);
    for (const given of ['', 'maybe', 1]) expect(() => flag(given, 'on')).toThrow('on must be true or false');
  });

  test('choices match in any letter case', () => {
    expect(oneOf(['CreateTime', 'LogAppendTime'], 'CreateTime')('logappendtime\r', 'type')).toBe('LogAppendTime');
  });

  test.each([['a, b,'], [['a', ' b']], [['a,b']], ['["a","b"]']])('%j is a list', (given) => {
    expect(listOf('names', text)(given, 'topics')).toEqual(['a', 'b']);
  });

  const pem = '-----BEGIN CERTIFICATE-----\nAAAA\nn+/=\n-----END CERTIFICATE-----\n';
  const linesOf = (given: unknown) => String(given).split('\n').filter(Boolean);

  test.each(['\\n', '\\r\\n', '\\\\n', ' '])('PEM with %j for each line break is restored', (lineBreak) => {
    const chain = (pem + pem).replaceAll('\n', lineBreak);
    const { ca, cert, key } = tlsFromText({ ca: [Buffer.from(chain)], cert: `"${chain}"`, key: [{ pem: chain }] });
    for (const restored of [ca[0], cert, key[0]?.pem]) expect(linesOf(restored)).toEqual(linesOf(pem + pem));
  });

  test('TLS options that need no conversion remain the same object', () => {
    const options = { ca: [pem, Buffer.from(pem)], key: [{ pem }], passphrase: 'a\\nb', rejectUnauthorized: true };
    expect(tlsFromText(options)).toBe(options);
    expect(tlsFromText({ rejectUnauthorized: 'false' })).toEqual({ rejectUnauthorized: false });
  });
});
