import { adviceForUnknown } from '@sendonce/foundation/option-reader';
import { fail } from './model/option-values.ts';

/** The most messages that one batch may have. A larger batch would hold its keys or leases for too long. */
export const maxBatchMessages = 10_000;

export function checkHandler(handler: unknown): void {
  if (typeof handler !== 'function') fail('handler', 'must be a function');
}

export function checkOptions(options: object, known: readonly string[]): void {
  if (typeof options !== 'object' || options === null) fail('options', 'must be an object');
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined) fail(unknown, `is not an option of this function. ${adviceForUnknown(unknown, known)}`);
}
