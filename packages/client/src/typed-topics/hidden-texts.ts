/**
 * Finds the texts that a schema hides from its output, by encrypting, hashing, masking or shortening them. An event carries the schema's
 * input, which for such a field is the secret itself.
 *
 * - If the output has another text in the same place, the input is hidden unless that text still shows it, or is only
 *   a translation: the text looked up in a table, decrypted, or without its prefix.
 * - If the output has no text there, nothing links the input to a result. It then counts as hidden only if it is named like a secret, or
 *   the output has gained a text that looks like a mask.
 *
 * @limit Typed topics: `event()` sends a text as given if the schema looks it up in a table, or turns it into a number or a date. It also does
 * if the schema renames or filters the text and shortens it, unless its name is a secret's, such as `password`, or the result looks like a
 * mask. Numbers are never masked. Nothing tells those transforms from conversions. Hide such a value before you call `event()`.
 */
import { type FieldPath, type Probing, walkParts } from '@sendonce/foundation';
import { isPlainObject } from '@sendonce/foundation/option-reader';
import type { Fields } from './event-fields.ts';
import { likeFields, withValues } from './field-paths.ts';
import { type Accepted, partAt, visitChanged } from './outputs.ts';
import { encodings, essenceOf, formsOf, isOpaque, shows, word, wordsOf } from './text-forms.ts';

/** A text of the input, and what the output has in its place. `scope` is the innermost part of the output that can hold its result. */
interface Change {
  readonly path: FieldPath;
  readonly text: string;
  readonly part: unknown;
  readonly scope: unknown;
}

/** Matches a path whose words are joined by spaces, and end in the name of a secret. So `cardNumber` matches, but not `cardType`. */
const secretName =
  /(^| )(pass(word|wd|phrase|port)|pwd|secret|token|credential|pin|otp|cv[cv]|pan|card|iban|ssn|(api|private|secret|access) key|(account|security) (number|no|code)|(tax|national) id)s?( (number|no|code|hash))?$/;
const marks = /[*•]{3}|xxx|redact|\[(hidden|masked|removed)\]/i;
/** What a table may have as its key: a short text with at most three digits, and no email address. */
const code = /^(?=.{1,40}$)[^\d@]*(\d[^\d@]*){0,3}$/;

const rejected = Symbol('rejected');

const looksMasked = (text: string): boolean => marks.test(text) || isOpaque(text);

export function* hiddenTexts(accepted: Accepted): Probing<FieldPath[]> {
  const { input, output } = accepted;
  const suspects = suspectsAmong(changesIn(input, output, output, [], []), accepted);
  const changeAt = new Map(suspects.map((change) => [change.path, change]));
  const hidden: FieldPath[] = [];
  for (const paths of likeFields([...changeAt.keys()])) {
    const misspelling = (way: number): Fields => withValues(input, paths, (path) => misspelt(changeAt.get(path)!, way));
    const results = [yield misspelling(0), yield misspelling(1)];
    for (const path of paths) {
      const [one, two] = results.map(({ value, issues }) => (issues ? rejected : partAt(value, path)));
      if (!isTranslated(changeAt.get(path)!, one, two)) hidden.push(path);
    }
  }
  return hidden;
}

/** Whether a result is only another way to write its text. `one` and `two` are the results for two misspellings of that text. */
function isTranslated(change: Change, one: unknown, two: unknown): boolean {
  const { path, text, part } = change;
  // A table treats all texts that it does not know alike.
  const isLookedUp = code.test(text) && one === two && !(isNamedAsSecret(path) && /\d/.test(text));
  if (typeof part !== 'string') return isLookedUp && one === rejected;
  // If a misspelling has the same result, the result has lost part of the text.
  if (one === part) return false;
  return lacksOnlyPrefix(change) || (!looksMasked(part) && (isLookedUp || isOpaque(text)));
}

/** Whether the result is the text without a prefix such as `customer_`. */
function lacksOnlyPrefix({ text, part }: Change): boolean {
  return text.replace(/^[a-z]+[_:-]/i, '') === part;
}

/** Collects the texts that the output does not show in their place. Items are compared only if their list has kept its length. */
function changesIn(given: unknown, part: unknown, outer: unknown, path: FieldPath, changes: Change[]): Change[] {
  const scope = part ?? outer;
  if (typeof given === 'string' && given !== '') {
    const isConverted = !['string', 'object', 'undefined'].includes(typeof part) || part instanceof Date;
    if (!isConverted && !(typeof part === 'string' && shows(part, given)))
      changes.push({ path, text: given, part, scope });
  } else if (Array.isArray(given) || isPlainObject(given)) {
    const holder = Array.isArray(given) && Object(part).length !== given.length ? undefined : part;
    visitChanged(given, holder, (name, field, shown) => changesIn(field, shown, scope, [...path, name], changes));
  }
  return changes;
}

/** Leaves out the texts that the schema has only moved, reordered or split, or has dropped without any sign of a secret. */
function suspectsAmong(changes: readonly Change[], { input, output }: Accepted): Change[] {
  const shown = new Set(changes.length === 0 ? [] : textsIn(output));
  const open = changes.filter(({ text, part }) => typeof part === 'string' || !shown.has(text));
  if (open.length === 0) return open;
  const given = textsIn(input);
  const givenTexts = new Set(given);
  const [inInput, inOutput] = [given, [...shown]].map((texts) => new Set(texts.map(essenceOf)));
  const [givenWords, inPlace] = [new Set(given.flatMap(wordsOf)), new Set(open.map(({ part }) => part))];
  const newPartOf = (text: string): string =>
    text.replace(word, (each) => (givenWords.has(essenceOf(each)) ? ' ' : each));
  const isMask = (text: string): boolean => !inPlace.has(text) && !givenTexts.has(text) && looksMasked(newPartOf(text));
  const scopes = new Map(
    Array.from(new Set(open.map(({ scope }) => scope)), (scope) => {
      const texts = textsIn(scope);
      return [scope, { words: new Set(texts.flatMap(wordsOf)), hasMask: texts.some(isMask) }];
    }),
  );
  return open.filter(({ path, text, part, scope }) => {
    if (typeof part === 'string') return !(inOutput!.has(essenceOf(text)) && inInput!.has(essenceOf(part)));
    const { words, hasMask } = scopes.get(scope)!;
    // A social security number has nine digits, and phone, account and card numbers have more.
    const showsLastFour = /^([ +()-]*\d){9,}$/.test(text) && words.has(essenceOf(text).slice(-4));
    if (!hasMask && !showsLastFour && !isNamedAsSecret(path)) return false;
    return !formsOf(text).some((form) => inOutput!.has(form)) && !wordsOf(text).every((each) => words.has(each));
  });
}

/** Returns the texts and numbers in a value as text, and its bytes in each encoding. */
function textsIn(value: unknown): string[] {
  const texts: string[] = [];
  walkParts(value, (part) => {
    if (part instanceof Uint8Array) texts.push(...encodings.map((name) => Buffer.from(part).toString(name)));
    else if (['string', 'number', 'bigint'].includes(typeof part)) texts.push(String(part));
  });
  return texts;
}

function isNamedAsSecret(path: FieldPath): boolean {
  const names = path.filter((name) => typeof name === 'string').slice(-2);
  return secretName.test(
    names
      .join(' ')
      .replace(/(?<=[a-z])(?=[A-Z])|[_-]/g, ' ')
      .toLowerCase(),
  );
}

/** Replaces a letter or digit in the prefix or the middle by another of its kind, so that the text keeps its format. `way` is 0 or 1. */
function misspelt(change: Change, way: number): string {
  const { text } = change;
  const middle = lacksOnlyPrefix(change) ? 0 : text.length >> 1;
  const rest = text.slice(middle).replace(/[\p{L}\p{N}]/u, (given) => {
    const other = (/\d/.test(given) ? '789' : isOpaque(text) ? 'abc' : 'qxz').replace(given.toLowerCase(), '')[way]!;
    return given === given.toLowerCase() ? other : other.toUpperCase();
  });
  return text.slice(0, middle) + rest;
}
