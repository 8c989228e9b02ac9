import { fieldOf, printed } from '../errors/thrown.ts';
import { inOneLine } from './in-one-line.ts';
import { masked } from './masked.ts';
import { shownMessageOf } from './shown-message.ts';

/**
 * Turns an error, or its message, into text for a log or another error's message: one line of limited length, with credentials and quoted
 * data masked. It never throws, and prints neither causes nor other fields, in which drivers keep rows and passwords.
 */
export function reasonOf(thrown: unknown, maxCharacters = 500): string {
  // A failed connection to a host with several addresses has a code and no message.
  const text =
    typeof thrown === 'string'
      ? thrown
      : (fieldOf(thrown, 'message') && shownMessageOf(thrown)) || fieldOf(thrown, 'code') || fieldOf(thrown, 'name');
  return inOneLine(masked(printed(text || 'unknown error')), maxCharacters);
}
