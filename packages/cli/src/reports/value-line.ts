import { textOf } from '../model/key-text.ts';
import { jsonBytes } from '../records/entries.ts';

/** Returns the start of a value, for a terminal. It is copied, since a slice of a string would keep the whole value in memory. */
export function valueLineOf(value: Buffer | null): string {
  return Buffer.from(textOf(jsonBytes(value), 1_900)).toString();
}
