import { isUtf8 } from 'node:buffer';
import { ConfigError, inOneLine } from '@sendonce/foundation';

const charactersShown = 60;

/** Formats a key as `list` prints it: in hexadecimal unless it is text, with escapes for control characters, and shortened. */
export function printedKey(key: Buffer, maxCharacters: number = charactersShown): string {
  return inOneLine(isUtf8(key) ? key.toString() : `0x${key.toString('hex')}`, maxCharacters);
}

/** Recognises the key that `--key` names. */
export interface KeyFilter {
  /** Whether the text can only be the key itself, and not a printed form with hexadecimal, escapes or an ellipsis. */
  readonly isLiteral: boolean;
  matches(key: Buffer | null): boolean;
}

/**
 * Returns the filter for `--key`. Different keys can have the same printed form, so with `mustBeUnique` the filter throws a `ConfigError`
 * when a second key matches.
 */
export function keyFilterOf(text: string, mustBeUnique: boolean): KeyFilter {
  const literal = Buffer.from(text);
  const isLiteral = !/^0x|\\u\{|… \(/.test(text);
  let matched: Buffer | undefined;
  const isPrintedForm = (key: Buffer): boolean =>
    !isLiteral && (printedKey(key) === text || printedKey(key, Number.POSITIVE_INFINITY) === text);
  return {
    isLiteral,
    matches(key) {
      if (key === null || !(key.equals(literal) || isPrintedForm(key))) return false;
      matched ??= Buffer.from(key);
      if (!mustBeUnique || matched.equals(key)) return true;
      throw new ConfigError('--key matches several keys that are printed alike. Select with --origin instead.', [
        'key',
      ]);
    },
  };
}
