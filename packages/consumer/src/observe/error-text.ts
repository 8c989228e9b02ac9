import { inOneLine } from '@sendonce/producer-core/transport';
import { messageOf } from '../model/thrown.ts';

const reasonMax = 500;

/** An error's message, shortened to one line: a handler's error may quote a whole record. */
export function textOf(error: unknown): string {
  return inOneLine(messageOf(error), reasonMax);
}
