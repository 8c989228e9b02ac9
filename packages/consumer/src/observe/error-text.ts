import { inOneLine } from '@sendonce/producer-core/transport';
import { messageOf } from '../model/thrown.ts';

const reasonMax = 500;

/** What an error says, as part of a sentence: a handler's may quote a whole message. */
export function textOf(error: unknown): string {
  return inOneLine(messageOf(error), reasonMax);
}
