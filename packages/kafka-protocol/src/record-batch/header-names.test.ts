import { expect, test } from 'vitest';
import { headerNameAt } from './header-names.ts';

const decoded = (name: Buffer) =>
  headerNameAt(Buffer.concat([Buffer.from('ab'), name, Buffer.from('c')]), 2, name.length);

test('every short header name is decoded as UTF-8, whichever names came before it', () => {
  // The bytes form ASCII, "é" in UTF-8 and in Latin-1, U+FFFD, and invalid sequences.
  const alphabet = [0x00, 0x41, 0x61, 0xc3, 0xa9, 0xe9, 0xef, 0xbf, 0xbd, 0xfd];
  let names: number[][] = [[]];
  for (let round = 0; round < 4; round++)
    names = [[], ...names.flatMap((name) => alphabet.map((byte) => [byte, ...name]))];
  const twice = [...names, ...names.toReversed()].flatMap((name) => [Buffer.from(name), Buffer.from(name)]);
  expect(twice.map(decoded)).toEqual(twice.map(String));
});

test.each([15, 64, 65, 1_000])('header names of %i bytes that differ in one byte are told apart', (length) => {
  const plain = 'x'.repeat(length);
  const names = [...plain].flatMap((_, at) => [plain, `${plain.slice(0, at)}y${plain.slice(at + 1)}`]);
  expect(names.map((name) => decoded(Buffer.from(name)))).toEqual(names);
});
