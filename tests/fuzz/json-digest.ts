/** Compares the fast path of the stored JSON digest with the general path, which defines the digest, on valid and damaged documents. */
import { normalizedBytes } from '../../packages/consumer-dedup/src/key/json-bytes.ts';
import { jsonDocument, normalizeJson } from '../../packages/consumer-dedup/src/key/json-text.ts';
import { mutated } from './byte-mutations.ts';
import type { FuzzTarget } from './fuzz-target.ts';
import type { RandomInput } from './random-input.ts';

const escapes = [...'"\\/bfnrt', 'u0061', 'u0022', 'u005C', 'u0000', 'u001F', 'ud83d', 'ude00', 'uE000'];
/** The characters include the bounds of UTF-8's lengths, and bytes that differ from a quote or backslash only in their top bit. */
const stringParts = [
  ...'aab !#{}[],:01\x7f\x80\xa2\u0710\u07ff\u0800\u2028\ud7ff\ue000\ufeff\uffff\u{10000}\u{10ffff}',
  'a_long_common_prefix'.repeat(4),
  ...escapes.map((each) => `\\${each}`),
];
const literals = ['0', '-0', '1.0', '1E+400', '-2.5e-3', '9e9', '12345678901234567890', 'true', 'false', 'null'];
const strayBytes = [...Buffer.from('"\\/{}[],:09-+.eEu \0\n\x0b\x1f\x80\xed\xff', 'latin1')];

function some<Item>(random: RandomInput, most: number, make: () => Item): Item[] {
  return Array.from({ length: random.below(most + 1) }, make);
}

function gap(random: RandomInput): string {
  return random.chance(0.8) ? '' : random.pick([' ', '\n  ', '\t', '\r\n']);
}

function string(random: RandomInput): string {
  return `"${some(random, 3, () => random.pick(stringParts)).join('')}"`;
}

function value(random: RandomInput, depth: number): string {
  if (depth > 0 && random.chance(0.5)) return container(random, depth);
  return random.chance(0.5) ? string(random) : random.pick(literals);
}

function container(random: RandomInput, depth: number): string {
  const spaced = (text: string): string => gap(random) + text + gap(random);
  const item = (): string => spaced(value(random, depth - 1));
  if (random.chance(0.3)) return `[${gap(random)}${some(random, 4, item)}]`;
  const members = some(random, random.chance(0.02) ? 140 : 5, () => `${spaced(string(random))}:${item()}`);
  return `{${gap(random)}${members}}`;
}

/** Returns a valid document. Some are close to the fast path's limits of depth and size, on either side. */
function document(random: RandomInput): string {
  const text = container(random, 1 + random.below(3)) + gap(random);
  if (random.chance(0.95)) return text;
  const levels = 12 + random.below(6);
  if (random.chance(0.97)) return '{"b":1,"a":'.repeat(levels) + text + '}'.repeat(levels);
  const room = 1_048_560 + random.below(8) - Buffer.byteLength(text);
  return `{"b":"${'x'.repeat(Math.max(0, room))}","a":${text}}`;
}

export const jsonDigestTarget: FuzzTarget = {
  name: 'json-digest',
  generate: (random) => {
    const bytes = Buffer.from(document(random));
    if (random.chance(0.4)) return bytes;
    if (random.chance(0.3)) return mutated(bytes, random);
    const at = random.below(bytes.length + 1);
    const stray = Buffer.from(some(random, 2, () => random.pick(strayBytes)));
    return Buffer.concat([bytes.subarray(0, at), stray, bytes.subarray(at + random.below(2))]);
  },
  decode: (input) => {
    const text = jsonDocument(input);
    const normalized = normalizedBytes(input);
    if (normalized === null) return text === null ? 'not JSON' : 'general path';
    if (text === null) throw new Error('The fast path accepted a value that is not JSON');
    if (!Buffer.from(normalizeJson(text)).equals(normalized)) throw new Error(`The fast path gave ${normalized}`);
    return 'fast path';
  },
};
