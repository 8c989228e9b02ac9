/**
 * The signs that a transform which loses part of a text is meant to hide it. Loss alone is no sign: `path.split('/').pop()` loses as much as
 * `card.slice(-4)`, and its input must be sent, since other readers and `dedup.key` need it.
 *
 * @limit Typed topics: `event()` knows a mask by its field's name, such as `password`, `token` or `cardNumber`, or by its result: asterisks,
 * "redacted", a hash, or a long number's last four digits. Nothing tells any other transform from a conversion, so its input is sent. So are
 * numbers, and the items of a list that the schema filters or moves. Mask such a secret before you call `event()`.
 */
import type { FieldPath } from '@sendonce/foundation';

/** Matches a path whose words are joined by spaces, and end in the name of a secret. So `cardNumber` matches, but not `cardType`. */
const secretName =
  /(^| )(pass(word|wd|phrase|port)|pwd|secret|token|credential|pin|otp|cv[cv]|pan|card|iban|ssn|(api|private|secret|access) key|(account|security) (number|no|code)|(tax|national) id)s?( (number|no|code|hash))?$/;
const marks = /[*•]{3}|xxx|redact|\[(hidden|masked|removed)\]/i;
/** Hexadecimal or base64 text that is as long as a SHA-1 digest, or a password hash with its parameters. A UUID does not match. */
const digest = /^(?![\da-f]{8}-[\da-f]{4}-)[\w+/=$.,:-]{27,}$/i;
/** The usual forms of a salted hash. A probe cannot tell such a hash from a random value, so its form must. */
const saltedHash = /^([\da-f]{40,}|\$[\w-]+\$.{40,})$/;
const fourDigits = /^\d{4}$/;
/** A social security number has nine digits, and phone, account and card numbers have more. */
const longNumberDigits = 9;

export function isNamedAsSecret(path: FieldPath): boolean {
  const names = path.filter((name) => typeof name === 'string').slice(-2);
  const words = names.join(' ').replace(/(?<=[a-z])(?=[A-Z])|[_-]/g, ' ');
  return secretName.test(words.toLowerCase());
}

/** Rules out most texts of the output at once. */
export function mayBeMask(shown: string): boolean {
  return marks.test(shown) || fourDigits.test(shown) || digest.test(shown);
}

/** Whether `shown`, a text of the output, looks like a masked form of `text`. */
export function looksMasked(text: string, shown: string): boolean {
  if (marks.test(shown)) return !marks.test(text);
  const digits = fourDigits.test(shown) ? text.replace(/\D/g, '') : '';
  return digits.length >= longNumberDigits && digits.endsWith(shown) && /^[\d +()-]+$/.test(text);
}

export function looksSalted(shown: unknown): boolean {
  return typeof shown === 'string' && saltedHash.test(shown);
}

export function looksLikeDigest(shown: string): boolean {
  return digest.test(shown);
}
