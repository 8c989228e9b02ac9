/** Judges a transform of a text by the looks of its result. */
import { unescape as percentDecoded } from 'node:querystring';

export const encodings = ['base64', 'hex'] as const;
export const word = /[\p{L}\p{N}]+/gu;
/** A shorter text can occur in a hash or a ciphertext by chance. */
const uniqueLength = 8;
const uuid = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/gi;

/** Returns a text's words and numbers, without case, accents, punctuation and a URL's escapes. */
export function wordsOf(text: string): string[] {
  const plain = text.includes('%') ? percentDecoded(text) : text;
  return plain.normalize('NFKD').replace(/\p{M}/gu, '').toUpperCase().match(word) ?? [];
}

export const essenceOf = (text: string): string => wordsOf(text).join('');

/** Returns the essence of a text, and of its encoded and decoded forms. */
export function formsOf(text: string): string[] {
  const forms = encodings.flatMap((name) => [Buffer.from(text).toString(name), Buffer.from(text, name).toString()]);
  return [text, ...forms].map(essenceOf).filter((form) => form !== '');
}

/** Whether a text looks like a hash or a ciphertext, which keeps switching between digits, capitals and small letters. A UUID does not count. */
export function isOpaque(text: string): boolean {
  return (text.replace(uuid, '').match(/\d(?=[a-zA-Z])|[a-zA-Z](?=\d)|[a-z](?=[A-Z][^a-z])/g)?.length ?? 0) >= 5;
}

/** Whether `result` still has all that `text` says, as after trimming, changing case, prefixing, encoding, or reformatting a number or date. */
export function shows(result: string, text: string): boolean {
  const [given, shown] = [essenceOf(text), essenceOf(result)];
  if (shown.includes(given) && (given.length >= uniqueLength || shown.length - given.length < uniqueLength - 1))
    return true;
  if (shown !== '' && (Number(text) === Number(result) || formsOf(text).includes(shown))) return true;
  if (/^\d{4}-\d\d-\d\d/.test(result) && Date.parse(text) === Date.parse(result)) return true;
  // Each word of the result stands for only one of the text's, or `10.0.0.0` would show `10.0.0.10`.
  const unclaimed = Map.groupBy(wordsOf(result), (each) => each);
  return !isOpaque(result) && wordsOf(text).every((each) => unclaimed.get(each)?.pop() !== undefined);
}
