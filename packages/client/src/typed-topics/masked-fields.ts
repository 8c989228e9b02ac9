/**
 * Finds the texts that a schema masks, such as a card number of which it keeps the last four digits.
 *
 * An event carries the schema's input, which for such a field is the secret itself. A schema does not say what a transform is for, so it is
 * judged in three steps:
 *
 * 1. A text is *doubtful* if it has one of the signs in `mask-signs.ts`, and three of its letters or digits in a row are missing from the
 *    output. This costs no probe.
 * 2. One of the missing characters is changed. If the output stays the same, no handler needs that character, and the text is masked.
 * 3. It is also masked if the output has a digest of it, or if it is a card or account number whose check digit makes the schema reject the change.
 */
import { type FieldPath, type Probing, walkParts } from '@sendonce/foundation';
import { isPlainObject } from '@sendonce/foundation/option-reader';
import { isOwn } from '../model/own-fields.ts';
import type { Fields } from './event-fields.ts';
import { byName, withValues } from './field-paths.ts';
import type { FieldProbe } from './field-probe.ts';
import { isNamedAsSecret, looksLikeDigest, looksMasked, looksSalted, mayBeMask } from './mask-signs.ts';
import { findValue, type Output, outputFor } from './parts.ts';

export interface DoubtfulText {
  readonly path: FieldPath;
  readonly text: string;
  /** The text with another letter or digit in the place of one that the output lacks. */
  readonly altered: string;
  /** What the output has in its place. */
  readonly shown: unknown;
  /** Whether the only sign is a digest in the output, which may be another field's. */
  readonly mayOnlyBeHashed: boolean;
}

/** The fewest missing characters that count as a secret. A card's security code has three digits. */
const runLength = 3;
/** The length of a SHA-1 digest in base64. Shorter texts, such as times, may also change throughout with one digit of their input. */
const digestLengthMin = 27;
/** A card number or an IBAN, without separators. */
const checkedNumber = /^(\d{14,19}|[a-z]{2}\d\d[a-z\d]{11,30})$/;
const character = /[\p{L}\p{N}]/gu;

const charactersOf = (text: string): string[] => Array.from(text.match(character) ?? [], (each) => each.toLowerCase());

/** Returns the texts of `input` that the schema may have masked. This takes no validation. */
export function doubtfulTexts(input: Fields, output: object): DoubtfulText[] {
  const doubtful: DoubtfulText[] = [];
  const path: (string | number)[] = [];
  const textsOf = memoised((part) => new Set(textsIn(part)));
  const masksIn = memoised((scope) => textsIn(scope).filter((text) => mayBeMask(text) && !textsOf(input).has(text)));
  const runsOf = memoised((scope) => new Set(textsIn(scope).flatMap(runsIn)));
  // `scope` is the innermost part of the output that can hold the value.
  const visit = (given: unknown, shown: unknown, outer: unknown): void => {
    const scope = shown ?? outer;
    if (typeof given === 'string') {
      if (!['string', 'object', 'undefined'].includes(typeof shown) || shown instanceof Date) return;
      const masks = masksIn(scope);
      const hasSign = isNamedAsSecret(path) || looksSalted(shown) || masks.some((text) => looksMasked(given, text));
      if (!hasSign && !masks.some(looksLikeDigest)) return;
      if (textsOf(output).has(given)) return;
      const missing = runsIn(given).findIndex((run) => !runsOf(scope).has(run));
      if (missing < 0) return;
      const altered = alteredAt(given, missing + runLength - 1);
      doubtful.push({ path: [...path], text: given, altered, shown, mayOnlyBeHashed: !hasSign });
    } else if (Array.isArray(given)) {
      if (Object(shown).length !== given.length) return;
      for (let index = 0; index < given.length; index++) visitAt(index, given[index], Object(shown)[index], scope);
    } else if (isPlainObject(given)) {
      const holder: Fields = Object(shown);
      for (const name in given) if (isOwn(given, name)) visitAt(name, given[name], holder[name], scope);
    }
  };
  const visitAt = (name: string | number, given: unknown, shown: unknown, outer: unknown): void => {
    if (given === shown) return;
    path.push(name);
    visit(given, shown, outer);
    path.pop();
  };
  if (input !== output) visit(input, output, output);
  return doubtful;
}

function memoised<Result>(compute: (scope: unknown) => Result): (scope: unknown) => Result {
  const known = new Map<unknown, Result>();
  return (scope) => known.get(scope) ?? known.set(scope, compute(scope)).get(scope)!;
}

function textsIn(output: unknown): string[] {
  const texts: string[] = [];
  walkParts(output, (part) => ['string', 'number', 'bigint'].includes(typeof part) && texts.push(String(part)));
  return texts;
}

function runsIn(text: string): string[] {
  const all = charactersOf(text);
  return all.slice(runLength - 1).map((_, index) => all.slice(index, index + runLength).join(''));
}

/** Replaces the letter or digit with this index by another of its kind, so that a format such as a UUID stays valid. */
function alteredAt(text: string, index: number): string {
  let at = 0;
  return text.replace(character, (given) => {
    if (at++ !== index) return given;
    const [one, other] = /\d/.test(given) ? '12' : given === given.toLowerCase() ? 'ab' : 'AB';
    return given === one ? other! : one!;
  });
}

/** Returns those of the doubtful texts that the schema masks. The same field of all items of a list is judged at once. */
export function* maskedAmong(whole: FieldProbe, doubtful: readonly DoubtfulText[]): Probing<DoubtfulText[]> {
  if (doubtful.length === 0 || whole.mayHideFields()) return [];
  const textAt = new Map(doubtful.map((each) => [each.path, each]));
  let masked: DoubtfulText[] = [];
  for (const paths of byName([...textAt.keys()])) {
    const texts = paths.map((path) => textAt.get(path)!);
    const [probe, local] = yield* whole.around(paths);
    const altered = texts.map((each) => each.altered);
    const output = yield* outputFor(withValues(probe.fields, local, altered));
    const signed = texts.filter(({ mayOnlyBeHashed }) => !mayOnlyBeHashed);
    const isMasked =
      output === null
        ? signed.some(({ text }) => checkedNumber.test(charactersOf(text).join('')))
        : (signed.length > 0 && (yield* probe.isUnchanged(output))) || (yield* hasDigest(probe, output));
    if (isMasked) masked = masked.concat(texts);
  }
  return masked;
}

/** Whether one altered character has changed most of a long text in the output, which is not random. */
function* hasDigest(probe: FieldProbe, altered: Output): Probing<boolean> {
  const [before, after] = [longTextsIn(probe.output), longTextsIn(altered)];
  const isScrambled = (text: string, index: number): boolean =>
    after[index]?.length === text.length &&
    [...text].filter((each, at) => each !== after[index]![at]).length > text.length / 2;
  if (!before.some(isScrambled)) return false;
  const again = longTextsIn((yield* outputFor(probe.fields)) ?? altered);
  return before.some((text, index) => text === again[index] && isScrambled(text, index));
}

function longTextsIn({ root }: Output): string[] {
  const texts: string[] = [];
  findValue(root, (value) => {
    if (typeof value === 'string' && value.length >= digestLengthMin) texts.push(value);
    return false;
  });
  return texts;
}
