import { expect, test } from 'vitest';
import { ArrayParameter } from '../model/array-parameter.ts';
import type { Value } from '../model/statement.ts';
import { requestBytes } from './request-bytes.ts';

/** Splits a request into its messages, each as its type followed by its body. */
function messagesIn(bytes: Buffer): Buffer[] {
  const messages: Buffer[] = [];
  for (let at = 0, end = 0; at < bytes.length; at = end) {
    end = at + 1 + bytes.readInt32BE(at + 1);
    messages.push(Buffer.concat([bytes.subarray(at, at + 1), bytes.subarray(at + 5, end)]));
  }
  return messages;
}

/** Returns the parameters of an unnamed statement, as the server reads them. */
function sent(values: readonly Value[]): { format: number; hex: string | null }[] {
  const bind = messagesIn(requestBytes([{ sql: 'SELECT', values }], [undefined], true))[1]!;
  let at = 7 + 2 * bind.readInt16BE(3);
  const read = values.map((_, index) => {
    const [start, length] = [at + 4, bind.readInt32BE(at)];
    at = start + Math.max(0, length);
    return { format: bind.readInt16BE(5 + 2 * index), hex: length < 0 ? null : bind.toString('hex', start, at) };
  });
  expect(bind.toString('hex', at)).toBe('0000');
  return read;
}

test('a statement is parsed and described until the server is known to have it', () => {
  const textOf = (sql: string, prepared?: { name: string; columns: [] | null }): string[] =>
    messagesIn(requestBytes([{ sql }], [prepared], false)).map(String);
  const [execute, noValues] = ['E\0\0\0\0\0', '\0\0\0\0\0\0'];
  expect(textOf('SELECT é')).toEqual(['P\0SELECT é\0\0\0', `B\0\0${noValues}`, 'DP\0', execute]);
  expect(textOf('COMMIT', { name: 'n', columns: null })).toEqual([
    'CSn\0',
    'Pn\0COMMIT\0\0\0',
    `B\0n\0${noValues}`,
    execute,
  ]);
  expect(textOf('SELECT 1', { name: 'n', columns: [] })).toEqual([`B\0n\0${noValues}`, execute]);
  expect(messagesIn(requestBytes([], [], true)).map(String)).toEqual(['S']);
});

test('text of any length arrives as UTF-8, an array in binary format, and null as NULL', () => {
  const texts = ['a', 'a\x7f', 'a\x80', '€', 'a😀', '\ud800'].flatMap((part) =>
    [0, 1, 20_000].map((count) => part.repeat(count)),
  );
  const array = new ArrayParameter('text', texts);
  expect(sent([null, -7, ...texts, array, new ArrayParameter('int4', [0.5])])).toEqual([
    { format: 0, hex: null },
    ...['-7', ...texts].map((text) => ({ format: 0, hex: Buffer.from(text).toString('hex') })),
    { format: 1, hex: Buffer.from(array.binary()).toString('hex') },
    { format: 0, hex: Buffer.from('{"0.5"}').toString('hex') },
  ]);
});
