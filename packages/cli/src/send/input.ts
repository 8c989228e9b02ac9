import { createReadStream } from 'node:fs';
import { decodeText, encodingOf, messageOf } from '@sendonce/foundation';
import { clauseOf } from '../model/error-clause.ts';
import type { Session } from '../model/session.ts';
import { refuse } from './refusal.ts';

/** One JSON value. */
export interface Input {
  readonly text: string;
  readonly value: unknown;
}

/** Where the value of `send` is: in `json`, in a file, or else on stdin. `json` is text if it comes from a command line. */
export interface Source {
  readonly json: string | Buffer | undefined;
  readonly file: string | undefined;
}

/** Room for a byte order mark, and for the line breaks around a value. */
const marginBytes = 1_024;

/** Returns the value's text. It stops reading once that is certain to take more than `maxBytes` in UTF-8. */
export async function readText({ json, file }: Source, maxBytes: number, session: Session): Promise<string> {
  if (json !== undefined && file !== undefined) refuse('Give the value as an argument or in --file, not both.');
  // UTF-16 takes at most twice the bytes of UTF-8.
  const given = json ?? (await bytesOf(file, 2 * maxBytes + marginBytes, session));
  const text = (typeof given === 'string' ? given : textOf(given)).trim();
  if (text === '')
    refuse(`The value is empty.${json === undefined ? ' Give JSON as an argument, in --file, or on stdin.' : ''}`);
  if (Buffer.byteLength(text) > maxBytes) refuseSize();
  return text;
}

/** Parses what {@link readText} has read from `source`. */
export function parsed(text: string, { json }: Source): Input {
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

async function bytesOf(file: string | undefined, maxBytes: number, session: Session): Promise<Buffer> {
  if (file === undefined && process.stdin.isTTY) return Buffer.alloc(0);
  if (file === undefined) session.onProgress('Reading the value from stdin');
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of file === undefined ? process.stdin : createReadStream(file)) {
      chunks.push(chunk);
      length += chunk.length;
      if (length > maxBytes) break;
    }
  } catch (error) {
    refuse(`Cannot read ${file === undefined ? 'stdin' : '--file'}: ${clauseOf(error)}.`);
  }
  return length > maxBytes ? refuseSize() : Buffer.concat(chunks);
}

function refuseSize(): never {
  refuse(
    'The value is too large for one record. Send a single event, or raise producer.maxRequestSize in --config together with the topic’s max.message.bytes.',
  );
}

/** Invalid bytes are refused, since a replacement character would be sent in their place. */
function textOf(bytes: Buffer): string {
  try {
    return decodeText(bytes, 'fatal');
  } catch {
    return refuse(`The value is not valid ${encodingOf(bytes).toUpperCase()}. Save it as UTF-8.`);
  }
}
