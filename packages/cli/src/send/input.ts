import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { decodeText, encodingOf, messageOf } from '@sendonce/foundation';
import { clauseOf } from '../model/error-clause.ts';
import type { Session } from '../model/session.ts';
import { refuse } from './refusal.ts';

/** One JSON value. */
export interface Input {
  readonly text: string;
  readonly value: unknown;
}

/** Reads the value of `send` from `json`, from a file, or else from stdin. `json` is text if it comes from a command line. */
export async function readInput(
  json: string | Buffer | undefined,
  file: string | undefined,
  session: Session,
): Promise<Input> {
  if (json !== undefined && file !== undefined) refuse('Give the value as an argument or in --file, not both.');
  const text = (typeof json === 'string' ? json : textOf(json ?? (await bytesOf(file, session)))).trim();
  if (text === '')
    refuse(`The value is empty.${json === undefined ? ' Give JSON as an argument, in --file, or on stdin.' : ''}`);
  try {
    return { text, value: JSON.parse(text) };
  } catch (error) {
    // A shell removes unprotected double quotes, and a file's name is easily given without its flag.
    const advice =
      typeof json !== 'string' || text.includes('"')
        ? ''
        : ' Enclose it in single quotes, as in \'{"id":"7"}\', or name a file with --file.';
    return refuse(`The value is not one plain JSON value: ${problemOf(text, error)}.${advice}`);
  }
}

/** Node names no place for an unexpected token, such as a comment or NaN. So the shortest start of the text with that error is sought. */
function problemOf(text: string, error: unknown): string {
  const tokenIn = (part: string): string | undefined => {
    try {
      JSON.parse(part);
      return undefined;
    } catch (thrown) {
      return /^Unexpected token '.+?'/s.exec(messageOf(thrown))?.[0];
    }
  };
  const token = tokenIn(text);
  if (token === undefined) return clauseOf(error);
  let [sound, faulty] = [0, text.length];
  while (faulty - sound > 1) {
    const middle = Math.floor((sound + faulty) / 2);
    if (tokenIn(text.slice(0, middle)) === undefined) sound = middle;
    else faulty = middle;
  }
  return `${token} in line ${text.slice(0, sound).split('\n').length}`;
}

function bytesOf(file: string | undefined, session: Session): Promise<Buffer> {
  if (file !== undefined)
    return readFile(file).catch((error: unknown) => refuse(`Cannot read --file: ${clauseOf(error)}.`));
  if (process.stdin.isTTY) return Promise.resolve(Buffer.alloc(0));
  session.onProgress('Reading the value from stdin');
  return buffer(process.stdin);
}

/** Invalid bytes are refused, since a replacement character would be sent in their place. */
function textOf(bytes: Buffer): string {
  try {
    return decodeText(bytes, 'fatal');
  } catch {
    return refuse(`The value is not valid ${encodingOf(bytes).toUpperCase()}. Save it as UTF-8.`);
  }
}
