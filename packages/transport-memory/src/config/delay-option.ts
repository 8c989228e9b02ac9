import { duration, type FieldReader, fail, isPlainObject } from '@sendonce/foundation/option-reader';
import type { DelayRange } from './delay-line.ts';

/** A fixed delay in milliseconds, or a range from which it is drawn each time. */
export type DelayOption = number | DelayRange;

const readMs = duration();

export function delay(byDefault: DelayOption): FieldReader<DelayRange> {
  return (given = byDefault, field) => {
    if (typeof given === 'number' || typeof given === 'string') {
      const ms = readMs(given, field);
      return { minMs: ms, maxMs: ms };
    }
    if (!isPlainObject(given)) return fail(field, 'milliseconds, or { minMs, maxMs }', given);
    const range = { minMs: readMs(given.minMs, `${field}.minMs`), maxMs: readMs(given.maxMs, `${field}.maxMs`) };
    return range.minMs <= range.maxMs ? range : fail(field, '{ minMs, maxMs } with minMs at most maxMs', given);
  };
}
