import { isUtf8 } from 'node:buffer';
import { ConfigError, inOneLine } from '@sendonce/kafka-protocol/common';

const charactersShown = 60;

/** A key as `list` prints it: in hexadecimal unless it is text, with escapes for control characters, and shortened. */
export function printedKey(key: Buffer, maxCharacters: number = charactersShown): string {
  return inOneLine(isUtf8(key) ? key.toString() : `0x${key.toString('hex')}`, maxCharacters);
}

/** Recognises the key that `--key` names. */
export interface KeyFilter {
  /** Whether only the text's own bytes match. */
  readonly isLiteral: boolean;
  matches(key: Buffer | null): boolean;
}

/** Different keys can be printed alike. With `mustBeUnique`, the filter throws a `ConfigError` at the second one. */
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
