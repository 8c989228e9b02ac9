import { expect, test } from 'vitest';
import { decodeText } from './text.ts';

const utf16 = (): Buffer => Buffer.from('\uFEFFé€', 'utf16le');

test('a byte order mark chooses the encoding, and is dropped', () => {
  for (const bytes of [Buffer.from('é€'), Buffer.from('\uFEFFé€'), utf16(), utf16().swap16()])
    expect([decodeText(bytes), decodeText(bytes, 'fatal')]).toEqual(['é€', 'é€']);
});

test('no other encoding is guessed', () => {
  expect(decodeText(Buffer.from('a', 'utf16le'))).toBe('a\0');
  expect(decodeText(Buffer.from('aé', 'latin1'))).toBe('a\uFFFD');
  expect(() => decodeText(Buffer.from('aé', 'latin1'), 'fatal')).toThrow(TypeError);
  expect(decodeText(Buffer.from('a'), 'fatal')).toBe('a');
});
