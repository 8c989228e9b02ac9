/**
 * The digest of a value's normalized JSON is stored with its idempotency key. If a release computed another digest for the same value, it
 * would take a resend for a conflict. So this compares the digests with those of earlier releases, on generated documents.
 */
import { join } from 'node:path';
import { checkOutRelease } from '@sendonce/test-services/releases';
import * as fc from 'fast-check';
import { afterAll, describe, expect, test } from 'vitest';
import { memoryStore } from '../src/index.ts';
import { isEntry } from '../src/job/batch-plan.ts';
import { MessageReader, readSource } from '../src/job/message-reader.ts';
import { withJsonDigest } from '../src/key/fingerprint.ts';
import { normalizeJson } from '../src/key/json-text.ts';
import { resolveOptions } from '../src/options.ts';

// The documents are generated as text, since `JSON.stringify` writes no repeated names, needless escapes or numbers such as `1.0`.
const gap = fc.constantFrom('', '', '', '', ' ', '\n  ', '\t', '\r\n');
const letters = [...'aab !#{}[],:01é€😀\uffff\u2028', 'a_long_common_prefix', '__proto__'];
const escapes = ['"', '\\', '/', 'n', 'u0061', 'u0022', 'u005c', 'u0000', 'udc00', 'ud83d\\ude00'];
const string = fc
  .array(fc.constantFrom(...letters, ...escapes.map((each) => `\\${each}`)), { maxLength: 3 })
  .map((parts) => `"${parts.join('')}"`);
const literal = fc.constantFrom('0', '-0', '1.0', '1E+400', '12345678901234567890', 'true', 'null');
const inSequence = (...parts: (fc.Arbitrary<string> | string)[]): fc.Arbitrary<string> =>
  fc.tuple(...parts.map((part) => (typeof part === 'string' ? fc.constant(part) : part))).map((all) => all.join(''));
const listOf = (item: fc.Arbitrary<string>, maxLength: number): fc.Arbitrary<string> =>
  fc.array(item, { maxLength, size: 'max' }).map(String);
const objectOf = (value: fc.Arbitrary<string>, maxMembers: number): fc.Arbitrary<string> =>
  inSequence('{', gap, listOf(inSequence(gap, string, gap, ':', value), maxMembers), '}');

function documentOf(depth: number): fc.Arbitrary<string> {
  if (depth === 0) return inSequence(gap, fc.oneof(string, literal), gap);
  const [leaf, inner] = [documentOf(0), documentOf(depth - 1)];
  // Small and large objects are sorted in different ways.
  const kinds = [leaf, inSequence('[', gap, listOf(inner, 3), ']'), objectOf(inner, 4), objectOf(leaf, 30)];
  return inSequence(gap, fc.oneof(...kinds), gap);
}

const releases = { '0.7.0': '4261953c', '0.8.0': '6ba33bef' };

describe.each(Object.entries(releases))('compared with %s', async (_, commit) => {
  const { tree, remove } = checkOutRelease(commit);
  afterAll(remove);
  const load = (path: string) => import(join(tree, 'packages/consumer-dedup/src', path));
  const released = {
    ...(await load('key/fingerprint.ts')),
    ...(await load('key/json-text.ts')),
    ...(await load('job/message-reader.ts')),
    ...(await load('options.ts')),
  } as {
    withJsonDigest: typeof withJsonDigest;
    normalizeJson: typeof normalizeJson;
    MessageReader: typeof MessageReader;
    resolveOptions: typeof resolveOptions;
  };

  function expectSameResults(text: string): void {
    JSON.parse(text);
    for (const order of ['sorted', 'as-written'] as const)
      expect(normalizeJson(text, order)).toBe(released.normalizeJson(text, order));
    // The fast path takes only bytes without leading whitespace.
    const [message, fingerprint] = [{ value: Buffer.from(text.trimStart()) }, Buffer.alloc(32)];
    expect(withJsonDigest(null, message, fingerprint)).toBe(released.withJsonDigest(null, message, fingerprint));
  }

  test('generated JSON documents have the same normalized text and digest', async () => {
    await fc.assert(fc.property(documentOf(3), expectSameResults), { numRuns: 3_000 });
  });

  test.for(
    Object.entries({
      'is nested 20,000 levels deep': `${'{"b":1,"a":['.repeat(10_000)}${']}'.repeat(10_000)}`,
      'has 10,000 members': `{${Array.from({ length: 10_000 }, (_, at) => `"${10_000 - at}":1`)}}`,
      'has unpaired surrogates': '{"\ud800":"\udc00\\n","\ud7ff":"\ud800"}',
    }),
  )('a document that %s has the same normalized text and digest', ([, text]) => expectSameResults(text));

  test('a claim has the same fingerprint and note, also if it is read in advance, before its value is decoded', async () => {
    const options = { store: memoryStore(), namespace: 'n' };
    const reader = new MessageReader(resolveOptions(options));
    const releasedReader = new released.MessageReader(released.resolveOptions(options));
    const encodings = fc.constantFrom<(text: string) => Buffer | string | null>(
      (text) => text,
      (text) => Buffer.from(text),
      (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
      (text) => Buffer.from(`\0\0\0\0\x07${text}`),
      (text) => Buffer.from(`${text},`),
      () => null,
    );
    let readInAdvance = 0;
    const property = fc.property(documentOf(2), encodings, (text, encode) => {
      const next = { topic: 't', partition: 0, offset: 1, headers: { 'idempotency-key': 'k' }, value: encode(text) };
      const decoded = { ...next, decodedValue: { text } };
      const claimsOf = (each: MessageReader) => {
        const read = () => each.read(decoded, readSource(decoded, undefined), undefined, 0);
        const current = { ...decoded, offset: 0, value: '{}' };
        const reads = [read(), each.readAhead(current, { topic: 't', partition: 0, next }), read()];
        return reads.map((one) => (one !== null && isEntry(one) ? [one.fingerprint, one.note] : one));
      };
      const claims = claimsOf(reader);
      expect(claims).toEqual(claimsOf(releasedReader));
      if (String(claims[1]).includes('json:')) readInAdvance++;
    });
    await fc.assert(property, { numRuns: 1_000 });
    expect(readInAdvance).toBeGreaterThan(200);
  });
});
