import { readFileSync } from 'node:fs';
import type { Environment } from '@sendonce/consumer/program';
import { ConfigError } from '@sendonce/kafka-protocol/common';
import { clauseOf } from '../model/error-clause.ts';

// The syntax is that of Node 24's `parseEnv`, which we do not call because stray white space makes it drop variables: on Node 20 after a
// line of spaces or an indented comment, and on Node 24 after `NAME= `. The package dotenv would corrupt "C:\certs\root.pem", in which it
// expands `\r`.

/** Matches `NAME=value`. A quoted value may span lines. Any other ends at a `#`, unless it starts with a quote that is never closed. */
const assignment =
  /^[ \t]*(?:export[ \t]+)?([^\s#=][^=\n]*?)[ \t]*=[ \t]*(?:(["'`])([\s\S]*?)\2|(["'`].*|[^#\n]*?)[ \t]*(?:#|$))/gm;

/** Adds to `environment` itself, because `pg` reads its variables from the process. */
export function loadEnvFile(file: string | undefined, environment: Environment): void {
  if (file === undefined) return;
  try {
    Object.assign(environment, { ...variablesIn(readFileSync(file)), ...environment });
  } catch (cause) {
    throw new ConfigError(`Cannot read --env-file: ${clauseOf(cause)}`, ['--env-file'], { cause });
  }
}

function variablesIn(bytes: Buffer): Record<string, string> {
  // Windows PowerShell saves UTF-16. The decoder drops a byte order mark.
  const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? 'utf-16le' : 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes).replaceAll('\r', '');
  return Object.fromEntries(
    Array.from(text.matchAll(assignment), ([, name, quote, quoted, plain]) => [
      name,
      quote === '"' ? quoted!.replaceAll('\\n', '\n') : (quoted ?? plain),
    ]),
  );
}
