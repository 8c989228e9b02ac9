/**
 * Finds the texts that a schema masks, such as a card number of which it keeps the last four digits.
 *
 * An event carries the schema's input, which for such a field is the secret itself. A schema does not say what a transform is for, so it is
 * judged by what it loses:
 *
 * 1. A text is *doubtful* if three of its letters or digits in a row are missing from the output. Trimming, a change of case and most other
 *    conversions lose none, and so cost no probe.
 * 2. One of the missing characters is changed. If the output stays the same, no handler needs that character, and the text is masked.
 * 3. It is also masked if the output has a digest of it, or if it is a card or account number whose check digit makes the schema reject the change.
 *
 * @limit Typed topics: `event()` takes these transforms for conversions, and sends their input: of a number or a time, of text to a number
 * or a boolean, of one word to another or to a new field, and of the items of a list that the schema filters or moves. It may also miss a
 * mask that hides only a few characters, or returns a class with private fields. Mask such a secret before you call `event()`.
 */
import { type FieldPath, type Probing, walkParts } from '@sendonce/foundation';
import { isPlainObject } from '@sendonce/foundation/option-reader';
import { type Fields, isFields } from './event-fields.ts';
import { byName, withValues } from './field-paths.ts';
import type { FieldProbe } from './field-probe.ts';
import { findValue, type Output, outputFor } from './parts.ts';

export interface DoubtfulText {
  readonly path: FieldPath;
  readonly text: string;
  /** The text with another letter or digit in the place of one that the output lacks. */
  readonly altered: string;
  /** What the output has in its place. */
  readonly shown: unknown;
}

/** The fewest missing characters that count as a secret. A card's security code has three digits. */
const runLength = 3;
/** The length of a SHA-1 digest in base64. Shorter texts, such as times, may also change throughout with one digit of their input. */
const digestLengthMin = 28;
/** A card number or an IBAN, without separators. */
const checkedNumber = /^(\d{14,19}|[a-z]{2}\d\d[a-z\d]{11,30})$/;
const time = /^\d{4}-\d\d-\d\d[T ]\d\d:/;
/** A schema may compare a word with others, as in `status === 'active'`, and then most changes of the word have no effect either. */
const word = /^[\p{L}_-]{1,24}$/u;
/** What a schema may map a word to: a short text that does not look like a mask. */
const label = /^(?!.*([*•]|xxx|redact|hidden|masked))[\p{L}\p{N}].{0,23}$/iu;
const character = /[\p{L}\p{N}]/gu;

const charactersOf = (text: string): string[] => Array.from(text.match(character) ?? [], (each) => each.toLowerCase());

/** Returns the texts of `input` that the schema may have masked. This takes no validation. */
export function doubtfulTexts(input: Fields, output: object): DoubtfulText[] {
  const doubtful: DoubtfulText[] = [];
  const path: (string | number)[] = [];
  let kept: Set<string> | undefined;
  const runs = new Map<unknown, Set<string>>();
  // `scope` is the innermost part of the output that can hold the value, and `holder` the part of the input that corresponds to it.
  const visit = (given: unknown, shown: unknown, scope: unknown, holder: unknown): void => {
    if (given === shown) return;
    if (shown !== undefined && shown !== null) [scope, holder] = [shown, given];
    if (typeof given === 'string') {
      if (isConverted(given, shown, scope, holder)) return;
      kept ??= new Set(textsIn(output));
      if (kept.has(given)) return;
      if (!runs.has(scope)) runs.set(scope, new Set(textsIn(scope).flatMap(runsIn)));
      const missing = runsIn(given).findIndex((run) => !runs.get(scope)!.has(run));
      if (missing >= 0)
        doubtful.push({ path: [...path], text: given, altered: alteredAt(given, missing + runLength - 1), shown });
    } else if (Array.isArray(given) ? Object(shown).length === given.length : isPlainObject(given)) {
      for (const [name, each] of Array.isArray(given) ? given.entries() : Object.entries(given as Fields)) {
        path.push(name);
        visit(each, Object(shown)[name], scope, holder);
        path.pop();
      }
    }
  };
  visit(input, output, output, input);
  return doubtful;
}

function isConverted(text: string, shown: unknown, scope: unknown, holder: unknown): boolean {
  if (time.test(text)) return true;
  if (typeof shown === 'string') {
    const isPart = shown.length >= runLength && text.includes(shown);
    return text.trim() === shown || (word.test(text) && label.test(shown) && !isPart);
  }
  if (shown !== undefined && shown !== null) return !isPlainObject(shown) && !Array.isArray(shown);
  return (
    word.test(text) &&
    isFields(scope) &&
    Object.keys(scope).some((name) => name !== 'type' && !(name in Object(holder)))
  );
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
    const isMasked =
      output === null
        ? texts.some(({ text }) => checkedNumber.test(charactersOf(text).join('')))
        : (yield* probe.isUnchanged(output)) || (yield* hasDigest(probe, output));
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
