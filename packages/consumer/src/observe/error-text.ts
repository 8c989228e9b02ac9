import { inOneLine } from '@sendonce/producer-core/transport';
import { causesOf, messageOf } from '../model/thrown.ts';

export const reasonMax = 500;

/** An error's message, shortened to one line: a handler's error may quote a whole record. */
export function textOf(error: unknown): string {
  // An AggregateError often has no message of its own.
  return inOneLine(messageOf(error) || causesOf(error).map(messageOf).join('; '), reasonMax);
}
