import { inOneLine } from '@sendonce/foundation';
import type { JsonBytes } from '../records/entries.ts';
import { callText } from './call-text.ts';
import { type Position, positionText, type RecordedCall } from './sightings.ts';

/** For a terminal, in a form that `find` accepts. */
export function textOf(bytes: JsonBytes, max = 250): string {
  if (bytes === null) return '-';
  return inOneLine(typeof bytes === 'string' ? bytes : `0x${Buffer.from(bytes.base64, 'base64').toString('hex')}`, max);
}

/** For a command that the operator may paste. */
export const shellWord = (text: string): string =>
  /^[\w.-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

/** Stands for a secret in a printed command. Without its flag, the command could reach another server, which the environment names. */
export const hiddenWord = "'***'";

export const skipCommand = (group: string, position: Position): string =>
  `sendonce skip ${shellWord(group)} ${positionText(position)}`;

export function callLine(call: RecordedCall): string {
  const { name, time, result, storedKey, providerKey } = call;
  return `call "${textOf(name)}" recorded at ${time}${result ? `: ${textOf(result, 1_200)}` : ''} for ${textOf(storedKey)}, call key ${providerKey} (${callText(call)})`;
}

export function failedResponseText({ status, excerpt }: NonNullable<RecordedCall['failedResponse']>): string {
  // The line breaks of indented JSON would be printed as escapes.
  return `last failed response: ${status} ${textOf(excerpt.replace(/\s+/g, ' '), 1_200)}`.trimEnd();
}
