/** Parses an env file with dotenv. Node's `parseEnv` differs between versions, and drops variables after stray white space. */
import { decodeText } from '@sendonce/foundation';
import { type FileLine, isMisdecoded } from '@sendonce/foundation/option-reader';
import { parse } from 'dotenv';

export interface EnvFile {
  readonly variables: Readonly<Record<string, string>>;
  /** The lines that set no variable, other than blank lines and comments. */
  readonly skippedLines: readonly FileLine[];
  /** The lines whose value is in another encoding than the file's. */
  readonly misdecodedLines: readonly FileLine[];
}

/** A comment may be in any single-byte encoding. A NUL in it means that UTF-16 was appended, perhaps with a variable. */
const blankOrComment = /^\s*(?:#[^\0]*)?$/;

export function parseEnvFile(bytes: Uint8Array): EnvFile {
  const source = withLineFeeds(decodeText(bytes));
  // As Node does, this keeps the `\r` of "C:\certs\root.pem", which dotenv expands. The source itself has no CR.
  const pairs = Object.entries(parse(source)).map(([name, value]) => [name, value.replaceAll('\r', '\\r')]);
  const lines = source.split('\n').map((text, index) => ({ number: index + 1, text }));
  // dotenv reports no lines. So a probe precedes each, and becomes a variable unless that line continues a quoted value.
  const probes = parse(lines.map(({ number, text }) => `-line-${number}=1\n${text}`).join('\n'));
  const skippedLines: FileLine[] = [];
  const misdecodedLines: FileLine[] = [];
  for (const line of lines) {
    const isContinuation = !(`-line-${line.number}` in probes);
    const value = isContinuation ? line.text : Object.values(parse(line.text))[0];
    if (value === undefined && !blankOrComment.test(line.text)) skippedLines.push(line);
    if (value !== undefined && isMisdecoded(value)) misdecodedLines.push(line);
  }
  return { variables: Object.fromEntries(pairs), skippedLines, misdecodedLines };
}

/**
 * A CR alone ends a line if an assignment or a comment follows one. In any other file it is dropped, as Node does, because a script that
 * reads a secret from a Windows program can leave one in the middle of a value.
 */
function withLineFeeds(text: string): string {
  const rest = text.replaceAll(/\r+\n/g, '\n');
  return rest.replaceAll('\r', /\r[ \t]*(?:(?:export[ \t]+)?[A-Za-z_][\w.-]*[ \t]*=|#)/.test(rest) ? '\n' : '');
}
